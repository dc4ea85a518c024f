import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { nameOf } from "../bytes/bytes.js";
import { REFUSAL_CODES } from "./result.js";
import type { Refused } from "./result.js";

/** Added to the code of a refusal that names a stream. */
const WITH_STREAM = 0x80;
/** Added to the code of a refusal that names a key. */
const WITH_KEY = 0x40;

export function writeRefusal(writer: ByteWriter, { code, facts, key, stream }: Refused): void {
  writer.byte(
    REFUSAL_CODES.indexOf(code) +
      (stream === undefined ? 0 : WITH_STREAM) +
      (key === undefined ? 0 : WITH_KEY),
  );
  writer.varint(Object.keys(facts).length);
  for (const [name, value] of Object.entries(facts)) {
    writer.blob(Uint8Array.from(name, (character) => character.charCodeAt(0)));
    writer.varint(value);
  }
  if (key !== undefined) writer.blob(key);
  if (stream === undefined) return;
  writer.blob(stream.name);
  writer.blob(stream.fence);
}

export function readRefusal(reader: ByteReader): Refused {
  const number = reader.byte();
  const code = REFUSAL_CODES[number % WITH_KEY];
  if (code === undefined)
    reader.fail(`refusal ${number} is not in the range 0 to ${REFUSAL_CODES.length - 1}`);
  const facts: [string, number][] = [];
  for (let left = reader.varint(); left > 0; left--) facts.push([nameOf(reader.blob()), reader.varint()]);
  const copy = (): Uint8Array => Uint8Array.from(reader.blob());
  return {
    kind: "refused",
    code,
    facts: Object.fromEntries(facts),
    ...((number & WITH_KEY) === 0 ? {} : { key: copy() }),
    ...((number & WITH_STREAM) === 0 ? {} : { stream: { name: copy(), fence: copy() } }),
  };
}
