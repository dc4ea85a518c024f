import { RaftKvError } from "@raftkv/protocol";
import type { KeyNaming, WatchEvent } from "./event-batch.js";
import type { Bytes } from "../base/bytes.js";
import { WatchFeed } from "./watch-feed.js";
import type { WatchQuery } from "./watch-feed.js";
import { EventIterator } from "./watch-iterator.js";
import type { ItemConsumer } from "./watch-iterator.js";
import type { OutageListener } from "./watch-outage.js";
import type { WatchSet } from "./watch-set.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../base/when-aborted.js";

/** The options of `client.watch`. */
export interface WatchOptions {
  /** The first revision to report. If omitted or 0, the watch reports only future changes. */
  readonly fromRevision?: number | undefined;
  /** Includes the key's previous entry in each event. */
  readonly previous?: boolean | undefined;
  /** Omits put events. */
  readonly noPut?: boolean | undefined;
  /** Omits delete events. */
  readonly noDelete?: boolean | undefined;
  /** Omits the keys in which streams store their records. */
  readonly skipStreams?: boolean | undefined;
  /** Ends the watch. The loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** The size of unconsumed events at which the watch pauses until the loop catches up. Defaults to 16 MiB. */
  readonly maxQueuedBytes?: number | undefined;
  /**
   * Called once an outage, a quota or a refused password has stopped the watch for the client's `timeoutMs`. The reason
   * lists the state of each endpoint. The watch keeps reconnecting and misses no events.
   */
  readonly onDisconnected?: ((reason: RaftKvError) => void) | undefined;
  /** Called when the watch has reconnected after `onDisconnected`. */
  readonly onConnected?: (() => void) | undefined;
}

/** Why a watch ended. "closed" means that the program called `close` or left the loop. */
export type WatchEndReason = "closed" | "clientClosed" | "aborted" | "failed";

// Upholds F6.
/**
 * The changes to a range of keys, in order and without gaps or duplicates, even across reconnects and leader changes.
 * Iterate it once, either directly or with `transactions()`. Leaving the loop closes the watch.
 *
 * When the client is closed, the loop receives the buffered events and ends without an error (see `endReason`). The
 * loop throws COMPACTED, with `floor`, if events were compacted before it could receive them. Compaction does not break
 * an idle watch.
 */
export class Watch<K extends Bytes = Bytes> implements AsyncIterable<WatchEvent<K>> {
  /** Resolves with the store revision at which the watch started. Rejects if the watch ends before it starts. */
  readonly started: Promise<number>;
  /** Buffers this watch's events. `gave` tells it that the program has received the whole of a revision. */
  readonly #feed: WatchFeed;
  /** Keeps all of the client's watches registered. `consumed` resumes one that paused for a full buffer. */
  readonly #set: WatchSet;
  readonly #forgetSignal: () => void;
  #endReason: WatchEndReason | null = null;

  /** @internal Use `client.watch`. */
  constructor(
    set: WatchSet,
    query: WatchQuery,
    options: {
      readonly naming: KeyNaming;
      readonly fromRevision: number;
      readonly queuedBytesMax: number;
      readonly signal: AbortSignal | null;
      readonly outages: OutageListener;
      readonly isInner?: boolean;
    },
  ) {
    const { isInner = false, outages, signal } = options;
    this.#set = set;
    this.#feed = new WatchFeed(query, options);
    const onAbort = (): void => this.#set.end(this.#feed, signal?.reason);
    this.#forgetSignal = signal === null ? () => {} : whenAborted(signal, onAbort);
    this.started = new Promise((resolve, reject) => {
      set.add(this.#feed, {
        outages,
        isInner,
        registered: resolve,
        ended: (error) => {
          this.#forgetSignal();
          if (set.isClosed) this.#endReason = "clientClosed";
          else if (signal?.aborted === true) this.#endReason = "aborted";
          else this.#endReason = error === null ? "closed" : "failed";
          reject(error ?? (set.isClosed ? closedError() : new RaftKvError("CLOSED", "the watch was closed")));
        },
      });
    });
    // Avoid an unhandled rejection. A program that never awaits `started` gets the error from its loop instead.
    this.started.catch(() => {});
    if (signal?.aborted === true) onAbort();
  }

  /**
   * The first revision that was not fully delivered, or 0 if the watch has not started. It stays valid after the loop
   * ends. Pass it as `fromRevision` to resume without missing events. A partly received transaction is then delivered
   * again in full.
   */
  get nextRevision(): number {
    return this.#feed.firstUndelivered;
  }

  /** Why the watch ended, or null while it runs. Use it to find out whether a loop ended because the client closed. */
  get endReason(): WatchEndReason | null {
    return this.#endReason;
  }

  /** Yields the events one by one. */
  [Symbol.asyncIterator](): AsyncIterableIterator<WatchEvent<K>, void, undefined> {
    return new EventIterator({
      take: (consumer) => this.#take(consumer),
      gave: () => this.#feed.gave(),
      close: () => this.close(),
    });
  }

  /** Yields the events of each revision as one array. */
  async *transactions(): AsyncGenerator<readonly WatchEvent<K>[], void, undefined> {
    try {
      for (;;) {
        const events = await new Promise<readonly WatchEvent<K>[] | null>((resolve, reject) => {
          this.#take({ took: resolve, failed: reject });
        });
        if (events === null) return;
        this.#feed.gave();
        yield events;
      }
    } finally {
      this.close();
    }
  }

  /** Closes the watch and ends any loop over it. */
  close(): void {
    this.#feed.discard();
    this.#set.end(this.#feed, null);
  }

  /** Closes the watch at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  #take(consumer: ItemConsumer<WatchEvent<K>>): void {
    this.#feed.take(consumer);
    this.#set.consumed(this.#feed);
  }
}
