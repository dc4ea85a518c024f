import { performance, setImmediate } from "@raftkv/protocol/timers";
import { pauseAfterTurn } from "../../pace/pause.js";

/** Other clients count as active for this long after their last request. */
const OTHERS_MS = 100;

/** A queue's array is trimmed once it holds this many started reads, if they are at least half of it. */
const STARTED_READS_MAX = 64;

/** One connection's reads in arrival order. The reads before `next` have started. */
interface Queue {
  reads: (() => Promise<void>)[];
  next: number;
}

export interface ReadSchedulerOptions {
  readonly concurrency: number;
  readonly waitingMax: number;
  /** Once a turn's large replies reach this size, further reads wait for a later turn (C5). */
  readonly turnBytesMax: number;
  /**
   * Returns the number of writes and small reads so far. If the number has grown, other clients are active, and the
   * scheduler leaves time for them by pausing after each event-loop turn that sent a large reply.
   */
  readonly otherRequests: () => number;
  /** Called if a read throws. That is a bug, because a read must report its errors to its client. */
  readonly onFailed: (error: unknown) => void;
}

/**
 * Runs expensive reads round-robin across connections, so that one client cannot starve the others. It limits the bytes
 * sent per event-loop turn. It also limits concurrency, because each running read holds its result in memory (C7).
 */
export class ReadScheduler<Owner extends object> {
  readonly #options: ReadSchedulerOptions;
  /** The queues in round-robin order. The first is served next. */
  readonly #queues = new Map<Owner, Queue>();
  #runningCount = 0;
  #turnBytes = 0;
  #isResetScheduled = false;
  #lastOtherRequestCount = 0;
  #othersActiveAtMs = -Infinity;

  constructor(options: ReadSchedulerOptions) {
    this.#options = options;
  }

  get waiting(): number {
    let waiting = 0;
    for (const { next, reads } of this.#queues.values()) waiting += reads.length - next;
    return waiting;
  }

  /** Queues a read. Returns false if its owner already has `waitingMax` reads waiting. */
  add(owner: Owner, read: () => Promise<void>): boolean {
    let queue = this.#queues.get(owner);
    if (queue === undefined) {
      queue = { reads: [], next: 0 };
      this.#queues.set(owner, queue);
    }
    if (queue.reads.length - queue.next >= this.#options.waitingMax) return false;
    queue.reads.push(read);
    this.#startReads();
    return true;
  }

  /** Counts a large reply toward this turn's limit, even if its read was not queued. */
  answered(bytes: number): void {
    this.#turnBytes += bytes;
    if (this.#isResetScheduled) return;
    this.#isResetScheduled = true;
    const resetTurnBytes = (): void => {
      this.#isResetScheduled = false;
      this.#turnBytes = 0;
      this.#startReads();
    };
    if (this.#hasOtherClients()) pauseAfterTurn(resetTurnBytes);
    else setImmediate(resetTurnBytes);
  }

  remove(owner: Owner): void {
    this.#queues.delete(owner);
  }

  #startReads(): void {
    const { concurrency, turnBytesMax } = this.#options;
    while (this.#runningCount < concurrency && this.#turnBytes < turnBytesMax) {
      const read = this.#take();
      if (read === null) return;
      this.#runningCount += 1;
      void this.#run(read);
    }
  }

  #hasOtherClients(): boolean {
    const nowMs = performance.now();
    const requestCount = this.#options.otherRequests();
    if (requestCount !== this.#lastOtherRequestCount) this.#othersActiveAtMs = nowMs;
    this.#lastOtherRequestCount = requestCount;
    return nowMs - this.#othersActiveAtMs <= OTHERS_MS;
  }

  #take(): (() => Promise<void>) | null {
    for (const [owner, queue] of this.#queues) {
      const read = queue.reads[queue.next];
      queue.next += 1;
      // A client that always has a read pending never empties its queue, so the array must be trimmed (C7).
      if (queue.next >= STARTED_READS_MAX && 2 * queue.next >= queue.reads.length) {
        queue.reads.splice(0, queue.next);
        queue.next = 0;
      }
      // Deleting and setting the key moves the owner to the end of the round.
      this.#queues.delete(owner);
      if (queue.next < queue.reads.length) this.#queues.set(owner, queue);
      if (read !== undefined) return read;
    }
    return null;
  }

  async #run(read: () => Promise<void>): Promise<void> {
    try {
      await read();
    } catch (error) {
      this.#options.onFailed(error);
    }
    this.#runningCount -= 1;
    this.#startReads();
  }
}
