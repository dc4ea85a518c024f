/** An operation that counts against the budget. Only the budget sets `permitted`. */
export interface Permitted {
  readonly bytes: number;
  /** The deadline in monotonic milliseconds, after which `expire` removes the operation from the queue. */
  readonly expiresAtMs: number;
  permitted: boolean;
}

export interface ByteBudgetOptions<T> {
  /** The most bytes in flight. It should be at least the size of the largest operation (C2). */
  readonly limitBytes: number;
  /** The most bytes in the queue. An operation that does not fit is rejected immediately (C7). */
  readonly waitingBytesMax: number;
  /** Called when a queued operation gets its permit. */
  readonly onGranted: (holder: T) => void;
}

/** The memory charged for a queued operation in addition to its own bytes. */
const WAITING_OVERHEAD_BYTES = 256;

/**
 * Limits the CPU cost of scanning the queue for expired waiters. The time between scans is the number of waiters
 * divided by this rate. For example, a queue of 10,240 waiters is scanned at most every 10 ms.
 */
const SCANNED_PER_MS = 1024;

/** The queue array is compacted when it has more than this many unused slots at the front. */
const HEAD_MAX = 1024;

/**
 * Limits the bytes in flight across the node, and grants permits in FIFO order (C2). A permit is held from `take` until
 * `give`. For speed, a grant allocates nothing, and a waiter needs no promise or closure.
 */
export class ByteBudget<T extends Permitted> {
  readonly limitBytes: number;
  readonly #waitingBytesMax: number;
  readonly #onGranted: (holder: T) => void;
  #inflightBytes = 0;
  /** The waiters are the elements from `#head` on, in order of arrival. */
  #queue: T[] = [];
  #head = 0;
  #waitingBytes = 0;
  /** A lower bound on the waiters' deadlines. */
  #nextExpiryMs = Infinity;
  /** The earliest time for the next full scan of the queue. */
  #nextScanMs = 0;
  #granting = false;

  constructor(options: ByteBudgetOptions<T>) {
    this.limitBytes = options.limitBytes;
    this.#waitingBytesMax = options.waitingBytesMax;
    this.#onGranted = options.onGranted;
  }

  get inflightBytes(): number {
    return this.#inflightBytes;
  }

  get waiting(): number {
    return this.#queue.length - this.#head;
  }

  /**
   * Requests a permit.
   * - `granted`: the holder has the permit and must call `give`.
   * - `waiting`: `onGranted` will be called, unless `expire` or `remove` dequeues the holder first.
   * - `full`: the queue is full, and nothing has changed.
   */
  take(holder: T): "granted" | "waiting" | "full" {
    // Even an operation that fits must queue behind earlier ones, or a large operation could starve.
    if (this.waiting === 0 && this.#fits(holder)) {
      this.#grant(holder);
      return "granted";
    }
    const bytes = holder.bytes + WAITING_OVERHEAD_BYTES;
    if (this.#waitingBytes + bytes > this.#waitingBytesMax) return "full";
    this.#waitingBytes += bytes;
    this.#queue.push(holder);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, holder.expiresAtMs);
    return "waiting";
  }

  /** Releases the holder's permit, if it has one. Calling this twice is safe. */
  give(holder: T): void {
    if (!holder.permitted) return;
    holder.permitted = false;
    this.#inflightBytes -= holder.bytes;
    this.#grantWaiting();
  }

  /**
   * Removes and returns expired waiters in order of arrival. Every call checks the front of the queue, so that an
   * expired waiter is not granted next. The whole queue is scanned only at intervals that grow with its length (C5).
   */
  expire(nowMs: number): T[] {
    if (nowMs < this.#nextExpiryMs) return [];
    if (nowMs < this.#nextScanMs) return this.#expireInFront(nowMs);
    this.#nextScanMs = nowMs + this.waiting / SCANNED_PER_MS;
    return this.remove((holder) => holder.expiresAtMs <= nowMs);
  }

  remove(matches: (holder: T) => boolean): T[] {
    if (this.waiting === 0) return [];
    const removed: T[] = [];
    const kept: T[] = [];
    this.#waitingBytes = 0;
    this.#nextExpiryMs = Infinity;
    for (let at = this.#head; at < this.#queue.length; at += 1) {
      const holder = this.#queue[at] as T;
      if (matches(holder)) {
        removed.push(holder);
        continue;
      }
      kept.push(holder);
      this.#waitingBytes += holder.bytes + WAITING_OVERHEAD_BYTES;
      this.#nextExpiryMs = Math.min(this.#nextExpiryMs, holder.expiresAtMs);
    }
    this.#queue = kept;
    this.#head = 0;
    // A large operation that was blocking the queue may have been removed.
    this.#grantWaiting();
    return removed;
  }

  /** When nothing is in flight any operation fits, even one that exceeds the limit. */
  #fits(holder: T): boolean {
    return this.#inflightBytes === 0 || this.#inflightBytes + holder.bytes <= this.limitBytes;
  }

  #grant(holder: T): void {
    this.#inflightBytes += holder.bytes;
    holder.permitted = true;
  }

  /** `onGranted` may call `give`, which re-enters this method. The outer call's loop then does the work. */
  #grantWaiting(): void {
    if (this.#granting) return;
    this.#granting = true;
    try {
      for (;;) {
        const next = this.#queue[this.#head];
        if (next === undefined || !this.#fits(next)) return;
        this.#dequeue(next);
        this.#grant(next);
        this.#onGranted(next);
      }
    } finally {
      this.#granting = false;
    }
  }

  #expireInFront(nowMs: number): T[] {
    const expired: T[] = [];
    for (let next = this.#queue[this.#head]; next !== undefined; next = this.#queue[this.#head]) {
      if (next.expiresAtMs > nowMs) break;
      this.#dequeue(next);
      expired.push(next);
    }
    if (expired.length > 0) this.#grantWaiting();
    return expired;
  }

  #dequeue(first: T): void {
    this.#head += 1;
    if (this.#head === this.#queue.length || this.#head > HEAD_MAX) this.#compact();
    this.#waitingBytes -= first.bytes + WAITING_OVERHEAD_BYTES;
  }

  #compact(): void {
    this.#queue = this.#head === this.#queue.length ? [] : this.#queue.slice(this.#head);
    this.#head = 0;
  }
}
