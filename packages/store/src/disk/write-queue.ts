import { tunable } from "@raftkv/base";
import { clearTimeout, setTimeout, type Timer } from "@raftkv/base/timers";
import { barrierKey } from "./packs/change-packs.js";
import type { ChangeRef } from "../record/change-ref.js";
import { ChangeRun } from "./packs/change-run.js";
import type { Database, DatabaseBatch } from "./database.js";
import { asError, invariant } from "../bytes/errors.js";
import { PendingBatch } from "./pending-batch.js";
import type { Mark } from "./pending-batch.js";

/**
 * An unsynced batch is written once it reaches this size or this age. Batching pays off because starting a write takes
 * 30 to 60 µs, as long as a dozen puts. Readers do not notice the delay, because the changes are in memory.
 */
const WRITE_BYTES_MIN = tunable(256 * 1024, [1, 256]);
const WRITE_DELAY_MS = 250;

/** Marks are deferred only while no batch has more of them than this. */
const SPARSE_MARKS_MAX = tunable(256, [2]);
const DEFERRED_MARKS_MAX = tunable(4_096, [4]);

const NO_BATCH = { put: () => undefined, del: () => undefined, close: () => Promise.resolve() };

/**
 * Serializes all writes to LevelDB, one batch at a time (S5). Changes that arrive during a write go into the next
 * batch. Readers need not wait for the queue, because the memtables hold every change that LevelDB lacks.
 *
 * A log entry calls `open`, then `change`, `attach` and `delete`, and then `handOver`. Its records go into `#filling`.
 * That batch becomes `#writing` when it is due, no entry is open, and the batches in `#aside` have been written.
 *
 * The marks of the lease index sort before all history, so a single one makes LevelDB rewrite the table that it shares
 * with new changes. Under heavy writes, sparse marks are therefore *deferred*, and get a table of their own. A flush
 * precedes that table, because the rollback can undo a mark only if it finds the change (S5).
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
  /** Holds the deferred marks, whose changes have all left `#filling`. */
  #deferred: PendingBatch | null = null;
  /** Dense marks rule out deferring until the next checkpoint, because each switch costs two flushes. */
  #areMarksDense = false;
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
    this.#mark([key, lease]);
  }

  /** Returns the lease's index keys that are not in LevelDB yet. Some may have been detached again since. */
  attachedTo(lease: number): Buffer[] {
    return this.#unwritten().flatMap(({ attached }) => attached.get(lease) ?? []);
  }

  /** Does the same for the leases in [from, to), but only for deferred marks. */
  deferredIn(from: number, to: number): Buffer[] {
    const keys: Buffer[] = [];
    for (const { attached } of this.#unwritten().filter(({ isIsolated }) => isIsolated))
      for (const [lease, leaseKeys] of attached) if (lease >= from && lease < to) keys.push(...leaseKeys);
    return keys;
  }

  get isSettled(): boolean {
    return this.unwrittenBytes === 0 && this.#deferred === null;
  }

  delete(key: Buffer): void {
    invariant(this.#entryOpen, "a record is removed by an entry that was begun (S5)");
    this.#mark([key, 0]);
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
    return this.unwrittenBytes > this.#unwrittenBytesMax ? this.#waitForCapacity() : null;
  }

  /** Resolves when LevelDB has everything that was handed over before the call, except for deferred marks. */
  async drained(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    const last = (this.#filling ?? this.#aside.at(-1) ?? this.#writing)?.whenDone();
    if (this.#writing === null) this.#writeNext();
    await last;
  }

  /** Like `drained`, but LevelDB then has the deferred marks too. */
  async settled(): Promise<void> {
    await this.drained();
    if (this.#failure !== null) throw this.#failure;
    this.#areMarksDense = false;
    this.#queueDeferred();
    const last = this.#unwritten().findLast(({ isIsolated }) => isIsolated);
    if (last === undefined) return;
    this.#schedule();
    await last.whenDone();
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
    for (const pending of this.#unwritten()) pending.settle?.(error);
  }

  /** Discards unwritten batches. Call it after `drained` has resolved or the store has failed. */
  async close(): Promise<void> {
    this.#stopTimer();
    await this.#filling?.batch.close();
    await this.#deferred?.batch.close();
    this.#deferred = null;
    for (const pending of this.#aside) await pending.batch.close();
    this.#filling = null;
    this.#aside.length = 0;
  }

  #unwritten(): PendingBatch[] {
    return [this.#writing, ...this.#aside, this.#deferred, this.#filling].filter(
      (pending) => pending !== null,
    );
  }

  #mark(mark: Mark): void {
    const pending = this.#pending();
    pending.note(mark);
    if (pending.marks === null) pending.add(mark);
    else if (pending.marks.push(mark) > SPARSE_MARKS_MAX || this.#areMarksDense) {
      this.#areMarksDense = true;
      this.#queueDeferred();
      pending.addMarks();
    }
  }

  /** Marks must reach LevelDB in order, so a small batch's are deferred too if earlier ones are. */
  #deferMarks(pending: PendingBatch): void {
    if (!pending.marks?.length || (this.#deferred === null && !this.#isFull(pending))) return;
    const deferred = (this.#deferred ??= new PendingBatch(this.#database.batch()));
    deferred.isIsolated = true;
    for (const mark of pending.marks.splice(0)) {
      deferred.note(mark);
      deferred.marks?.push(mark);
    }
    if ((deferred.marks?.length ?? 0) >= DEFERRED_MARKS_MAX) this.#queueDeferred();
  }

  #queueDeferred(): void {
    if (this.#deferred !== null) this.#aside.push(this.#deferred);
    this.#deferred = null;
  }

  #isFull({ bytes }: PendingBatch): boolean {
    return bytes >= Math.min(WRITE_BYTES_MIN, this.#unwrittenBytesMax);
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
    if (pending.isAwaited || this.#isFull(pending)) this.#writeNext();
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
    pending.addMarks();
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
    this.#deferMarks(pending);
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

  async #waitForCapacity(): Promise<void> {
    while (this.unwrittenBytes > this.#unwrittenBytesMax) {
      if (this.#writing === null) return;
      await this.#writing.whenDone();
    }
  }
}
