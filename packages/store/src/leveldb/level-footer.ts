// How the blocks of a LevelDB table are found (doc/table_format.md).
import { VarintReader } from "@raftkv/base";

export const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** Each block is followed by its compression type (1 byte) and a checksum of block and type (4 bytes). */
export const TRAILER_BYTES = 5;
export const UNCOMPRESSED = 0;

/** A block is at [from, to) in its table, and its trailer follows. */
export interface BlockHandle {
  readonly from: number;
  readonly to: number;
}

export function readHandle(reader: VarintReader): BlockHandle {
  const from = reader.next();
  return { from, to: from + reader.next() };
}

/** Returns the two blocks that the footer names, or null if `bytes` does not end in a footer. */
export function parseFooter(bytes: Buffer): Record<"metaindex" | "index", BlockHandle> | null {
  if (bytes.length < FOOTER_BYTES || bytes.readBigUInt64LE(bytes.length - 8) !== MAGIC) return null;
  const reader = new VarintReader();
  reader.open(bytes, bytes.length - FOOTER_BYTES);
  return { metaindex: readHandle(reader), index: readHandle(reader) };
}
