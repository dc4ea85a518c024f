import type { Limits } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { RequestRefusal } from "../../group/writes/log-proposal.js";
import type { Requester } from "../requester.js";
import { ReadScheduler } from "../scheduling/read-scheduler.js";
import { readRefusal, readableData } from "../serving.js";
import type { ServingData, ServingGroup } from "../serving.js";
import { expiryOf } from "../time-left.js";

/** Ranges that are read at one time over the whole node. */
const CONCURRENCY = 8;
/** After an answer of so many bytes, the gets of that client are deferred too, for so long. */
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
  readonly #scheduler: ReadScheduler<Requester>;
  #others = 0;

  constructor(options: DeferredReadsOptions) {
    this.#options = options;
    this.#scheduler = new ReadScheduler({
      concurrency: CONCURRENCY,
      waitingMax: options.limits.frameRequests,
      turnBytesMax: TURN_BYTES,
      othersAsked: () => this.#others + (options.serving()?.group.commandsCommitted ?? 0),
      onFailed: options.onFailed,
    });
  }

  get waiting(): number {
    return this.#scheduler.waiting;
  }

  /** A read of a single key, or the like, has come. */
  otherCame(): void {
    this.#others += 1;
  }

  /** Runs `read` in its turn, if the requester still waits for it then. */
  add(
    { deadlineMs, requestId }: { readonly requestId: number; readonly deadlineMs: number },
    requester: Requester,
    read: (data: ServingData, isWanted: () => boolean) => Promise<void>,
  ): void {
    const { serving, whyNot } = this.#options;
    const expiresAtMs = expiryOf(deadlineMs, this.#options);
    const isWanted = (): boolean => !requester.closed && performance.now() <= expiresAtMs;
    const added = this.#scheduler.add(requester, async () => {
      if (requester.closed) return;
      const data = readableData(serving());
      if (data === null) requester.refused(requestId, readRefusal(serving(), whyNot));
      else if (requester.isBehind) requester.refused(requestId, TOO_MUCH_UNREAD);
      else if (!isWanted()) requester.refused(requestId, TOO_LATE);
      else await read(data, isWanted);
    });
    if (!added) requester.refused(requestId, TOO_MANY_WAIT);
  }

  /** Notes the size of an answer: after a large one, the next reads of that client are deferred. */
  answered(requester: Requester, bytes: number): void {
    if (bytes < LARGE_BYTES) {
      requester.largeAnswerAtMs ??= -Infinity;
      return;
    }
    requester.largeAnswerAtMs = performance.now();
    this.#scheduler.answered(bytes);
  }

  disconnected(requester: Requester): void {
    this.#scheduler.remove(requester);
  }
}

/** Tells whether the client had a large answer lately, or no answer yet. The clock is read only after a large answer. */
export function readsMuch({ largeAnswerAtMs }: Requester): boolean {
  if (largeAnswerAtMs === null) return true;
  return largeAnswerAtMs > 0 && performance.now() - largeAnswerAtMs < LARGE_MS;
}
