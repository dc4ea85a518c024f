import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { StoreCorruptError, isError, messageOf } from "../bytes/errors.js";
import { VarintReader } from "../bytes/varint.js";
import { readCheckpoint } from "../checkpoint/checkpoint-file.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { databasePath } from "../disk/generations.js";
import { levelChecksum, tablesOfManifest } from "./level-manifest.js";

const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** Behind each block: how it is compressed (1), and the checksum of both (4). */
const TRAILER_BYTES = 5;
const UNCOMPRESSED = 0;
/** These say that the file is gone or that the disk cannot read it. Others say nothing about its contents. */
const LOST = new Set(["ENOENT", "EIO"]);

/** A part of one of LevelDB's tables, in bytes [from, to) of the file. A block's trailer is included. */
export interface LevelBlock {
  readonly kind: "data" | "filter" | "metaindex" | "index" | "footer";
  readonly from: number;
  readonly to: number;
}

/**
 * Verifies LevelDB's own checksums in the store in `directory`, which must be closed. Damage can make LevelDB
 * end the process, by a failed assertion or by SIGBUS, and this finds it without LevelDB. It reads every table.
 * @param onBlocks is told how many blocks were verified since its last call.
 * @throws {StoreCorruptError} names the file and the place.
 */
export async function verifyStoreFiles(
  directory: string,
  onBlocks: (blocks: number) => void = () => undefined,
): Promise<void> {
  const checkpoint = await readCheckpoint(nodeFileSystem, directory);
  if (checkpoint !== null) await verifyLevelFiles(databasePath(directory, checkpoint.generation), onBlocks);
}

/** The same for the LevelDB in `location`. Tables that its manifest does not list may be unfinished. */
export async function verifyLevelFiles(location: string, onBlocks: (blocks: number) => void): Promise<void> {
  const current = join(location, "CURRENT");
  const manifest = /^(MANIFEST-\d+)\n$/.exec((await readWhole(current)).toString("latin1"))?.[1];
  if (manifest === undefined) throw new StoreCorruptError(current, "the name of a manifest", "other bytes");
  for (const number of tablesOfManifest(await readWhole(join(location, manifest)))) {
    const file = join(location, `${String(number).padStart(6, "0")}.ldb`);
    onBlocks(levelTableBlocks(await readWhole(file), file).length);
  }
}

/**
 * Verifies a table of LevelDB (doc/table_format.md) and lists its parts. Blocks that a compressed index names
 * are left out; the store compresses nothing by default.
 * @throws {StoreCorruptError} a checksum does not match.
 */
export function levelTableBlocks(table: Buffer, file: string): LevelBlock[] {
  const footer = table.length - FOOTER_BYTES;
  if (footer < 0 || table.readBigUInt64LE(table.length - 8) !== MAGIC)
    throw new StoreCorruptError(file, "the footer of a table", "other bytes");
  const reader = new VarintReader();
  const named = (kind: LevelBlock["kind"]): LevelBlock => {
    const from = reader.next();
    const to = from + reader.next() + TRAILER_BYTES;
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
      // An entry has three lengths, the end of its key, and the place of a block.
      reader.skip(1);
      const keyBytes = reader.next();
      reader.skip(1);
      reader.at += keyBytes;
      blocks.push(named(kind));
    }
    return blocks;
  };
  reader.open(table, footer);
  const [metaindex, index] = [named("metaindex"), named("index")];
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
