import { closeSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { Scratch } from "../bytes/scratch.js";
import { performance } from "../bytes/timers.js";
import { VarintReader } from "../bytes/varint.js";
import { unsealed } from "../check/checked-level.js";
import { FOOTER_BYTES, UNCOMPRESSED } from "../check/level-files.js";
import { LevelManifest, levelTableName } from "../check/level-manifest.js";
import type { LevelTable } from "../check/level-manifest.js";
import { ALL_CHANGES } from "../record/record-keys.js";
import { compareKeys } from "../tables/key-order.js";
import { getChange } from "./change-packs.js";
import type { DatabaseOptions, Records } from "./database.js";
import { BlockEntry } from "./level-block.js";
import { manifestPath, readManifest, runsOf } from "./level-tables.js";

/** A smaller history is likely to stay in the kernel's cache, where LevelDB's mapped files are as fast. */
const MAPPED_BYTES_MAX = 1024 * 1024 * 1024;
/** The list of tables is renewed at most this often, and only while reads fail to find their change. */
const RENEW_MS = 5_000;

/**
 * Reads single changes from the table files of a large LevelDB. LevelDB maps its files, and the kernel answers a fault
 * by reading up to a megabyte around it, which costs twenty times as much as reading the one block that is needed.
 *
 * This is only a shortcut. A change never changes once the store is open, so an outdated list of tables can do no more
 * than miss it. The caller asks LevelDB after a miss, and so every damage is still judged there (S11, S13).
 */
export class UnmappedReads {
  readonly location: string;
  readonly #level: Pick<Records, "approximateSize">;
  readonly #options: Pick<DatabaseOptions, "blockCacheBytes" | "mappedBytesMax">;
  readonly #manifest = new LevelManifest();
  readonly #search = new BlockEntry();
  readonly #reader = new VarintReader();
  readonly #scratch = new Scratch();
  /** Runs of tables that do not overlap, each in key order. The newest run comes first. */
  #runs: readonly (readonly LevelTable[])[] = [];
  /** The index blocks by the number of their table, oldest first. */
  readonly #indexes = new Map<number, Buffer>();
  #indexBytes = 0;
  /** The block in `#scratch`. A change is sought under two keys, which are mostly in one block. */
  #last: { readonly table: LevelTable; readonly at: number; readonly block: Buffer } | null = null;
  #renewal: Promise<void> | null = null;
  #renewedMs = -Infinity;

  constructor(level: Records, options: Pick<DatabaseOptions, "blockCacheBytes" | "mappedBytesMax">) {
    this.location = level.location;
    this.#level = level;
    this.#options = options;
  }

  /** Returns the change with this key, or undefined if LevelDB must be asked. */
  change(key: Buffer): Buffer | undefined {
    try {
      const found = this.#runs.length === 0 ? undefined : getChange(this, key);
      if (found !== undefined) return found;
    } catch {
      // A table may have been merged away, or be compressed or damaged.
    }
    const nowMs = performance.now();
    if (this.#renewal !== null || nowMs - this.#renewedMs < RENEW_MS) return undefined;
    this.#renewedMs = nowMs;
    this.#renewal = this.#renew()
      .catch(() => void (this.#runs = []))
      .finally(() => (this.#renewal = null));
    return undefined;
  }

  /** Call this after a rollback, because the changes that it has undone may be written again with other values (S3). */
  async forget(): Promise<void> {
    await this.#renewal;
    this.#runs = [];
    this.#renewedMs = -Infinity;
  }

  /** Looks a key up as LevelDB would have done when the tables were listed. @throws if a table cannot be read. */
  getSync(key: Buffer): Buffer | undefined {
    for (const run of this.#runs) {
      const table = tableOf(run, key);
      const block = table === null ? null : this.#blockOf(table, key);
      if (block === null || this.#search.seek(block, key) !== 0) continue;
      const { isValue, valueFrom, valueTo } = this.#search;
      const value = isValue ? unsealed(key, block.subarray(valueFrom, valueTo)) : null;
      return value === null ? undefined : Buffer.from(value);
    }
    return undefined;
  }

  async #renew(): Promise<void> {
    const { mappedBytesMax = MAPPED_BYTES_MAX } = this.#options;
    const isLarge = (await this.#level.approximateSize(ALL_CHANGES.gte, ALL_CHANGES.lt)) > mappedBytesMax;
    if (isLarge) await readManifest(this.#manifest, await manifestPath(this.location));
    this.#runs = isLarge ? runsOf(this.#manifest) : [];
  }

  #blockOf(table: LevelTable, key: Buffer): Buffer | null {
    const index = this.#indexes.get(table.number) ?? this.#readIndex(table);
    if (this.#search.seek(index, key) < 0) return null;
    this.#reader.open(index, this.#search.valueFrom);
    const at = this.#reader.next();
    if (this.#last?.table === table && this.#last.at === at) return this.#last.block;
    const block = this.#readBlock(table, at, this.#reader.next());
    this.#last = { table, at, block };
    return block;
  }

  #readIndex(table: LevelTable): Buffer {
    const reader = this.#reader;
    reader.open(this.#read(table, table.bytes - FOOTER_BYTES, FOOTER_BYTES), 0);
    // The footer begins with the offset and the length of another block.
    reader.skip(2);
    const read = this.#readBlock(table, reader.next(), reader.next());
    const index = Buffer.allocUnsafeSlow(read.length).fill(read);
    this.#indexes.set(table.number, index);
    this.#indexBytes += index.length;
    for (const [number, { length }] of this.#indexes) {
      if (this.#indexBytes <= this.#options.blockCacheBytes) break;
      this.#indexes.delete(number);
      this.#indexBytes -= length;
    }
    return index;
  }

  #readBlock(table: LevelTable, at: number, length: number): Buffer {
    const bytes = this.#read(table, at, length + 1);
    if (bytes[length] !== UNCOMPRESSED) throw new Error("the block is compressed");
    return bytes.subarray(0, length);
  }

  /** The file is opened each time, which takes microseconds and spares a descriptor for each of thousands of tables. */
  #read(table: LevelTable, at: number, length: number): Buffer {
    if (at + length > table.bytes) throw new RangeError("the block is not in its table");
    this.#last = null;
    const bytes = this.#scratch.take(length);
    const file = openSync(join(this.location, levelTableName(table.number)), "r");
    try {
      if (readSync(file, bytes, 0, length, at) < length) throw new RangeError("the table ends too early");
      return bytes;
    } finally {
      closeSync(file);
    }
  }
}

function order(one: Buffer, other: Buffer): number {
  return compareKeys(one, 0, one.length, other, 0, other.length);
}

/** Returns the first table of a run whose range has the key, or null. */
function tableOf(run: readonly LevelTable[], key: Buffer): LevelTable | null {
  let [low, high] = [0, run.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (order((run[middle] as LevelTable).largest, key) < 0) low = middle + 1;
    else high = middle;
  }
  const table = run[low];
  return table !== undefined && order(table.smallest, key) <= 0 ? table : null;
}
