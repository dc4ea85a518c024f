import { barrierKey } from "./change-packs.js";
import type { ChangeRef } from "../record/change-ref.js";
import { ChangeRun } from "./change-run.js";
import type { Database, DatabaseBatch } from "./database.js";
import { asError, invariant } from "../bytes/errors.js";
import { MARK } from "../record/record-keys.js";
import { clearTimeout, setTimeout, type Timer } from "../bytes/timers.js";

/**
 * An unsynced batch is written once it reaches this size or this age. Batching pays off because starting a write takes
 * 30 to 60 µs, as long as a dozen puts. Readers do not notice the delay, because the changes are in memory.
 */
const WRITE_BYTES_MIN = 256 * 1024;
const WRITE_DELAY_MS = 250;

const NO_BATCH = { put: () => undefined, del: () => undefined, close: () => Promise.resolve() };

/** The changes of whole log entries, which are written to LevelDB as one batch (S5). */
class PendingBatch {
  readonly batch: DatabaseBatch;
  /** The lease index keys added by this batch, by lease. */
  readonly attached = new Map<number, Buffer[]>();
  bytes = 0;
  /** The revision of the batch's last change, or null if it has none. */
  lastRevision: number | null = null;
  sync = false;
  /** True if the batch must end up in its own LevelDB table. See `writeIsolated`. */
  isIsolated = false;
  #done: Promise<void> | null = null;
  /** Settles the promise of `whenDone`, if a caller has asked for one. */
  settle: ((error: Error | null) => void) | null = null;

  constructor(batch: DatabaseBatch) {
    this.batch = batch;
  }

  get isAwaited(): boolean {
    return this.#done !== null;
  }

  whenDone(): Promise<void> {
    this.#done ??= new Promise((resolve, reject) => {
      this.settle = (error) => (error === null ? resolve() : reject(error));
    });
    return this.#done;
  }
}

/**
 * Serializes all writes to LevelDB, one batch at a time (S5). Changes that arrive during a write go into the next
 * batch. Readers need not wait for the queue, because the memtables hold every change that LevelDB lacks.
 *
 * A log entry calls `open`, then `change`, `attach` and `delete`, and then `handOver`. Its records go into `#filling`.
 * That batch becomes `#writing` when it is due, no entry is open, and the batches in `#aside` have been written.
 */
export class WriteQueue {
  readonly #database: Database;
  readonly #unwrittenBytesMax: number;
  /** Called when a write fails. The store sets it before the first write. */
  onFailure: (error: Error) => void = () => undefined;
  readonly #changes = new ChangeRun();
  /** The batch that takes new changes, or null until one is needed. */
  #filling: PendingBatch | null = null;
  /** The batch that LevelDB is writing, or null. */
  #writing: PendingBatch | null = null;
  /** Batches that belong to no log entry. They are written in order, before `#filling`. */
  readonly #aside: PendingBatch[] = [];
  /** True between `open` and `handOver`, when `#filling` may end with an incomplete entry. */
  #entryOpen = false;
  #handOverWaiters: (() => void)[] = [];
  #writtenRevision: number;
  /** The revision of the last change added to the queue. */
  #queuedRevision: number;
  #failure: Error | null = null;
  #timer: Timer | null = null;

  constructor(database: Database, options: { revision: number; unwrittenBytesMax: number }) {
    this.#database = database;
    this.#writtenRevision = options.revision;
    this.#queuedRevision = options.revision;
    this.#unwrittenBytesMax = options.unwrittenBytesMax;
  }

  /** LevelDB has every change up to this revision. */
  get writtenRevision(): number {
    return this.#writtenRevision;
  }

  get unwrittenBytes(): number {
    return (this.#filling?.bytes ?? 0) + (this.#writing?.bytes ?? 0);
  }

  /** Begins an entry. The current batch is held until `handOver`, so that LevelDB never gets part of an entry. */
  open(): void {
    invariant(!this.#entryOpen, "an open entry is handed over before the next one begins (S5)");
    this.#entryOpen = true;
  }

  get isOpen(): boolean {
    return this.#entryOpen;
  }

  /** Resolves when the open entry is handed over or the store fails (S5). */
  handedOver(): Promise<void> {
    return new Promise((resolve) => this.#handOverWaiters.push(resolve));
  }

  /** Adds a record to the lease index. The queue keeps `key`, so the caller must not modify it. */
  attach(lease: number, key: Buffer): void {
    invariant(this.#entryOpen, "a record belongs to an entry that was begun (S5)");
    const { attached, batch } = this.#pending();
    batch.put(key, MARK);
    const leaseKeys = attached.get(lease);
    if (leaseKeys === undefined) attached.set(lease, [key]);
    else leaseKeys.push(key);
  }

  /** Returns the lease's index keys that are not in LevelDB yet. Some may have been detached again since. */
  attachedTo(lease: number): Buffer[] {
    return [this.#writing, this.#filling].flatMap((pending) => pending?.attached.get(lease) ?? []);
  }

  delete(key: Buffer): void {
    invariant(this.#entryOpen, "a record is removed by an entry that was begun (S5)");
    this.#pending().batch.del(key);
  }

  /** Adds the next change. See `ChangeRun.add`. */
  change(ref: ChangeRef, revision: number, sub: number, superseded: number): void {
    invariant(this.#entryOpen, "a change belongs to an entry that was begun (S5)");
    const pending = this.#pending();
    this.#changes.add(pending.batch, ref, revision, sub, superseded);
    pending.lastRevision = revision;
    this.#queuedRevision = revision;
    pending.bytes += ref.to - ref.from;
  }

  /** Ends the current pack (a record of several changes). A pack must not span a checkpoint (S3). */
  cut(): void {
    if (this.#filling !== null) this.#changes.end(this.#filling.batch);
  }

  /**
   * Ends the open entry and schedules its write. With `sync`, the write starts as soon as possible and the returned
   * promise resolves when it is durable. Without `sync`, a promise is returned only if the backlog exceeds
   * `unwrittenBytesMax`, and it resolves when the backlog has shrunk. Null means that the caller need not wait.
   */
  handOver(sync: boolean): Promise<void> | null {
    this.#endEntry();
    if (this.#failure !== null) throw this.#failure;
    const pending = this.#filling;
    if (pending === null) return null;
    pending.sync ||= sync;
    const done = sync ? pending.whenDone() : null;
    this.#schedule();
    if (sync) return done;
    return this.unwrittenBytes > this.#unwrittenBytesMax ? this.#waitForRoom() : null;
  }

  /** Resolves when LevelDB has everything that was handed over before the call. */
  async drained(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    const last = (this.#filling ?? this.#aside.at(-1) ?? this.#writing)?.whenDone();
    if (this.#writing === null) this.#writeNext();
    await last;
  }

  /** Writes a batch without change records, ahead of all entries that are handed over later. */
  writeAside(batch: DatabaseBatch, sync: boolean): Promise<void> {
    const pending = new PendingBatch(batch);
    pending.sync = sync;
    return this.#putAside(pending);
  }

  /**
   * Like `writeAside`, but flushes LevelDB before and after, so that the batch gets its own table. Use it for batches
   * that change old records. A table with both old and new keys would overlap almost all other tables, and LevelDB
   * would compact them all. LevelDB reports a flush error only on the next write (S2).
   */
  writeIsolated(batch: DatabaseBatch): Promise<void> {
    const pending = new PendingBatch(batch);
    pending.isIsolated = true;
    return this.#putAside(pending);
  }

  /** Runs `read` while no write is in progress: after the batches in `#aside`, and before the queued entries (S18). */
  async betweenWrites<Result>(read: () => Promise<Result>): Promise<Result> {
    let result: Promise<Result> | undefined;
    // A failed read is the caller's matter, and must not fail the queue.
    const write = async (): Promise<void> => void (await Promise.allSettled([(result = read())]));
    await this.writeAside({ ...NO_BATCH, write }, false);
    return result as Promise<Result>;
  }

  /**
   * Performs a synced write after all queued entries, so that LevelDB reports any pending error. An empty batch would
   * never reach LevelDB. If no changes are queued, the batch therefore deletes a key that does not exist.
   */
  async barrier(): Promise<void> {
    while (this.#entryOpen) await this.handedOver();
    const pending = this.#pending();
    if (pending.lastRevision === null) pending.batch.del(barrierKey(this.#queuedRevision));
    await this.handOver(true);
  }

  fail(error: Error): void {
    this.#failure ??= error;
    this.#stopTimer();
    this.#endEntry();
    for (const pending of [this.#writing, ...this.#aside, this.#filling]) pending?.settle?.(error);
  }

  /** Discards unwritten batches. Call it after `drained` has resolved or the store has failed. */
  async close(): Promise<void> {
    this.#stopTimer();
    await this.#filling?.batch.close();
    for (const pending of this.#aside) await pending.batch.close();
    this.#filling = null;
    this.#aside.length = 0;
  }

  #endEntry(): void {
    this.#entryOpen = false;
    if (this.#handOverWaiters.length > 0) for (const resolve of this.#handOverWaiters.splice(0)) resolve();
  }

  #putAside(pending: PendingBatch): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    this.#aside.push(pending);
    this.#schedule();
    return pending.whenDone();
  }

  #pending(): PendingBatch {
    this.#filling ??= new PendingBatch(this.#database.batch());
    return this.#filling;
  }

  #schedule(): void {
    if (this.#writing !== null) return;
    if (this.#aside.length > 0) {
      this.#writeNext();
      return;
    }
    const pending = this.#filling;
    if (pending === null || this.#entryOpen) return;
    const isFull = pending.bytes >= Math.min(WRITE_BYTES_MIN, this.#unwrittenBytesMax);
    if (pending.isAwaited || isFull) this.#writeNext();
    else this.#timer ??= setTimeout(() => this.#delayPassed(), WRITE_DELAY_MS);
  }

  #delayPassed(): void {
    this.#timer = null;
    if (this.#writing === null) this.#writeNext();
  }

  #stopTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #writeNext(): void {
    this.#stopTimer();
    if (this.#failure !== null) return;
    const pending = this.#aside.shift() ?? this.#takeFilling();
    if (pending === null) return;
    this.#writing = pending;
    this.#write(pending).then(
      () => this.#written(pending),
      (error: unknown) => this.onFailure(asError(error)),
    );
  }

  #takeFilling(): PendingBatch | null {
    const pending = this.#filling;
    if (pending === null || this.#entryOpen) return null;
    this.#filling = null;
    this.#changes.end(pending.batch);
    return pending;
  }

  async #write({ batch, isIsolated, sync }: PendingBatch): Promise<void> {
    if (isIsolated) await this.#database.flushChanges();
    await batch.write({ sync });
    if (isIsolated) await this.#database.flushChanges();
  }

  #written(pending: PendingBatch): void {
    this.#writtenRevision = pending.lastRevision ?? this.#writtenRevision;
    this.#writing = null;
    pending.settle?.(null);
    this.#schedule();
  }

  async #waitForRoom(): Promise<void> {
    while (this.unwrittenBytes > this.#unwrittenBytesMax) {
      if (this.#writing === null) return;
      await this.#writing.whenDone();
    }
  }
}
