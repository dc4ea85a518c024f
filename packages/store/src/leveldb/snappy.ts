// A decoder for Snappy's block format: the uncompressed length as a varint, followed by elements. The low two bits of
// an element's tag byte say whether it has literal bytes, or copies earlier output from a given distance back.

import { VarintReader } from "../bytes/varint.js";

const [LITERAL, SHORT_COPY, COPY] = [0, 1, 2];
/** A literal's tag holds a length below this, or else says how many bytes hold it. */
const LONG_LITERAL = 60;
/** Three bytes expand to at most 64. */
const RATIO_MAX = 22;

/** Expands a block of a LevelDB table that was written with `compression`. @throws {RangeError} it is malformed. */
export function uncompressed(block: Buffer): Buffer {
  const reader = new VarintReader();
  reader.open(block, 0);
  const out = Buffer.alloc(Math.min(reader.next(), RATIO_MAX * block.length));
  const take = (bytes: number): number => block.readUIntLE((reader.at += bytes) - bytes, bytes);
  for (let to = 0; to < out.length;) {
    const tag = take(1);
    const [kind, rest] = [tag & 3, tag >> 2];
    if (kind === LITERAL) {
      const length = 1 + (rest < LONG_LITERAL ? rest : take(rest - LONG_LITERAL + 1));
      to += block.copy(out, to, reader.at, (reader.at += length));
      continue;
    }
    const distance = kind === SHORT_COPY ? ((rest >> 3) << 8) | take(1) : take(kind === COPY ? 2 : 4);
    const end = to + (kind === SHORT_COPY ? 4 + (rest & 7) : rest + 1);
    for (; to < end; to++) out[to] = out.readUInt8(to - distance);
  }
  return out;
}
