import { RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../base/when-aborted.js";
import { EventIterator } from "../watch/watch-iterator.js";
import { ChunkSource } from "./chunk-source.js";
import { backwardPages } from "./read-backwards.js";
import { ForwardReader } from "./read-forwards.js";
import type { ReadPlan } from "./read-plan.js";
import type { StreamRecord } from "../model/records.js";
import type { StreamContext } from "./stream-context.js";

// Upholds C11.
/**
 * The records of one stream, in order and without gaps or duplicates. Iterate them once, either directly or with
 * `batches()`. Leaving the loop stops the read. With `follow`, closing the client ends the loop without an error.
 *
 * The loop throws STREAM_NOT_FOUND if the stream is missing or deleted, and STREAM_TRIMMED if trimming overtakes it.
 */
export class StreamReading implements AsyncIterable<StreamRecord> {
  readonly #source: ChunkSource;
  /** Aborted by `close`, by the caller's signal, or when the client closes. Only `close` also sets `#isClosed`. */
  readonly #ending = new AbortController();
  #isBegun = false;
  #isClosed = false;

  /** @internal Use `stream.read`. */
  constructor(context: StreamContext, name: Uint8Array, plan: ReadPlan) {
    this.#source = new ChunkSource(context, name, plan, this.#ending.signal);
  }

  /** Yields the records one by one. */
  [Symbol.asyncIterator](): AsyncIterableIterator<StreamRecord, void, undefined> {
    const batches = this.batches();
    return new EventIterator<StreamRecord>({
      take: (consumer) => {
        batches.next().then(
          ({ value }) => consumer.took(value ?? null),
          (error: unknown) => consumer.failed(error),
        );
      },
      gave: () => {},
      close: () => {
        this.close();
        void batches.return();
      },
    });
  }

  /** Yields the records that arrived together as one non-empty array. */
  async *batches(): AsyncGenerator<readonly StreamRecord[], void, undefined> {
    if (this.#isBegun) throw invalid("the result of read() can be iterated only once: call read() again");
    this.#isBegun = true;
    const source = this.#source;
    const { context, plan, signal: ending } = source;
    plan.signal?.throwIfAborted();
    // Throw if the client is already closed. Ending quietly would make a program that restarts its loop spin forever.
    if (context.closed.aborted) throw closedError();
    const unsubscribers = [whenAborted(context.closed, () => this.#ending.abort(closedError()))];
    if (plan.signal !== null)
      unsubscribers.push(whenAborted(plan.signal, () => this.#ending.abort(plan.signal?.reason)));
    const bounds = new Bounds(plan);
    try {
      for await (const page of plan.isBackwards ? backwardPages(source) : new ForwardReader(source).pages()) {
        ending.throwIfAborted();
        const records = bounds.clip(page);
        if (records.length > 0) yield records;
        if (bounds.isReached) return;
      }
    } catch (error) {
      plan.signal?.throwIfAborted();
      const endsWithoutError = this.#isClosed || (plan.follow && context.closed.aborted);
      if (!endsWithoutError) throw ending.aborted ? ending.reason : error;
    } finally {
      for (const forget of unsubscribers) forget();
      this.close();
    }
  }

  /** Stops reading. A running loop ends after the records that it has already received. */
  close(): void {
    this.#isClosed = true;
    this.#ending.abort(ENDED);
  }
}

const ENDED = new RaftKvError("CLOSED", "the reading was closed");

/** Applies a read's `limit`, `maxBytes` and end time to its pages. */
class Bounds {
  readonly #plan: ReadPlan;
  readonly #hasBounds: boolean;
  #records = 0;
  #bytes = 0;
  isReached = false;

  constructor(plan: ReadPlan) {
    this.#plan = plan;
    this.#hasBounds = [plan.limit, plan.maxBytes, plan.endMs].some(Number.isFinite);
  }

  clip(page: readonly StreamRecord[]): readonly StreamRecord[] {
    if (!this.#hasBounds) return page;
    const { endMs, isBackwards, limit, maxBytes } = this.#plan;
    let count = 0;
    for (const { body, timestampMs } of page) {
      const isPastEndTime = isBackwards ? timestampMs <= endMs : timestampMs >= endMs;
      // The first record is returned even if it exceeds `maxBytes`.
      const exceedsBytes = this.#records > 0 && this.#bytes + body.length > maxBytes;
      if (isPastEndTime || exceedsBytes || this.#records === limit) break;
      this.#records += 1;
      this.#bytes += body.length;
      count += 1;
    }
    this.isReached = count < page.length || this.#records === limit || this.#bytes >= maxBytes;
    return count === page.length ? page : page.slice(0, count);
  }
}
