import type { Limits } from "@raftkv/protocol";
import type { RequestRefusal } from "../../group/writes/log-proposal.js";
import type { Asker } from "../asker.js";
import { ReadQueue } from "./read-queue.js";
import { readRefusal, readableData } from "../serving.js";
import type { ServingData, ServingGroup } from "../serving.js";
import { expiryOf } from "../time-left.js";

/** Ranges that are read at one time over the whole node. */
const CONCURRENCY = 8;
/** Who was given so much in one answer waits for its turn with what it reads next, for so long. */
const LARGE_BYTES = 64 * 1024;
const LARGE_MS = 1_000;
/** Large answers of one turn, all together: about half a millisecond of work. */
const TURN_BYTES = 512 * 1024;

export const TOO_MUCH_UNREAD: RequestRefusal = {
  code: "OVERLOADED",
  message: "too many bytes of replies wait to be read by this client",
  retryAfterMs: 20,
};
const TOO_MANY_WAIT: RequestRefusal = {
  code: "OVERLOADED",
  message: "too many reads of this client wait",
  retryAfterMs: 100,
};
export const TOO_LATE: RequestRefusal = {
  code: "TIMEOUT",
  message: "its deadline passed before it was read",
};

export interface DeferredReadsOptions {
  readonly limits: Limits;
  readonly requestTimeoutMs: number;
  readonly serving: () => ServingGroup | null;
  /** Why nothing serves now. */
  readonly whyNot: () => string;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Reads that wait for their turn, since their answers may be large or take long: so nobody's small ones wait behind them (C5), and they
 * hold no more memory than there is (C7). What is read, and whether it may be told, is not looked at here.
 */
export class DeferredReads {
  readonly #options: DeferredReadsOptions;
  readonly #queue: ReadQueue<Asker>;
  #others = 0;

  constructor(options: DeferredReadsOptions) {
    this.#options = options;
    this.#queue = new ReadQueue({
      concurrency: CONCURRENCY,
      waitingMax: options.limits.frameRequests,
      turnBytesMax: TURN_BYTES,
      othersAsked: () => this.#others + (options.serving()?.group.commandsCommitted ?? 0),
      onFailed: options.onFailed,
    });
  }

  get waiting(): number {
    return this.#queue.waiting;
  }

  /** A read of a single key, or the like, has come. */
  otherCame(): void {
    this.#others += 1;
  }

  /** In its turn, if somebody still waits for it then. */
  add(
    { deadlineMs, requestId }: { readonly requestId: number; readonly deadlineMs: number },
    asker: Asker,
    read: (data: ServingData, isWanted: () => boolean) => Promise<void>,
  ): void {
    const { serving, whyNot } = this.#options;
    const expiresAtMs = expiryOf(deadlineMs, this.#options);
    const isWanted = (): boolean => !asker.closed && performance.now() <= expiresAtMs;
    const added = this.#queue.add(asker, async () => {
      if (asker.closed) return;
      const data = readableData(serving());
      if (data === null) asker.refused(requestId, readRefusal(serving(), whyNot));
      else if (asker.isBehind) asker.refused(requestId, TOO_MUCH_UNREAD);
      else if (!isWanted()) asker.refused(requestId, TOO_LATE);
      else await read(data, isWanted);
    });
    if (!added) asker.refused(requestId, TOO_MANY_WAIT);
  }

  /** Keys and values were given: who got many waits for its turn with the next. */
  answered(asker: Asker, bytes: number): void {
    if (bytes < LARGE_BYTES) {
      asker.largeAnswerAtMs ??= -Infinity;
      return;
    }
    asker.largeAnswerAtMs = performance.now();
    this.#queue.answered(bytes);
  }

  disconnected(asker: Asker): void {
    this.#queue.remove(asker);
  }
}

/** Or may: nothing is known of it yet. The clock is asked for those alone who have had a large answer. */
export function readsMuch({ largeAnswerAtMs }: Asker): boolean {
  if (largeAnswerAtMs === null) return true;
  return largeAnswerAtMs > 0 && performance.now() - largeAnswerAtMs < LARGE_MS;
}
