import { MARK } from "../record/record-keys.js";
import type { DatabaseBatch } from "./database.js";

/** A change of the lease index. `lease` is 0 for a removal. */
export type Mark = readonly [key: Buffer, lease: number];

/** The changes of whole log entries, which are written to LevelDB as one batch (S5). */
export class PendingBatch {
  readonly batch: DatabaseBatch;
  /** The lease index keys added by this batch, by lease. */
  readonly attached = new Map<number, Buffer[]>();
  /** The marks that are not in `batch` yet, because they may be deferred. It is null once that is ruled out. */
  marks: Mark[] | null = [];
  bytes = 0;
  /** The revision of the batch's last change, or null if it has none. */
  lastRevision: number | null = null;
  sync = false;
  /** True if the batch must end up in its own LevelDB table. See `WriteQueue.writeIsolated`. */
  isIsolated = false;
  #done: Promise<void> | null = null;
  /** Settles the promise of `whenDone`, if a caller has asked for one. */
  settle: ((error: Error | null) => void) | null = null;

  constructor(batch: DatabaseBatch) {
    this.batch = batch;
  }

  note([key, lease]: Mark): void {
    if (lease === 0) return;
    const leaseKeys = this.attached.get(lease);
    if (leaseKeys === undefined) this.attached.set(lease, [key]);
    else leaseKeys.push(key);
  }

  add([key, lease]: Mark): void {
    if (lease === 0) this.batch.del(key);
    else this.batch.put(key, MARK);
  }

  addMarks(): void {
    for (const mark of this.marks ?? []) this.add(mark);
    this.marks = null;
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
