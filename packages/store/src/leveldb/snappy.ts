// A decoder for Snappy's block format: the uncompressed length as a varint, followed by elements. The low two bits of
// an element's tag byte say whether it has literal bytes, or copies earlier output from a given distance back.
// The store needs a decoder of its own, because `TableReads` reads LevelDB's files without LevelDB.

import { VarintReader } from "@raftkv/base";

const LITERAL = 0;
const SHORT_COPY = 1;
const COPY = 2;
/** A literal's tag holds a length below this, or else says how many bytes hold it. */
const LONG_LITERAL = 60;
/** Three bytes expand to at most 64. This bounds the allocation if the stated length is corrupt. */
const RATIO_MAX = 22;

/** Expands a block of a LevelDB table that was written with `compression`. @throws {RangeError} it is malformed. */
export function uncompressed(block: Buffer): Buffer {
  const reader = new VarintReader();
  reader.open(block, 0);
  const out = Buffer.alloc(Math.min(reader.next(), RATIO_MAX * block.length));
  const readInt = (bytes: number): number => block.readUIntLE((reader.at += bytes) - bytes, bytes);
  for (let to = 0; to < out.length;) {
    const tag = readInt(1);
    const kind = tag & 3;
    const upper = tag >> 2;
    if (kind === LITERAL) {
      const length = 1 + (upper < LONG_LITERAL ? upper : readInt(upper - LONG_LITERAL + 1));
      to += block.copy(out, to, reader.at, (reader.at += length));
      continue;
    }
    // A short copy's tag holds the length minus 4 in three bits, and above them the top three bits of the distance. Any
    // other copy's tag holds the length minus 1, and its distance follows in two or four bytes.
    const distance = kind === SHORT_COPY ? ((upper >> 3) << 8) | readInt(1) : readInt(kind === COPY ? 2 : 4);
    const end = to + (kind === SHORT_COPY ? 4 + (upper & 7) : upper + 1);
    // The bytes are copied one by one, because a copy may overlap its own output to repeat a pattern.
    for (; to < end; to++) out[to] = out.readUInt8(to - distance);
  }
  return out;
}
