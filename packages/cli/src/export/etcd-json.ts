import { Readable } from "node:stream";
import { NOT_TEXT, decodeText } from "@raftkv/base";
import { counted, usageError } from "@raftkv/base/command";
import type { CliError } from "@raftkv/base/command";
import { endLine, headLine } from "./export-format.js";
import { base64Bytes } from "../input/byte-text.js";
import { readValue } from "../input/files/standard-input.js";
import type { NamedInput } from "../input/files/named-input.js";
import type { Fields } from "./line-fields.js";

const INSTEAD = "`raftkv import --from-etcd HOST:PORT` copies the keys from a running etcd";

/**
 * Converts the output of `etcdctl get -w json` to the lines of an export. etcdctl writes keys and values in base64,
 * and omits every field that is empty or 0. The lines are sorted by creation, so that the imported keys keep that
 * order. `revision` is etcd's, which --bump-revision must exceed. It is 0 if the file has none or no key to import.
 * @throws {CliError} BAD_INPUT, before any line is returned.
 */
export async function exportOfEtcdJson(
  { chunks, name }: NamedInput,
  warn: (text: string) => void,
): Promise<{ readonly lines: Readable; readonly revision: number }> {
  const bad = (what: string): CliError =>
    usageError(`${name} is JSON from etcdctl, but ${what}`, "BAD_INPUT");
  const { count = 0, header, kvs = [], more, ...others } = parse(await readAll(chunks, bad), bad);
  const [other] = Object.keys(others);
  if (other !== undefined || !Array.isArray(kvs))
    throw bad(`not from \`etcdctl get -w json\`: it has the field ${JSON.stringify(other ?? "kvs")}`);
  const entries = kvs.map((kv: Fields | null, at) => {
    // The JSON gateway writes numbers as strings.
    const { create_revision: created = 0, key, lease = 0, value = "" } = kv ?? {};
    if (base64Bytes(key) === null || base64Bytes(value) === null)
      throw bad(`kvs[${at}] lacks a key and a value in base64`);
    return {
      created: Number(created),
      keyBase64: key,
      valueBase64: value,
      // An import skips every key with a lease, so 1 can stand for any lease id.
      lease: Number(lease) === 0 ? 0 : 1,
    };
  });
  if (entries.length === 0 && Number(count) > 0)
    throw bad("it only counts the keys: repeat it without --count-only");
  // Such a file would blank the values of existing keys.
  if (entries.length > 0 && entries.every(({ valueBase64 }) => valueBase64 === ""))
    throw bad(`it has no values: repeat it without --keys-only. If all values are empty, ${INSTEAD}`);
  if (more === true)
    warn(
      `${name} holds only ${counted(entries.length, "key")} of ${String(count)}, because of etcdctl's --limit`,
    );
  function* lines(): Generator<string> {
    yield headLine(0, entries.length);
    for (const { created: _created, ...entry } of entries.sort((one, next) => one.created - next.created))
      yield `${JSON.stringify(entry)}\n`;
    yield endLine(entries.length);
  }
  const revision = entries.some(({ lease }) => lease === 0)
    ? Number((header as Fields | null)?.["revision"])
    : 0;
  return { lines: Readable.from(lines()), revision: Number.isSafeInteger(revision) ? revision : 0 };
}

function readAll(chunks: AsyncIterable<Buffer>, bad: (what: string) => CliError): Promise<Buffer> {
  return readValue(chunks).catch((error: unknown) => {
    throw (error as CliError).code === "TOO_LARGE"
      ? bad(`it is too large to read at once: ${INSTEAD}`)
      : error;
  });
}

function parse(bytes: Buffer, bad: (what: string) => CliError): Fields {
  const text = decodeText(bytes);
  if (text === null) throw bad(`it ${NOT_TEXT}`);
  try {
    return JSON.parse(text) as Fields;
  } catch (error) {
    throw bad(`it is cut off, malformed, or holds several answers: ${(error as Error).message}`);
  }
}
