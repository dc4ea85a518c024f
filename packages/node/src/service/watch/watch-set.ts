import { simulator } from "@raftkv/base";
import { queueMicrotask } from "@raftkv/base/timers";
import type { Login } from "../../auth/login.js";
import type { AnsweredWrites } from "../forward/answered-writes.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { STOPPING } from "../../base/refusals.js";
import type { KeptAccount } from "../../scheduling/kept-bytes.js";
import { eventBytes } from "./change-events.js";
import type { EventForm, EventSink, Watcher } from "./watcher.js";
import type { Watches } from "./watches.js";
import type { WatchEvent, WatchSink, WatchSpec, WatchGroup } from "../service.js";

export interface WatchSetOptions {
  readonly watches: Watches;
  readonly login: Login;
  readonly kept: KeptAccount;
  readonly onDenied: (denial: RequestRefusal) => void;
  readonly answered: Pick<AnsweredWrites, "revision">;
  readonly replay: WatchGroup["replay"];
  /** Returns a refusal if the client has reached its limit of watches across all sets, otherwise null. */
  readonly whyNoMore: () => RequestRefusal | null;
  readonly onEvents: (bytes: number) => void;
  readonly onCount: (change: 1 | -1) => void;
  readonly onClosed: (set: WatchSet) => void;
}

/** Implements `WatchGroup` (service.ts): a protocol's group of watches whose events go to one sink. */
export class WatchSet implements WatchGroup, EventSink {
  readonly #options: WatchSetOptions;
  readonly #sink: WatchSink;
  /** Keyed by the protocol's watch ID. The protocol may reuse an ID, so each watcher also has an internal ID. */
  readonly #watchers = new Map<number, Watcher>();
  #lastInternalId = 0;
  #closed = false;

  constructor(options: WatchSetOptions, sink: WatchSink) {
    this.#options = options;
    this.#sink = sink;
  }

  get unsentBytes(): number {
    return this.#sink.unsentBytes;
  }

  get login(): Login {
    return this.#options.login;
  }

  get kept(): KeptAccount {
    return this.#options.kept;
  }

  get unsentBytesMax(): number {
    return this.#options.watches.unsentBytesMax();
  }

  replay(): Promise<RequestRefusal | null> | null {
    return this.#options.replay();
  }

  open(watchId: number, watch: WatchSpec): number | RequestRefusal {
    const { answered, onCount, watches, whyNoMore } = this.#options;
    if (this.#closed) return STOPPING;
    if (this.#watchers.has(watchId))
      return { code: "INVALID_ARGUMENT", message: `watch ${watchId} is open already` };
    const denial = watches.denialOf(watch.range, this.login);
    if (denial !== null) this.#options.onDenied(denial);
    const overLimit = watch.isResumed === true ? null : (whyNoMore() ?? watches.whyNoRoom(watch.range, this));
    const refusal = denial ?? overLimit ?? watches.whyNot();
    if (refusal !== null) return refusal;
    this.#lastInternalId += 1;
    // A write that this node has acknowledged may not be applied here yet, and must not appear as a new event.
    const currentRevision = Math.max(watches.publishedRevision, answered.revision);
    simulator?.mark(
      "a watch starts ahead of its member's store",
      currentRevision > watches.publishedRevision,
    );
    const fromRevision = watch.fromRevision === 0 ? currentRevision + 1 : watch.fromRevision;
    const parameters = { ...watch, watchId: this.#lastInternalId, fromRevision, progress: false };
    const form = this.#formOf(watchId, this.#lastInternalId);
    this.#watchers.set(watchId, watches.begin(parameters, this, form, watch.isResumed));
    onCount(1);
    return currentRevision;
  }

  cancel(watchId: number): void {
    const watcher = this.#watchers.get(watchId);
    if (watcher === undefined) return;
    this.#forget(watchId);
    // The removal is deferred, because this method may run while `Watches` iterates over its watchers to send events.
    queueMicrotask(() => this.#options.watches.cancel(watcher.watchId, this));
  }

  seenThrough(watchId: number): number | null {
    const watcher = this.#watchers.get(watchId);
    return watcher === undefined ? null : this.#options.watches.seenThrough(watcher);
  }

  syncedRevision(): number | null {
    const { watches } = this.#options;
    if (watches.isDelivering) return null;
    for (const { state } of this.#watchers.values()) if (state !== "live") return null;
    return watches.publishedRevision;
  }

  close(): void {
    this.#closed = true;
    for (const watchId of this.#watchers.keys()) this.cancel(watchId);
    this.#options.onClosed(this);
  }

  #forget(watchId: number): void {
    this.#watchers.delete(watchId);
    this.#options.onCount(-1);
  }

  /**
   * Returns the callbacks through which `Watches` delivers to one watch. They check `isOpen`, because a cancelled
   * watcher is removed only in a microtask. `takesFloor` lets the watch start at the compaction floor itself.
   */
  #formOf(watchId: number, internalId: number): EventForm<WatchEvent> {
    const isOpen = (): boolean => this.#watchers.get(watchId)?.watchId === internalId;
    return {
      takesFloor: true,
      eventOf: (change, events, wantPrevious) => events.decoded(change, wantPrevious),
      bytesOf: eventBytes,
      tell: (events, moreOfRevision) => {
        if (!isOpen()) return;
        for (const event of events) this.#options.onEvents(eventBytes(event));
        this.#sink.tell(watchId, events, moreOfRevision);
      },
      // The protocol builds its own progress marks from `seenThrough` and `syncedRevision`.
      progress: () => undefined,
      denied: (denial) => {
        if (!isOpen()) return;
        this.#forget(watchId);
        this.#sink.denied?.(watchId, denial);
      },
      compacted: (floor) => {
        if (!isOpen()) return;
        this.#forget(watchId);
        this.#sink.compacted(watchId, floor);
      },
    };
  }
}
