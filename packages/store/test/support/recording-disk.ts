import { mkdir, readdir, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { PACK_REVISIONS } from "../../dist/record/change-ref.js";
import { decodeCheckpoint } from "../../dist/checkpoint/checkpoint-file.js";
import type { Database, DatabaseBatch, DatabaseIterator, OpenDatabase } from "../../dist/disk/database.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import type { FileSystem } from "../../dist/disk/file-system.js";
import { openDatabase } from "../../dist/disk/open-database.js";
import type { StoreDisk } from "../../dist/options.js";
import {
  CHANGE_PREFIX_BYTES,
  isChange,
  isMark,
  isLatestKey,
  revisionOfChange,
} from "../../dist/record/record-keys.js";
import { EntryList, ListedEntries } from "../../dist/tables/entries.js";
import type { EntrySource } from "../../dist/tables/entries.js";
import type { Random } from "./random.js";

export interface RecordedBatch {
  /** The LevelDB that got the batch, such as `store-2`. A store that opens without a checkpoint starts a new one. */
  readonly database: string;
  readonly operations: { readonly key: Buffer; readonly value: Buffer | null }[];
  sync: boolean;
  /** The revision of a whole table of latest versions; see `Database.addLatest`. */
  readonly revision?: number;
}

export interface FlushBegun {
  readonly kind: "flush";
  /** True for a flush of the latest versions' tables, and false for a flush of LevelDB. */
  readonly latest: boolean;
}

/** One operation that reached the disk. */
export type DiskEvent =
  | { readonly kind: "write"; readonly batch: RecordedBatch }
  | { readonly kind: "written"; readonly batch: RecordedBatch }
  | FlushBegun
  | { readonly kind: "flushed"; readonly flush: FlushBegun }
  | { readonly kind: "fileWritten"; readonly name: string }
  | { readonly kind: "renamed"; readonly name: string; readonly bytes: Buffer }
  | { readonly kind: "directorySynced"; readonly name: string };

/** The state after a power loss: the checkpoint file, and the batches that its LevelDB recovers. */
export interface Remains {
  readonly batches: readonly RecordedBatch[];
  readonly checkpoint: Buffer | null;
}

/** A real disk with a real LevelDB. It records every write, so that `powerLoss` can simulate a crash at any point. */
export class RecordingDisk implements StoreDisk {
  readonly events: DiskEvent[] = [];
  /** The number of removals that were added to batches, whether or not those were written. */
  removals = 0;
  /** The number of records read through `storedChanges`. */
  changesRead = 0;
  /** The number of calls to `approximateSize`. */
  sizesAsked = 0;
  readonly #remains: Remains;

  /**
   * `remains` is the data on disk when recording starts. It counts as durable, because LevelDB turns its logs into
   * tables when it opens. Without a checkpoint file, the store discards all of it.
   */
  constructor(remains: Remains = { batches: [], checkpoint: null }) {
    this.#remains = remains.checkpoint === null ? { batches: [], checkpoint: null } : remains;
  }

  readonly fileSystem: FileSystem = {
    ...nodeFileSystem,
    writeFile: async (path, bytes) => {
      await nodeFileSystem.writeFile(path, bytes);
      this.events.push({ kind: "fileWritten", name: basename(path) });
    },
    rename: async (from, to) => {
      const bytes = (await nodeFileSystem.readFile(from)) ?? Buffer.alloc(0);
      await nodeFileSystem.rename(from, to);
      this.events.push({ kind: "renamed", name: basename(to), bytes });
    },
    syncDirectory: async (path) => {
      await nodeFileSystem.syncDirectory(path);
      this.events.push({ kind: "directorySynced", name: basename(path) });
    },
  };

  readonly openDatabase: StoreDisk["openDatabase"] = (location, options) =>
    this.openRecorded(location, options);

  protected async openRecorded(...[location, options]: Parameters<OpenDatabase>): Promise<Database> {
    const database = await openDatabase(location, options);
    const name = basename(location);
    const recorded: Database = {
      location,
      batch: () => this.#recordedBatch(name, database.batch()),
      getSync: (key) => database.getSync(key),
      getMany: (keys) => database.getMany(keys),
      iterator: (range) => database.iterator(range),
      latest: (range) => database.latest(range),
      storedChanges: (range) => this.#counted(database.storedChanges(range)),
      approximateSize: (start, end) => {
        this.sizesAsked += 1;
        return database.approximateSize(start, end);
      },
      flushChanges: () => this.#flush(false, () => database.flushChanges()),
      flushLatest: () => this.#flush(true, () => database.flushLatest()),
      get latestRevision() {
        return database.latestRevision;
      },
      addLatest: (entries, revision) =>
        this.#addLatest(name, entries, revision, (seen) => database.addLatest(seen, revision)),
      repackedChanges: (start, end, newBatch) => database.repackedChanges(start, end, newBatch),
      mergeChanges: (start, end) => database.mergeChanges(start, end),
      close: () => database.close(),
    };
    return recorded;
  }

  #counted(iterator: DatabaseIterator): DatabaseIterator {
    return {
      nextv: async (count) => {
        const records = await iterator.nextv(count);
        this.changesRead += records.length;
        return records;
      },
      close: () => iterator.close(),
    };
  }

  async #flush(latest: boolean, effect: () => Promise<void>): Promise<void> {
    const flush: FlushBegun = { kind: "flush", latest };
    this.events.push(flush);
    await effect();
    this.events.push({ kind: "flushed", flush });
  }

  /** Records a new table as one batch, since a table too survives either completely or not at all. */
  async #addLatest(
    database: string,
    entries: EntrySource,
    revision: number,
    effect: (seen: EntrySource) => Promise<void>,
  ): Promise<void> {
    const batch: RecordedBatch = { database, operations: [], sync: true, revision };
    this.events.push({ kind: "write", batch });
    await effect({
      countMax: entries.countMax,
      from: entries.from,
      offsets: entries.offsets,
      get bytes() {
        return entries.bytes;
      },
      next: () => {
        const isThere = entries.next();
        const { bytes, offsets } = entries;
        const [key, value] = [
          bytes.subarray(offsets.keyFrom, offsets.keyTo),
          bytes.subarray(offsets.keyTo, offsets.to),
        ];
        if (isThere) batch.operations.push({ key: Buffer.from(key), value: Buffer.from(value) });
        return isThere;
      },
    });
    this.events.push({ kind: "written", batch });
  }

  #recordedBatch(database: string, real: DatabaseBatch): DatabaseBatch {
    const batch: RecordedBatch = { database, operations: [], sync: false };
    return {
      put: (key, value) => {
        if (value.length === 0) throw new Error("classic-level never frees what it takes for an empty value");
        if (isChange(key) && isMark(value)) this.removals += 1;
        batch.operations.push({ key: Buffer.from(key), value: Buffer.from(value) });
        real.put(key, value);
      },
      del: (key) => {
        batch.operations.push({ key: Buffer.from(key), value: null });
        if (!isBarrier(key)) this.removals += 1;
        real.del(key);
      },
      write: async (options) => {
        batch.sync = options.sync;
        this.events.push({ kind: "write", batch });
        await real.write(options);
        this.events.push({ kind: "written", batch });
      },
      close: () => real.close(),
    };
  }

  /**
   * Returns the state after a power loss following the first `length` events. Batches covered by a completed flush
   * survive, as do synced batches of latest versions. Any subset of the other batches survives, which is harsher than a
   * real disk (S1). The checkpoint file is the last one whose name was synced, or a later one.
   */
  powerLoss(length: number, directory: string, random: Random): Remains {
    const before = this.events.slice(0, length);
    const safe = new Set<RecordedBatch>();
    for (const latest of [true, false]) {
      // The collector and a checkpoint may flush concurrently, and the flush that began later may end first.
      const begun = before.map((event) =>
        event.kind === "flushed" && event.flush.latest === latest ? before.indexOf(event.flush) : 0,
      );
      const safeBefore = Math.max(0, ...begun);
      for (const event of before.slice(0, safeBefore))
        if (event.kind === "written" && isLatest(event.batch) === latest) safe.add(event.batch);
    }
    for (const event of before)
      if (event.kind === "written" && event.batch.sync && isLatest(event.batch)) safe.add(event.batch);

    const keep = random.pick([0, 0.1, 0.5, 0.9, 1]);
    const batches = [...this.#remains.batches];
    let { checkpoint } = this.#remains;
    let unsynced: Buffer[] = [];
    for (const event of before) {
      if (event.kind === "write" && (safe.has(event.batch) || random.chance(keep))) batches.push(event.batch);
      if (event.kind === "renamed") unsynced.push(event.bytes);
      if (event.kind === "directorySynced" && event.name === basename(directory)) {
        checkpoint = unsynced.at(-1) ?? checkpoint;
        unsynced = [];
      }
    }
    for (const bytes of unsynced) if (random.chance(0.5)) checkpoint = bytes;
    // Without a checkpoint file the store discards every LevelDB that it finds, so keeping the last one is enough.
    const live = checkpoint === null ? batches.at(-1)?.database : databaseOf(checkpoint);
    return { batches: batches.filter(({ database }) => database === live), checkpoint };
  }
}

function databaseOf(checkpoint: Buffer): string {
  return `store-${decodeCheckpoint(checkpoint, "").generation}`;
}

/**
 * Returns true for the key of the dummy deletion that follows a flush (see `barrierKey`). Neither packs nor notes have
 * such keys, and no test here removes a change of the empty key.
 */
export function isBarrier(key: Buffer): boolean {
  return isChange(key) && key.length === CHANGE_PREFIX_BYTES && revisionOfChange(key) % PACK_REVISIONS >= 2;
}

function isLatest({ operations: [first] }: RecordedBatch): boolean {
  return first !== undefined && isLatestKey(first.key);
}

/** Creates a store directory with the database and the checkpoint file that survived a power loss. */
export async function layOut(remains: Remains, directory: string): Promise<void> {
  await mkdir(directory, { recursive: true });
  const location = join(directory, remains.checkpoint === null ? "store-1" : databaseOf(remains.checkpoint));
  const database = await openDatabase(location, {
    create: true,
    writeBufferBytes: 4 * 1024 * 1024,
    blockCacheBytes: 1024 * 1024,
    blockBytes: 4096,
    tableBytes: 2 * 1024 * 1024,
    compression: false,
  });
  for (const recorded of remains.batches) {
    if (recorded.revision !== undefined) {
      const entries = new EntryList();
      for (const { key, value } of recorded.operations) entries.put(key, value);
      await database.addLatest(new ListedEntries(entries.view()), recorded.revision);
      continue;
    }
    const batch = database.batch();
    for (const { key, value } of recorded.operations) {
      if (value === null) batch.del(key);
      else batch.put(key, value);
    }
    await batch.write({ sync: false });
  }
  await database.flushLatest();
  await database.close();
  if (remains.checkpoint !== null) await writeFile(join(directory, "checkpoint"), remains.checkpoint);
}

/** All records in the LevelDB of a store that is closed, barriers aside, by their keys in hex. */
export async function dumpRecords(directory: string): Promise<Map<string, Buffer>> {
  const [name] = (await readdir(directory)).filter((found) => found.startsWith("store-"));
  const database = await openDatabase(join(directory, name ?? ""), {
    create: false,
    writeBufferBytes: 4 * 1024 * 1024,
    blockCacheBytes: 1024 * 1024,
    blockBytes: 4096,
    tableBytes: 2 * 1024 * 1024,
    compression: false,
  });
  const iterator = database.iterator({
    gte: Buffer.from("A"),
    lt: Buffer.from("M"),
    reverse: false,
    highWaterMarkBytes: 1 << 20,
  });
  const records = new Map<string, Buffer>();
  for (;;) {
    const entries = await iterator.nextv(1_000);
    if (entries.length === 0) break;
    for (const [key, value] of entries) if (key[0] !== 0x42) records.set(key.toString("hex"), value);
  }
  await iterator.close();
  await database.close();
  return records;
}
