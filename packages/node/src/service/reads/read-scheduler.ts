import { performance, setImmediate } from "@raftkv/protocol/timers";
import { pauseAfterTurn } from "../../pace/pause.js";

/** Other clients count as present for so long after their last request. */
const OTHERS_MS = 100;

/** Reads that have begun are removed from their queue so many at a time. */
const BEGUN_MAX = 64;

/** The reads of one connection, in the order in which they came; those before `next` have begun. */
interface Queue {
  reads: (() => Promise<void>)[];
  next: number;
}

export interface ReadSchedulerOptions {
  /** So many reads may be under way at one time over the whole node. */
  readonly concurrency: number;
  /** So many reads of one connection may wait. */
  readonly waitingMax: number;
  /** After so many bytes of large answers in one turn, the next read begins in a later turn (C5). */
  readonly turnBytesMax: number;
  /** Counts all other requests to the node. While the count grows, a pause follows each turn. */
  readonly othersAsked: () => number;
  /** A read must answer its client whatever happens: one that throws is our own bug. */
  readonly onFailed: (error: unknown) => void;
}

/**
 * Runs ranges and other expensive reads, round-robin over the connections, so that one that asks for a thousand does not keep
 * the others waiting. It limits the reads under way, since each holds what it has read until it is answered (C7), and the
 * bytes answered in a turn.
 */
export class ReadScheduler<Owner extends object> {
  readonly #options: ReadSchedulerOptions;
  /** The connection that is served next stands first. */
  readonly #queues = new Map<Owner, Queue>();
  #running = 0;
  #turnBytes = 0;
  #isTurnCounted = false;
  #othersAsked = 0;
  #othersAtMs = -Infinity;

  constructor(options: ReadSchedulerOptions) {
    this.#options = options;
  }

  get waiting(): number {
    let waiting = 0;
    for (const { next, reads } of this.#queues.values()) waiting += reads.length - next;
    return waiting;
  }

  /** Returns false when too many reads of this owner wait already. */
  add(owner: Owner, read: () => Promise<void>): boolean {
    let queue = this.#queues.get(owner);
    if (queue === undefined) {
      queue = { reads: [], next: 0 };
      this.#queues.set(owner, queue);
    }
    if (queue.reads.length - queue.next >= this.#options.waitingMax) return false;
    queue.reads.push(read);
    this.#fill();
    return true;
  }

  /** Counts a large answer toward this turn, whichever read gave it. */
  answered(bytes: number): void {
    this.#turnBytes += bytes;
    if (this.#isTurnCounted) return;
    this.#isTurnCounted = true;
    const over = (): void => {
      this.#isTurnCounted = false;
      this.#turnBytes = 0;
      this.#fill();
    };
    if (this.#othersAreThere()) pauseAfterTurn(over);
    else setImmediate(over);
  }

  /** Drops the waiting reads of an owner that is gone. */
  remove(owner: Owner): void {
    this.#queues.delete(owner);
  }

  #fill(): void {
    const { concurrency, turnBytesMax } = this.#options;
    while (this.#running < concurrency && this.#turnBytes < turnBytesMax) {
      const read = this.#take();
      if (read === null) return;
      this.#running += 1;
      void this.#run(read);
    }
  }

  #othersAreThere(): boolean {
    const nowMs = performance.now();
    const asked = this.#options.othersAsked();
    if (asked !== this.#othersAsked) this.#othersAtMs = nowMs;
    this.#othersAsked = asked;
    return nowMs - this.#othersAtMs <= OTHERS_MS;
  }

  #take(): (() => Promise<void>) | null {
    for (const [owner, queue] of this.#queues) {
      const read = queue.reads[queue.next];
      queue.next += 1;
      // A client that always asks again before its last read is done never empties its queue, which would grow for ever (C7).
      if (queue.next >= BEGUN_MAX && 2 * queue.next >= queue.reads.length) {
        queue.reads.splice(0, queue.next);
        queue.next = 0;
      }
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
    this.#running -= 1;
    this.#fill();
  }
}
