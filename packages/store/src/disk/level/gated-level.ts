import { access, open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { placeOf, type FilePlace } from "raft-ts/internal/file-place";
import { StoreCorruptError, isError } from "../../bytes/errors.js";
import { briefPause } from "../../bytes/brief-pause.js";
import { EMPTY_RANGE } from "../../record/record-keys.js";
import type { DatabaseBatch, IteratorOptions, LevelDatabase } from "../database.js";
import { emptiedAtClose } from "./emptied-iterator.js";
import { nodeFileSystem } from "../file-system.js";
import { manifestPath } from "../../leveldb/level-tables.js";
import type { SeekingIterator, SeekingLevel } from "../../leveldb/level-scan.js";

/** `reopen` waits at most this many pauses for the readers to finish. Writes are blocked meanwhile. */
const PAUSES_MAX = 25;
const PAUSE_MS = 2;

interface ReopenedLevel extends SeekingLevel {
  open(options: { createIfMissing: false; errorIfExists: false }): Promise<void>;
}

type Get = LevelDatabase["getSync"];

/**
 * Wraps LevelDB, and delays calls while an operation needs exclusive access (S19, S20). There are two degrees:
 * - While `#writeGate` is set, writes wait. A repeated flush, `deleteIsolated` and `reopen` need this.
 * - While `#deferredReads` is set, during `reopen`, new asynchronous reads wait too. `getSync` cannot wait, so it uses
 *   `#getMeanwhile` while LevelDB is closed.
 */
export class GatedLevel implements SeekingLevel {
  readonly location: string;
  status = "open";
  /** Counts the flushes, each of which may leave a table. */
  flushes = 0;
  readonly #level: ReopenedLevel;
  readonly #writes = new Set<Promise<void>>();
  /** Resolves when writes may continue. */
  #writeGate: Promise<unknown> | null = null;
  /** The number of open iterators and of running calls other than writes. */
  #readers = 0;
  /** The reads to start once `reopen` has finished. */
  #deferredReads: (() => void)[] | null = null;
  #getMeanwhile: Get | null = null;
  #manifest: { readonly file: FileHandle; readonly place: FilePlace } | null = null;

  constructor(level: LevelDatabase) {
    this.location = level.location;
    this.#level = level as ReopenedLevel;
  }

  /** Opens the manifest that LevelDB writes to, because a flush is lost if that file has been replaced (W16). */
  async holdManifest(): Promise<void> {
    const path = await manifestPath(this.location);
    const file = await open(path, "r");
    await this.#manifest?.file.close();
    this.#manifest = { file, place: await placeOf(file.fd, path) };
  }

  /** Begins a batch. It may be written after a `reopen`, as `ReusedBatches` uses the native batch directly. */
  batch(): DatabaseBatch {
    const batch = this.#deferredReads === null ? this.#level.batch() : bufferedBatch(this.#level);
    return new GatedBatch(batch, (options) => this.#write(batch, options));
  }

  getSync(key: Buffer): Buffer | undefined {
    return this.#getMeanwhile === null ? this.#level.getSync(key) : this.#getMeanwhile(key);
  }

  getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    return this.#runRead(() => this.#level.getMany(keys));
  }

  approximateSize(start: Buffer, end: Buffer): Promise<number> {
    return this.#runRead(() => this.#level.approximateSize(start, end));
  }

  compactRange(start: Buffer, end: Buffer): Promise<void> {
    this.flushes += 1;
    return this.#runRead(() => this.#level.compactRange(start, end));
  }

  iterator(options: IteratorOptions): SeekingIterator {
    const opened = this.#startRead(async () => emptiedAtClose(this.#level.iterator(options), options));
    // The caller learns of a failure from `nextv`.
    opened.catch(() => undefined);
    let pendingSeekKey: Buffer | null = null;
    let closed: Promise<void> | undefined;
    return {
      seek: (key) => (pendingSeekKey = key),
      nextv: async (count) => {
        const iterator = await opened;
        if (pendingSeekKey !== null) iterator.seek(pendingSeekKey);
        pendingSeekKey = null;
        return iterator.nextv(count);
      },
      close: () =>
        (closed ??= opened.then((iterator) => iterator.close()).finally(() => (this.#readers -= 1))),
    };
  }

  /**
   * Moves everything that was written before the call into synced tables (S19). LevelDB may group the request with a
   * waiting write and then skip it, so a flush that has not happened is repeated while no write is let through.
   */
  async flush(): Promise<void> {
    if (!(await this.#hasFlushed())) await this.#withoutWrites(() => this.#flushAlone());
  }

  /** Writes the deletions of these keys as a table of their own. */
  deleteIsolated(keys: readonly Buffer[]): Promise<void> {
    return this.#withoutWrites(async () => {
      await this.#flushAlone();
      await this.#delete(keys);
      await this.#flushAlone();
    });
  }

  /**
   * Closes LevelDB and opens it again, unless a reader stays too long (S20). All records are in tables meanwhile, and
   * `getMeanwhile` reads them for the callers that cannot wait.
   */
  reopen(getMeanwhile: Get): Promise<void> {
    return this.#withoutWrites(async () => {
      await this.#flushAlone();
      const deferred: (() => void)[] = (this.#deferredReads = []);
      try {
        for (let pauses = 0; this.#readers > 0 && pauses < PAUSES_MAX; pauses++) await briefPause(PAUSE_MS);
        if (this.#readers > 0) return;
        this.#getMeanwhile = getMeanwhile;
        await this.#level.close();
        await this.#level.open({ createIfMissing: false, errorIfExists: false });
        await nodeFileSystem.syncDirectory(this.location);
        await this.holdManifest();
      } catch (error) {
        throw isError(error) && !(error instanceof StoreCorruptError) ? (error.cause ?? error) : error;
      } finally {
        this.#getMeanwhile = null;
        this.#deferredReads = null;
        // The delayed reads start before the delayed writes, so they see the records as of their call.
        for (const resume of deferred) resume();
      }
    });
  }

  async close(): Promise<void> {
    this.status = "closed";
    await Promise.all([this.#level.close(), this.#manifest?.file.close().catch(() => undefined)]);
  }

  /**
   * Requests a flush, and returns whether it happened, which is so if the earlier log files are gone. LevelDB deletes a
   * log file only after a synced table and the synced manifest have taken over its records.
   */
  async #hasFlushed(): Promise<boolean> {
    // The check of the manifest runs as a read, so that it does not overlap `reopen`, which replaces the manifest.
    await this.#runRead(async () => this.#manifest?.place.verify()).catch(async (moved: unknown) => {
      // The store is corrupt only if its directory remains without a manifest. Otherwise a restart is enough.
      const names = await nodeFileSystem.list(this.location).catch(() => null);
      if (names?.some((name) => name.startsWith("MANIFEST-")) !== false) throw moved;
      throw new StoreCorruptError(this.location, "LevelDB's MANIFEST", "none");
    });
    const logs = (await nodeFileSystem.list(this.location)).filter((name) => /^\d{6,}\.log$/.test(name));
    await this.compactRange(EMPTY_RANGE.start, EMPTY_RANGE.end);
    for (const name of logs) if (!(await isGone(join(this.location, name)))) return false;
    return true;
  }

  /** Flushes while writes are blocked, when LevelDB has no reason to skip the flush. Throws if it did not happen. */
  async #flushAlone(): Promise<void> {
    if (await this.#hasFlushed()) return;
    // This dummy write usually throws the real cause, because LevelDB reports a failed flush on the next write.
    await this.#delete([EMPTY_RANGE.start]);
    throw new Error(`IO error: LevelDB could not replace its log in ${this.location}`);
  }

  #delete(keys: readonly Buffer[]): Promise<void> {
    const batch = this.#level.batch();
    for (const key of keys) batch.del(key);
    return batch.write({ sync: false });
  }

  async #write(batch: DatabaseBatch, options: { sync: boolean }): Promise<void> {
    while (this.#writeGate !== null) await this.#writeGate;
    const written = batch.write(options);
    this.#writes.add(written);
    await written.finally(() => this.#writes.delete(written));
  }

  async #withoutWrites(work: () => Promise<void>): Promise<void> {
    while (this.#writeGate !== null) await this.#writeGate;
    const done = Promise.allSettled(this.#writes).then(work);
    this.#writeGate = Promise.allSettled([done]).then(() => (this.#writeGate = null));
    await done;
  }

  #runRead<Result>(call: () => Promise<Result>): Promise<Result> {
    return this.#startRead(call).finally(() => (this.#readers -= 1));
  }

  /** Starts a read, after any reopening, and counts it in `#readers`. The caller must decrement that count. */
  #startRead<Result>(call: () => Promise<Result>): Promise<Result> {
    const deferred = this.#deferredReads;
    if (deferred !== null)
      return new Promise((resolve) => deferred.push(() => resolve(this.#startRead(call))));
    this.#readers += 1;
    return call();
  }
}

function isGone(path: string): Promise<boolean> {
  return access(path).then(
    () => false,
    (error: unknown) => isError(error) && "code" in error && error.code === "ENOENT",
  );
}

class GatedBatch implements DatabaseBatch {
  readonly #batch: DatabaseBatch;
  readonly write: DatabaseBatch["write"];

  constructor(batch: DatabaseBatch, write: DatabaseBatch["write"]) {
    this.#batch = batch;
    this.write = write;
  }

  put(key: Buffer, value: Buffer): void {
    this.#batch.put(key, value);
  }

  del(key: Buffer): void {
    this.#batch.del(key);
  }

  close(): Promise<void> {
    return this.#batch.close();
  }
}

/** Returns a batch that keeps copies until it is written, because a closed LevelDB hands out no batch. */
function bufferedBatch(level: LevelDatabase): DatabaseBatch {
  const records: [key: Buffer, value: Buffer | null][] = [];
  return {
    put: (key, value) => records.push([Buffer.from(key), Buffer.from(value)]),
    del: (key) => records.push([Buffer.from(key), null]),
    write: (options) => {
      const batch = level.batch();
      for (const [key, value] of records)
        if (value === null) batch.del(key);
        else batch.put(key, value);
      return batch.write(options);
    },
    close: () => Promise.resolve(),
  };
}
