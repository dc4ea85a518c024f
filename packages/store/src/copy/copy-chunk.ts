// A *copy* is a snapshot that consists of the store's files, as a power loss just after a checkpoint would have left
// them (S22). The receiver opens it like any store, which rolls it back to that checkpoint (S3).
import { crc32 } from "raft-ts/internal/crc";
import { SnapshotDamagedError } from "../snapshot/snapshot-chunk.js";

/**
 * A chunk holds a piece of one file. The files follow each other, and the checkpoint is the last.
 *
 *     offset  size  field
 *          0     4  magic, "RKVF"
 *          4     4  CRC-32 of the rest of the chunk
 *          8     4  number of the chunk in the copy, from 0
 *         12     1  1 if the piece ends its file, otherwise 0
 *         13     1  length of the file's name
 *         14     …  the name, and then the piece
 */
const HEADER_BYTES = 14;
const MAGIC = 0x46564b52;
const CHECKED_FROM = 8;
export const CHECKPOINT_NAME = "checkpoint";
/** A peer can name only these files, so it cannot reach beyond the new store's directory. */
const NAME = /^(?:MANIFEST-\d+|\d+\.ldb|tables\/manifest|tables\/\d+\.table|checkpoint)$/;

export interface PiecePlace {
  readonly number: number;
  readonly name: string;
  readonly endsFile: boolean;
}

export function isCopyChunk(chunk: Buffer): boolean {
  return chunk.length >= HEADER_BYTES && chunk.readUInt32LE(0) === MAGIC;
}

/** Makes a chunk with a piece of `bytes` bytes, which `fill` writes in place. */
export async function encodeCopyChunk(
  { endsFile, name, number }: PiecePlace,
  bytes: number,
  fill: (piece: Buffer) => Promise<void>,
): Promise<Buffer> {
  const pieceAt = HEADER_BYTES + name.length;
  const chunk = Buffer.allocUnsafeSlow(pieceAt + bytes);
  await fill(chunk.subarray(pieceAt));
  chunk.writeUInt32LE(MAGIC, 0);
  chunk.writeUInt32LE(number, 8);
  chunk.writeUInt8(Number(endsFile), 12);
  chunk.writeUInt8(name.length, 13);
  chunk.write(name, HEADER_BYTES, "latin1");
  chunk.writeUInt32LE(crc32(chunk.subarray(CHECKED_FROM)), 4);
  return chunk;
}

/** The piece is a view of `chunk`. @throws {SnapshotDamagedError} the chunk is corrupt, or names no file of a store. */
export function decodeCopyChunk(chunk: Buffer): PiecePlace & { readonly piece: Buffer } {
  if (!isCopyChunk(chunk) || crc32(chunk.subarray(CHECKED_FROM)) !== chunk.readUInt32LE(4))
    throw new SnapshotDamagedError("a piece of a file with its checksum", "other bytes");
  const pieceAt = HEADER_BYTES + chunk.readUInt8(13);
  const name = chunk.toString("latin1", HEADER_BYTES, pieceAt);
  if (!NAME.test(name)) throw new SnapshotDamagedError("the name of a store's file", JSON.stringify(name));
  return { number: chunk.readUInt32LE(8), name, endsFile: chunk[12] === 1, piece: chunk.subarray(pieceAt) };
}
