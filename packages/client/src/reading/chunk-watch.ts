import { chunkRange } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import { whenAborted } from "../base/when-aborted.js";
import type { Transaction, WatchEvent } from "../watch/event-batch.js";
import { WatchFeed } from "../watch/watch-feed.js";
import type { ItemConsumer } from "../watch/watch-iterator.js";
import { closedError } from "../requests/outcome.js";
import type { ChunkSource } from "./chunk-source.js";

/**
 * Watches a stream's chunks, the keys that hold its records. It returns all queued events at once, so that many records
 * cost one promise. Each `feed.take(this)` asks for one call of `took` or `failed`, which may come at once or later.
 */
export class ChunkWatch implements ItemConsumer<WatchEvent> {
  readonly #source: ChunkSource;
  readonly #feed: WatchFeed;
  readonly #forgetSignal: () => void;
  /** The transaction that the feed has passed to `took`, until `next` returns it. Later ones wait in the feed. */
  #firstUnread: Transaction | null = null;
  /** The reason why the watch has ended, or null while it runs. */
  #ending: { readonly error: unknown } | null = null;
  #wake: (() => void) | null = null;

  constructor(source: ChunkSource, fromRevision: number) {
    const { context, name, plan, signal } = source;
    const { namespace, watches } = context;
    const range = namespace === null ? chunkRange(name) : namespace.range(chunkRange(name));
    const naming = { asText: false, prefixBytes: namespace?.prefix.length ?? 0 };
    signal.throwIfAborted();
    this.#source = source;
    this.#feed = new WatchFeed(
      { range, wantPrevious: false, noPut: false, noDelete: false },
      { naming, fromRevision, queuedBytesMax: plan.queuedBytesMax },
    );
    this.#forgetSignal = whenAborted(signal, () => watches.end(this.#feed, signal.reason));
    watches.add(this.#feed, { outages: plan.outages, isInner: true, registered: () => {}, ended: () => {} });
    this.#feed.take(this);
  }

  /** Waits for events, or resolves with an empty array after `idleMs`. Throws COMPACTED, CLOSED or the abort reason. */
  async next(idleMs: number | null): Promise<readonly Transaction[]> {
    if (this.#firstUnread === null && this.#ending === null) await this.#waitForFeed(idleMs);
    const first = this.#firstUnread;
    if (first === null && this.#ending !== null) throw this.#ending.error;
    if (first === null) return [];
    const all = [first, ...this.#feed.takeWaiting()];
    this.#firstUnread = null;
    this.#feed.take(this);
    this.#source.context.watches.consumed(this.#feed);
    return all;
  }

  close(): void {
    this.#forgetSignal();
    this.#source.context.watches.end(this.#feed, null);
  }

  took(events: Transaction | null): void {
    if (events === null) this.#ending = { error: closedError() };
    else this.#firstUnread = events;
    this.#wake?.();
  }

  failed(error: unknown): void {
    this.#ending = { error };
    this.#wake?.();
  }

  #waitForFeed(idleMs: number | null): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        if (timer !== null) clearTimeout(timer);
        this.#wake = null;
        resolve();
      };
      const timer = idleMs === null ? null : setTimeout(wake, idleMs);
      this.#wake = wake;
    });
  }
}
