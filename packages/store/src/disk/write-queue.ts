import { barrierKey } from "./change-packs.js";
import type { ChangePlace } from "../record/change-place.js";
import { ChangeRun } from "./change-run.js";
import type { Database, DatabaseBatch } from "./database.js";
import { asError, invariant } from "../bytes/errors.js";
import { MARK } from "../record/record-keys.js";
import { clearTimeout, setTimeout, type Timer } from "../bytes/timers.js";

/**
 * A batch that need not be synced starts once it holds this much, or after this long. Handing a write to another thread
 * costs the event loop 30 to 60 µs, as much as a dozen puts; nobody waits for it, since memory has the changes.
 */
const WRITE_BYTES_MIN = 256 * 1024;
const WRITE_DELAY_MS = 40;

/** Whole entries that go to LevelDB as one batch (S5). */
class Group {
  readonly batch: DatabaseBatch;
  /** By the lease, the keys of the records in its index of leases. */
  readonly attached = new Map<number, Buffer[]>();
  bytes = 0;
  /** Of the last change in it; null: there is none. */
  lastRevision: number | null = null;
  sync = false;
  /** It gets a table of its own. */
  isApart = false;
  /** Settled when LevelDB has the batch; made when somebody waits. */
  done: Promise<void> | null = null;
  settle: ((error: Error | null) => void) | null = null;

  constructor(batch: DatabaseBatch) {
    this.batch = batch;
  }

  whenDone(): Promise<void> {
    this.done ??= new Promise((resolve, reject) => {
      this.settle = (error) => (error === null ? resolve() : reject(error));
    });
    return this.done;
  }
}

/**
 * The only way into LevelDB: one batch at a time, in order (S5). Changes that are handed over during a write,
 * or shortly after one, go into the next batch. Readers need not wait for it, since the memtables have every
 * change that LevelDB lacks.
 */
export class WriteQueue {
  readonly #database: Database;
  readonly #unwrittenBytesMax: number;
  /** Told when a write failed; set by the store before it writes anything. */
  onFailure: (error: Error) => void = () => undefined;
  /** Of the group that is being filled. */
  readonly #changes = new ChangeRun();
  #filling: Group | null = null;
  #writing: Group | null = null;
  /** No entry's; go before what is being filled, in their order. */
  readonly #aside: Group[] = [];
  /** Between `open` and `handOver` the filling group may end in half an entry. */
  #entryOpen = false;
  /** Those who wait for the end of that. */
  #waiting: (() => void)[] = [];
  #writtenRevision: number;
  /** Of the last change that it took. */
  #takenRevision: number;
  #failure: Error | null = null;
  #timer: Timer | null = null;

  constructor(database: Database, options: { revision: number; unwrittenBytesMax: number }) {
    this.#database = database;
    this.#writtenRevision = options.revision;
    this.#takenRevision = options.revision;
    this.#unwrittenBytesMax = options.unwrittenBytesMax;
  }

  /** LevelDB has every change up to this revision. */
  get writtenRevision(): number {
    return this.#writtenRevision;
  }

  get unwrittenBytes(): number {
    return (this.#filling?.bytes ?? 0) + (this.#writing?.bytes ?? 0);
  }

  /** Nothing is written to LevelDB until `handOver`, so that it never gets a part of an entry. */
  open(): void {
    invariant(!this.#entryOpen, "entries are handed over before others are begun (S5)");
    this.#entryOpen = true;
  }

  get isOpen(): boolean {
    return this.#entryOpen;
  }

  /** Resolves when what is open is handed over, or the store has failed: what stands between entries waits for it (S5). */
  handedOver(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Takes the key of a record that says what is attached to the lease. It stays as it is. */
  attach(lease: number, key: Buffer): void {
    invariant(this.#entryOpen, "a record belongs to an entry that was begun (S5)");
    const { attached, batch } = this.#group();
    batch.put(key, MARK);
    const others = attached.get(lease);
    if (others === undefined) attached.set(lease, [key]);
    else others.push(key);
  }

  /** Such keys that LevelDB has not got yet. What they name may have been taken off since. */
  attachedTo(lease: number): Buffer[] {
    return [this.#writing, this.#filling].flatMap((group) => group?.attached.get(lease) ?? []);
  }

  delete(key: Buffer): void {
    invariant(this.#entryOpen, "a record is removed by an entry that was begun (S5)");
    this.#group().batch.del(key);
  }

  /** Takes the change that comes next, see `ChangeRun`. */
  change(place: ChangePlace, revision: number, sub: number, superseded: number): void {
    invariant(this.#entryOpen, "a change belongs to an entry that was begun (S5)");
    const group = this.#group();
    this.#changes.add(group.batch, place, revision, sub, superseded);
    group.lastRevision = revision;
    this.#takenRevision = revision;
    group.bytes += place.to - place.from;
  }

  /** A return may lead to where the changes are now: none of them shares a record with one that comes later (S3). */
  cut(): void {
    if (this.#filling !== null) this.#changes.end(this.#filling.batch);
  }

  /**
   * Ends what `open` began; it is written soon, or at once when `sync`. Returns null when the caller may go on at once, else a promise: of
   * the synced write when `sync`, of room when more than `unwrittenBytesMax` would be in memory only.
   */
  handOver(sync: boolean): Promise<void> | null {
    this.#endEntry();
    if (this.#failure !== null) throw this.#failure;
    const group = this.#filling;
    if (group === null) return null;
    group.sync ||= sync;
    const done = sync ? group.whenDone() : null;
    this.#schedule();
    if (sync) return done;
    return this.unwrittenBytes > this.#unwrittenBytesMax ? this.#room() : null;
  }

  /** Resolves when LevelDB has everything that was handed over before the call. */
  async drained(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    const last = (this.#filling ?? this.#aside.at(-1) ?? this.#writing)?.whenDone();
    if (this.#writing === null) this.#writeNext();
    await last;
  }

  /**
   * Hands over a batch that is no entry's and holds no change: it comes before every entry that is handed over later.
   * Resolves when LevelDB has it.
   */
  writeAside(batch: DatabaseBatch, sync: boolean): Promise<void> {
    const group = new Group(batch);
    group.sync = sync;
    return this.#putAside(group);
  }

  /**
   * The same of records that lie among old ones: they are in a table of their own when it resolves, unless LevelDB has an error that it keeps to itself (S2). In a table with the newest
   * changes they would make LevelDB merge all tables that lie between, which are most of its data.
   */
  writeApart(batch: DatabaseBatch): Promise<void> {
    const group = new Group(batch);
    group.isApart = true;
    return this.#putAside(group);
  }

  /**
   * Writes something with `sync: true` behind everything that was handed over, so that LevelDB's errors come out: the
   * entries that wait to be written, else the removal of a record that is not there.
   */
  async barrier(): Promise<void> {
    while (this.#entryOpen) await this.handedOver();
    const group = this.#group();
    if (group.lastRevision === null) group.batch.del(barrierKey(this.#takenRevision));
    await this.handOver(true);
  }

  /** Everybody who waits now or later gets `error`. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#stopTimer();
    this.#endEntry();
    for (const group of [this.#writing, ...this.#aside, this.#filling]) group?.settle?.(error);
  }

  /** Gives up what was not handed over. Call it when `drained` has resolved or the store has failed. */
  async close(): Promise<void> {
    this.#stopTimer();
    await this.#filling?.batch.close();
    for (const group of this.#aside) await group.batch.close();
    this.#filling = null;
    this.#aside.length = 0;
  }

  #endEntry(): void {
    this.#entryOpen = false;
    if (this.#waiting.length > 0) for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #putAside(group: Group): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    this.#aside.push(group);
    this.#schedule();
    return group.whenDone();
  }

  #group(): Group {
    this.#filling ??= new Group(this.#database.batch());
    return this.#filling;
  }

  /** Starts the next batch if somebody waits for it or it is large enough, else sees to it that it starts soon. */
  #schedule(): void {
    if (this.#writing !== null) return;
    if (this.#aside.length > 0) {
      this.#writeNext();
      return;
    }
    const group = this.#filling;
    if (group === null || this.#entryOpen) return;
    const due = group.done !== null || group.bytes >= Math.min(WRITE_BYTES_MIN, this.#unwrittenBytesMax);
    if (due) this.#writeNext();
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
    let group = this.#aside.shift() ?? null;
    if (group === null && !this.#entryOpen) {
      group = this.#filling;
      this.#filling = null;
      if (group !== null) this.#changes.end(group.batch);
    }
    if (group === null) return;
    this.#writing = group;
    this.#write(group).then(
      () => this.#written(group),
      (error: unknown) => this.onFailure(asError(error)),
    );
  }

  async #write({ batch, isApart, sync }: Group): Promise<void> {
    if (isApart) await this.#database.flushChanges();
    await batch.write({ sync });
    if (isApart) await this.#database.flushChanges();
  }

  #written(group: Group): void {
    this.#writtenRevision = group.lastRevision ?? this.#writtenRevision;
    this.#writing = null;
    group.settle?.(null);
    this.#schedule();
  }

  async #room(): Promise<void> {
    while (this.unwrittenBytes > this.#unwrittenBytesMax) {
      if (this.#writing === null) return;
      await this.#writing.whenDone();
    }
  }
}
