import { RaftKvError } from "@raftkv/protocol";
import type { KeyNaming, WatchEvent } from "./event-batch.js";
import type { Bytes } from "../bytes.js";
import { WatchFeed } from "./watch-feed.js";
import type { WatchQuery } from "./watch-feed.js";
import { EventIterator } from "./watch-iterator.js";
import type { ItemConsumer } from "./watch-iterator.js";
import type { OutageListener } from "./watch-outage.js";
import type { WatchSet } from "./watch-set.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../requests/when-aborted.js";

export interface WatchOptions {
  /** The first revision whose events are wanted; without it, or with 0, what comes from now on. */
  readonly fromRevision?: number;
  /** Each event also carries the version that was there before. */
  readonly previous?: boolean;
  /** These two leave out puts or deletes. */
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  readonly signal?: AbortSignal;
  /** Bytes of events that may wait to be consumed, before the node is asked to hold on. 16 MiB. */
  readonly maxQueuedBytes?: number;
  /**
   * Called when for `timeoutMs` of `connect` no node that hears of changes has served the watch, with what each endpoint said. It goes on
   * looking for one, and misses nothing.
   */
  readonly onDisconnected?: (reason: RaftKvError) => void;
  /** Called after that, when a node serves it again. */
  readonly onConnected?: () => void;
}

/** The program closed the watch or left its loop, closed the client, or aborted the signal; or the watch met an error. */
export type WatchEndReason = "closed" | "clientClosed" | "aborted" | "failed";

/**
 * The changes in a range of keys, in their order, none missing and none twice (F6), over reconnects and changes of the
 * leader. To be iterated once, over its events or over its transactions; leaving the loop ends it.
 *
 * When the client is closed, the loop gets the events that have arrived and then ends without an error: see `endReason`. It throws
 * COMPACTED, with the floor, if its consumer was so slow or away so long that events it has not seen were compacted.
 */
export class Watch<K extends Bytes = Bytes> implements AsyncIterable<WatchEvent<K>> {
  /** Resolves with the store's revision as the watch began; rejects with what it ended with before. */
  readonly started: Promise<number>;
  readonly #feed: WatchFeed;
  readonly #set: WatchSet;
  readonly #forgetSignal: () => void;
  #endReason: WatchEndReason | null = null;

  /** Use `client.watch`. */
  constructor(
    set: WatchSet,
    query: WatchQuery,
    options: {
      readonly naming: KeyNaming;
      readonly fromRevision: number;
      readonly queuedBytesMax: number;
      readonly signal: AbortSignal | null;
      readonly outages: OutageListener;
    },
  ) {
    const { outages, signal } = options;
    this.#set = set;
    this.#feed = new WatchFeed(query, options);
    const onAbort = (): void => this.#set.end(this.#feed, signal?.reason);
    this.#forgetSignal = signal === null ? () => {} : whenAborted(signal, onAbort);
    this.started = new Promise((resolve, reject) => {
      set.add(this.#feed, {
        outages,
        placed: resolve,
        ended: (error) => {
          this.#forgetSignal();
          if (set.isClosed) this.#endReason = "clientClosed";
          else if (signal?.aborted === true) this.#endReason = "aborted";
          else this.#endReason = error === null ? "closed" : "failed";
          reject(error ?? (set.isClosed ? closedError() : new RaftKvError("CLOSED", "the watch was closed")));
        },
      });
    });
    // A program that only iterates gets the error from its loop.
    this.started.catch(() => {});
    if (signal?.aborted === true) onAbort();
  }

  /**
   * The first revision that its consumer was not given whole, also when the loop is over: as `fromRevision` of another watch it misses nothing.
   * 0: it has not begun.
   */
  get nextRevision(): number {
    return this.#feed.firstNotGiven;
  }

  /** Why the watch has ended; null while it goes on. Code behind a loop asks this, since a loop ends quietly at a shutdown too. */
  get endReason(): WatchEndReason | null {
    return this.#endReason;
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<WatchEvent<K>, void, undefined> {
    return new EventIterator({
      take: (consumer) => this.#take(consumer),
      gave: () => this.#feed.gave(),
      close: () => this.close(),
    });
  }

  /** Gives the events of each revision in one piece. */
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

  /** Ends it; a loop over it ends as well. */
  close(): void {
    this.#feed.discard();
    this.#set.end(this.#feed, null);
  }

  #take(consumer: ItemConsumer<WatchEvent<K>>): void {
    this.#feed.take(consumer);
    this.#set.consumed(this.#feed);
  }
}
