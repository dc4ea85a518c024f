import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { VarintReader } from "@raftkv/base";
import { StoreCorruptError } from "../bytes/errors.js";
import { readCheckpoint } from "../checkpoint/checkpoint-file.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { databasePath } from "../disk/generations.js";
import { readFailure } from "../disk/level/level-failure.js";
import { FOOTER_BYTES, TRAILER_BYTES, UNCOMPRESSED, parseFooter, readHandle } from "./level-footer.js";
import type { BlockHandle } from "./level-footer.js";
import { LevelManifest, levelChecksum, levelTableName, manifestName } from "./level-manifest.js";

const UINT32_BYTES = 4;

/** A block of a LevelDB table, at bytes [from, to) of the file, including its trailer. */
export interface LevelBlock {
  readonly kind: "data" | "filter" | "metaindex" | "index" | "footer";
  readonly from: number;
  readonly to: number;
}

/**
 * Verifies LevelDB's own checksums in every table of the closed store in `directory`. The files are parsed here,
 * because corruption can make LevelDB crash the process with a failed assertion or SIGBUS.
 * @param onBlocks receives the number of blocks verified since its last call.
 * @throws {StoreCorruptError} a table is corrupt. The error names the file and the offset.
 */
export async function verifyStoreFiles(
  directory: string,
  onBlocks: (blocks: number) => void = () => undefined,
): Promise<void> {
  const checkpoint = await readCheckpoint(nodeFileSystem, directory);
  if (checkpoint !== null) await verifyLevelFiles(databasePath(directory, checkpoint.generation), onBlocks);
}

/** Verifies the LevelDB in `location`. Tables that are not in its manifest may be incomplete and are skipped. */
export async function verifyLevelFiles(location: string, onBlocks: (blocks: number) => void): Promise<void> {
  const current = join(location, "CURRENT");
  const name = manifestName(await readWhole(current), current);
  const manifest = new LevelManifest();
  manifest.add(await readWhole(join(location, name)));
  for (const number of manifest.tables.keys()) {
    const file = join(location, levelTableName(number));
    onBlocks(levelTableBlocks(await readWhole(file), file).length);
  }
}

/**
 * Verifies a LevelDB table (doc/table_format.md) and lists its blocks. A compressed index cannot be parsed here, so the
 * blocks that it lists are skipped. Compression is off by default.
 *
 * A table ends with a footer, which has the handles (offset and size) of two blocks. The index lists the handles of the
 * data blocks, and the metaindex that of the filter. Each block is followed by a trailer: one byte for its compression,
 * and a checksum of the block and that byte.
 * @throws {StoreCorruptError} a checksum does not match.
 */
export function levelTableBlocks(table: Buffer, file: string): LevelBlock[] {
  const handles = parseFooter(table);
  if (handles === null) throw new StoreCorruptError(file, "the footer of a table", "other bytes");
  const footerFrom = table.length - FOOTER_BYTES;
  const verified = (kind: LevelBlock["kind"], handle: BlockHandle): LevelBlock => {
    const { from } = handle;
    const to = handle.to + TRAILER_BYTES;
    const checksumAt = to - UINT32_BYTES;
    const isIntact =
      to <= footerFrom && levelChecksum(table.subarray(from, checksumAt)) === table.readUInt32LE(checksumAt);
    if (isIntact) return { kind, from, to };
    throw new StoreCorruptError(file, `the ${kind} block at byte ${from} with its checksum`, "other bytes");
  };
  const metaindex = verified("metaindex", handles.metaindex);
  const index = verified("index", handles.index);
  return [
    ...Array.from(handlesIn(table, index), (handle) => verified("data", handle)),
    ...Array.from(handlesIn(table, metaindex), (handle) => verified("filter", handle)),
    metaindex,
    index,
    { kind: "footer", from: footerFrom, to: table.length },
  ];
}

/** Yields the handles that an index or a metaindex lists, or none if it is compressed. */
function* handlesIn(table: Buffer, { from, to }: LevelBlock): Generator<BlockHandle, void, void> {
  const trailerAt = to - TRAILER_BYTES;
  if (table[trailerAt] !== UNCOMPRESSED) return;
  // The entries are followed by the offsets of the block's restart points, and then by the number of those offsets.
  const countAt = trailerAt - UINT32_BYTES;
  const entriesEnd = countAt - UINT32_BYTES * table.readUInt32LE(countAt);
  const reader = new VarintReader();
  reader.open(table, from);
  while (reader.at < entriesEnd) {
    // An entry has three lengths: of its key's shared prefix, of the key's suffix and of its value. The suffix follows,
    // and then the value, which is a handle.
    reader.skip(1);
    const suffixBytes = reader.next();
    reader.skip(1);
    reader.at += suffixBytes;
    yield readHandle(reader);
  }
}

function readWhole(file: string): Promise<Buffer> {
  return readFile(file).catch((error: unknown) => {
    throw readFailure(file, error);
  });
}
