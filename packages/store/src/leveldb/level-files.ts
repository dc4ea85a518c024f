import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { StoreCorruptError, isError, messageOf } from "../bytes/errors.js";
import { VarintReader } from "../bytes/varint.js";
import { readCheckpoint } from "../checkpoint/checkpoint-file.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { databasePath } from "../disk/generations.js";
import { FOOTER_BYTES, TRAILER_BYTES, UNCOMPRESSED, parseFooter, readHandle } from "./level-footer.js";
import type { BlockHandle } from "./level-footer.js";
import { LevelManifest, levelChecksum, levelTableName, manifestName } from "./level-manifest.js";

/** These error codes mean that a file is missing or unreadable. Other errors do not indicate corruption. */
const LOST = new Set(["ENOENT", "EIO"]);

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
  const name = manifestName(await readWhole(current));
  if (name === null) throw new StoreCorruptError(current, "the name of a manifest", "other bytes");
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
 * @throws {StoreCorruptError} a checksum does not match.
 */
export function levelTableBlocks(table: Buffer, file: string): LevelBlock[] {
  const footer = table.length - FOOTER_BYTES;
  const handles = parseFooter(table);
  if (handles === null) throw new StoreCorruptError(file, "the footer of a table", "other bytes");
  const reader = new VarintReader();
  const verified = (kind: LevelBlock["kind"], handle: BlockHandle): LevelBlock => {
    const [from, to] = [handle.from, handle.to + TRAILER_BYTES];
    if (to <= footer && levelChecksum(table.subarray(from, to - 4)) === table.readUInt32LE(to - 4))
      return { kind, from, to };
    throw new StoreCorruptError(file, `the ${kind} block at byte ${from} with its checksum`, "other bytes");
  };
  const listedIn = ({ from, to }: LevelBlock, kind: LevelBlock["kind"]): LevelBlock[] => {
    const blocks: LevelBlock[] = [];
    if (table[to - TRAILER_BYTES] !== UNCOMPRESSED) return blocks;
    const countAt = to - TRAILER_BYTES - 4;
    const entriesEnd = countAt - 4 * table.readUInt32LE(countAt);
    for (reader.open(table, from); reader.at < entriesEnd;) {
      // An entry consists of three lengths, a key suffix and a block handle.
      reader.skip(1);
      const keyBytes = reader.next();
      reader.skip(1);
      reader.at += keyBytes;
      blocks.push(verified(kind, readHandle(reader)));
    }
    return blocks;
  };
  const metaindex = verified("metaindex", handles.metaindex);
  const index = verified("index", handles.index);
  return [
    ...listedIn(index, "data"),
    ...listedIn(metaindex, "filter"),
    metaindex,
    index,
    { kind: "footer", from: footer, to: table.length },
  ];
}

async function readWhole(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (cause) {
    if (!(isError(cause) && "code" in cause && LOST.has(String(cause.code)))) throw cause;
    throw new StoreCorruptError(file, "a file of LevelDB that can be read", messageOf(cause), { cause });
  }
}
