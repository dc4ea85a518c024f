import { simulator } from "@raftkv/base";
import type { UsersView } from "@raftkv/fsm";
import type { KeyRange } from "@raftkv/protocol";
import { CompactedError } from "@raftkv/store";
import type { Change, Store } from "@raftkv/store";
import { performance, queueMicrotask } from "@raftkv/base/timers";
import { authorize } from "../../auth/authorize.js";
import type { Login } from "../../auth/login.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { CatchingUp } from "./catching-up.js";
import { ChangeEvents } from "./change-events.js";
import { ProgressMarks } from "./progress-marks.js";
import { WatchHistory } from "./watch-history.js";
import type { HistoryStore } from "./watch-history.js";
import { WatchIndex } from "./watch-index.js";
import { UNSENT_BYTES_MIN, Watcher, keptBytesOf } from "./watcher.js";
import type { EventForm, EventSink, WatchParameters } from "./watcher.js";

const SLICE_CHANGES = 256;
/**
 * The limit on events delivered directly from one applied batch, because delivery delays the next batch. Watchers that
 * exceed the limit fall behind, and read their remaining events from the store (C5).
 */
const EVENTS_PER_BATCH = 4_096;

export type WatchedStore = HistoryStore & Pick<Store, "revision" | "onChanges" | "afterJump">;

export interface WatchesOptions {
  /** A connection's watches are paused while it has more unsent bytes than this. */
  readonly unsentBytesMax: number;
  /** The connections share this much memory equally, which may lower `unsentBytesMax`. The default is no limit. */
  readonly allUnsentBytesMax?: number;
  readonly progressMs: number;
  /** A client that has read nothing for this long stops holding back a compaction. The default is at once. */
  readonly silenceMs?: number;
  /** Returns the store, or null if there is none or a snapshot is being installed (S10). */
  readonly store: () => WatchedStore | null;
  readonly users: () => UsersView | null;
  readonly onDenied: (login: Login | undefined, denial: RequestRefusal) => void;
  /** Returns a refusal if this node cannot serve watches. A briefly unavailable store causes no refusal. */
  readonly whyNot: () => RequestRefusal | null;
  readonly onFailed: (error: unknown) => void;
}

/**
 * All watches of this node, served from its own store (F6). Live watchers get each batch of changes as soon as the
 * store publishes it (C8). The other watchers replay history until they reach `publishedRevision`, and then go live.
 * Publishing and going live are both synchronous, so no event is lost or duplicated.
 *
 * Every watcher is in `#bySink` and, according to its state, in one of `#live`, `#catchingUp` and `#blocked`. A watcher
 * is blocked while its client is not reading.
 */
export class Watches {
  readonly #options: WatchesOptions;
  readonly #live = new WatchIndex<Watcher>();
  readonly #catchingUp: CatchingUp;
  readonly #progress: ProgressMarks;
  readonly #bySink = new Map<EventSink, Map<number, Watcher>>();
  readonly #blocked = new Map<EventSink, Set<Watcher>>();
  /** The connections that have got events, and have not been seen without unsent bytes since. */
  readonly #sending = new Set<EventSink>();
  #lastHistory: WatchHistory | null = null;
  #size = 0;
  /** The number of live watchers that the changes being delivered concern. */
  #matchingNow = 0;
  #eventsSent = 0;
  /** The last revision that may be sent to clients. */
  #publishedRevision = 0;
  /** The last revision delivered to all live watchers. It is below `#publishedRevision` only during delivery. */
  #deliveredRevision = 0;
  /** The user table and its change count at the time when the permissions of all watches were last checked. */
  #lastPermissionCheck: { readonly users: UsersView; readonly changes: number } | null = null;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#progress = new ProgressMarks(options.progressMs);
    this.#catchingUp = new CatchingUp({
      store: () => this.#history(),
      publishedRevision: () => this.#publishedRevision,
      onCaughtUp: (watcher) => {
        this.#sending.add(watcher.sink);
        this.#goLive(watcher);
        if (watcher.wantsProgress) watcher.sendProgress(this.#publishedRevision);
      },
      onFull: (watcher) => this.#block(watcher),
      onCompacted: (watcher, { floor }) => this.#endCompacted(watcher, floor),
      onDelivered: (events) => {
        this.#eventsSent += events;
      },
      onFailed: options.onFailed,
    });
  }

  get size(): number {
    return this.#size;
  }

  get behind(): number {
    let blocked = 0;
    for (const watchers of this.#blocked.values()) blocked += watchers.size;
    return this.#catchingUp.size + blocked;
  }

  get eventsSent(): number {
    return this.#eventsSent;
  }

  get publishedRevision(): number {
    return this.#publishedRevision;
  }

  /** Returns the last revision that the watcher has fully seen. One that is not live needs `watcher.revision` next. */
  seenThrough(watcher: Watcher): number {
    return watcher.state === "live" ? this.#deliveredRevision : watcher.revision - 1;
  }

  get isDelivering(): boolean {
    return this.#deliveredRevision < this.#publishedRevision;
  }

  openAt(sink: EventSink): ReadonlyMap<number, Watcher> | undefined {
    return this.#bySink.get(sink);
  }

  cancel(watchId: number, sink: EventSink): void {
    const watcher = this.#bySink.get(sink)?.get(watchId);
    if (watcher !== undefined) this.#cancel(watcher);
  }

  disconnected(sink: EventSink): void {
    const watchers = this.#bySink.get(sink);
    if (watchers !== undefined) for (const watcher of watchers.values()) this.#cancel(watcher);
  }

  /**
   * Advances `publishedRevision` to the store's revision. Called after the store opens, after each batch and after a
   * snapshot is installed. Usually the store's `onChanges` callback has already delivered the changes. The callback
   * misses snapshots, and a batch that was in progress when the first watch was opened. In those two cases, the live
   * watchers replay the missed changes from the store.
   */
  applied(): void {
    const store = this.#options.store();
    if (store === null) return;
    this.#endDenied();
    this.#updateSubscription();
    const { revision } = store;
    if (revision > this.#publishedRevision) {
      this.#replayMissed(revision);
      this.#publishedRevision = revision;
      this.#deliveredRevision = revision;
    }
    if (this.#catchingUp.size + this.#blocked.size === 0) this.#followCompaction(performance.now(), false);
    this.#catchingUp.start();
  }

  /** `hasSpare` is true while the disk has space to keep compacted history (W12). */
  tick(nowMs: number, hasSpare = true): void {
    for (const sink of this.#sending)
      if (sink.unsentBytes === 0 || !this.#bySink.has(sink)) this.#sending.delete(sink);
    for (const [sink, watchers] of this.#blocked) {
      // Resume only at half the limit, so that the watchers are not blocked again at once.
      if (sink.unsentBytes * 2 > this.unsentBytesMax()) continue;
      this.#blocked.delete(sink);
      for (const watcher of watchers) this.#assignState(watcher);
    }
    this.#followCompaction(nowMs, hasSpare);
    this.#catchingUp.start();
    this.#progress.tick(nowMs, (watcher) => this.seenThrough(watcher));
  }

  /** Returns the history of the current store, which a snapshot may have replaced (S10). */
  #history(): WatchHistory | null {
    const { allUnsentBytesMax: bytesMax = Infinity, silenceMs = 0 } = this.#options;
    const store = this.#options.store();
    if (store === null) return null;
    if (this.#lastHistory?.store === store) return this.#lastHistory;
    this.#lastHistory?.close();
    return (this.#lastHistory = new WatchHistory(store, { bytesMax, silenceMs }));
  }

  #followCompaction(nowMs: number, mayWait: boolean): void {
    const history = this.#history();
    if (history?.isHolding !== true) return;
    const floor = mayWait ? 0 : history.store.compactionFloor;
    const behind = [this.#catchingUp.watchers, ...this.#blocked.values()].flatMap((some) => [...some]);
    const awaited = behind.filter(({ revision }) => revision > floor);
    history.follow(awaited, this.#publishedRevision, nowMs);
  }

  #endCompacted(watcher: Watcher, knownFloor: number): void {
    if (watcher.state === "ended") return;
    const floor = Math.max(knownFloor, this.#options.store()?.compactionFloor ?? 0);
    watcher.compacted(floor, new CompactedError(watcher.revision, floor).message);
    this.#forget(watcher);
  }

  whyNot(): RequestRefusal | null {
    return this.#options.whyNot();
  }

  /** Returns a refusal if the range's keys would exceed the sink's memory limit (C7). */
  whyNoRoom(range: KeyRange, { kept }: EventSink): RequestRefusal | null {
    if (kept === undefined) return null;
    const message = kept.whyNoRoom(keptBytesOf(range));
    return message === null ? null : { code: "TOO_LARGE", message, limit: kept.bytesMax };
  }

  denialOf(range: KeyRange, login: Login | undefined): RequestRefusal | null {
    const users = this.#options.users();
    if (users !== null) return authorize(range, login, users);
    // The watch is allowed unchecked for now. `#endDenied` checks all watches once the users are available.
    this.#lastPermissionCheck = null;
    return null;
  }

  /**
   * Cancels the watches whose users have lost read permission. This runs before every advance of `publishedRevision`,
   * so no watch, live or replaying, receives an event that follows the permission change (A2).
   */
  #endDenied(): void {
    const users = this.#options.users();
    if (
      users === null ||
      (this.#lastPermissionCheck?.users === users && this.#lastPermissionCheck.changes === users.changes)
    )
      return;
    this.#lastPermissionCheck = { users, changes: users.changes };
    if (!users.enabled) return;
    for (const watchers of this.#bySink.values()) {
      for (const watcher of watchers.values()) {
        const denial = authorize(watcher.range, watcher.login, users);
        if (denial === null) continue;
        this.#cancel(watcher);
        simulator?.mark("a watch loses its permission");
        watcher.denied(denial);
        this.#options.onDenied(watcher.login, denial);
      }
    }
  }

  /**
   * Opens a watch. Its id must be unused on the sink. No event is delivered before this method returns.
   * @param isResumed the watch continues one that was just cancelled, and may thus use the history that was held for it.
   */
  begin(request: WatchParameters, sink: EventSink, form: EventForm, isResumed = false): Watcher {
    const { fromRevision } = request;
    const from = fromRevision === 0 ? this.#publishedRevision + 1 : fromRevision;
    const watcher = new Watcher({ ...request, fromRevision: from }, sink, form, this.unsentBytesMax);
    let watchers = this.#bySink.get(sink);
    if (watchers === undefined) {
      watchers = new Map();
      this.#bySink.set(sink, watchers);
    }
    watchers.set(watcher.watchId, watcher);
    this.#size += 1;
    sink.watched?.(1);
    sink.kept?.take(watcher.keptBytes);
    this.#progress.add(watcher, performance.now());
    this.#updateSubscription();
    const store = isResumed || from > this.#publishedRevision ? null : this.#options.store();
    // A watcher that has seen a revision which a restore has skipped holds values that no longer exist (S8).
    const jumpedTo = store?.afterJump(from - 1) ?? 0;
    const floor = jumpedTo > from ? jumpedTo : (store?.compactionFloor ?? 0);
    if (from < floor || (from === floor && !form.takesFloor)) {
      watcher.state = "behind";
      queueMicrotask(() => this.#endCompacted(watcher, floor));
    } else this.#assignState(watcher);
    this.#catchingUp.start();
    return watcher;
  }

  /** Subscribes to the store's changes only while there are watches. Without a subscriber, the store collects none. */
  #updateSubscription(): void {
    const store = this.#options.store();
    if (store !== null) store.onChanges = this.#size > 0 ? this.#onStoreChanges : null;
  }

  /** Returns how much a connection may have unsent. Only those that are being served share the memory. */
  readonly unsentBytesMax = (): number => {
    const { allUnsentBytesMax = Infinity, unsentBytesMax } = this.#options;
    const served = Math.min(
      this.#bySink.size,
      Math.max(this.#matchingNow, this.#sending.size) + this.#blocked.size + this.#catchingUp.size,
    );
    return Math.min(unsentBytesMax, Math.max(UNSENT_BYTES_MIN, allUnsentBytesMax / Math.max(1, served)));
  };

  readonly #onStoreChanges = (changes: readonly Change[]): void => {
    const history = this.#history();
    const first = changes[0];
    const last = changes.at(-1);
    if (history === null || first === undefined || last === undefined) return;
    try {
      this.#endDenied();
      if (first.revision > this.#publishedRevision + 1) this.#replayMissed(first.revision - 1);
      this.#publishedRevision = last.revision;
      this.#deliverLive(changes, new ChangeEvents(history));
      this.#deliveredRevision = last.revision;
      this.#catchingUp.start();
    } catch (error) {
      this.#options.onFailed(error);
    }
  };

  /**
   * A watcher that does not get all its changes stops being live. It later resumes at the first unsent change, whose
   * `sub` is its position within its revision.
   */
  #deliverLive(changes: readonly Change[], events: ChangeEvents): void {
    let eventsLeft = EVENTS_PER_BATCH;
    for (let at = 0, end = 0; at < changes.length; at = end) {
      // Slices end at a revision boundary, so that a transaction is not delivered in two pieces.
      end = endOfRevision(changes, at + SLICE_CHANGES);
      const matching = this.#live.matching(changes.slice(at, end), (watcher, change) =>
        watcher.takes(change),
      );
      this.#matchingNow = matching.size;
      for (const [watcher, watcherChanges] of matching) {
        const waits = eventsLeft <= 0 || watcher.mustWait(events);
        const sentCount = waits ? 0 : watcher.deliver(watcherChanges, events);
        this.#sending.add(watcher.sink);
        eventsLeft -= sentCount;
        this.#eventsSent += sentCount;
        const firstUnsent = watcherChanges[sentCount];
        if (firstUnsent === undefined) continue;
        this.#live.remove(watcher);
        watcher.seenBefore(firstUnsent.revision, firstUnsent.sub);
        this.#assignState(watcher);
      }
    }
    this.#matchingNow = 0;
  }

  /** Makes the live watchers replay the revisions up to `revision`, which were never delivered to them. */
  #replayMissed(revision: number): void {
    const next = this.#publishedRevision + 1;
    for (const watchers of this.#bySink.values()) {
      for (const watcher of watchers.values()) {
        if (watcher.state !== "live" || watcher.revision > revision) continue;
        this.#live.remove(watcher);
        watcher.seenBefore(Math.max(watcher.revision, next));
        this.#catchingUp.add(watcher);
      }
    }
  }

  #assignState(watcher: Watcher): void {
    if (watcher.revision > this.#publishedRevision) this.#goLive(watcher);
    else if (watcher.isFull) this.#block(watcher);
    else this.#catchingUp.add(watcher);
  }

  #goLive(watcher: Watcher): void {
    watcher.state = "live";
    this.#live.add(watcher);
  }

  #block(watcher: Watcher): void {
    this.#sending.delete(watcher.sink);
    watcher.state = "blocked";
    const blockedOfSink = this.#blocked.get(watcher.sink);
    if (blockedOfSink === undefined) this.#blocked.set(watcher.sink, new Set([watcher]));
    else blockedOfSink.add(watcher);
  }

  #cancel(watcher: Watcher): void {
    switch (watcher.state) {
      case "live":
        this.#live.remove(watcher);
        break;
      case "behind":
        this.#catchingUp.remove(watcher);
        break;
      case "blocked": {
        const blockedOfSink = this.#blocked.get(watcher.sink);
        if (blockedOfSink?.delete(watcher) === true && blockedOfSink.size === 0)
          this.#blocked.delete(watcher.sink);
        break;
      }
      case "ended":
        return;
    }
    this.#forget(watcher);
  }

  #forget(watcher: Watcher): void {
    watcher.state = "ended";
    this.#progress.remove(watcher);
    const watchers = this.#bySink.get(watcher.sink);
    if (watchers?.delete(watcher.watchId) === true) {
      this.#size -= 1;
      watcher.sink.watched?.(-1);
      watcher.sink.kept?.give(watcher.keptBytes);
    }
    if (watchers?.size === 0) this.#bySink.delete(watcher.sink);
    this.#updateSubscription();
  }
}

/** Returns the first index at or after `at` where a new revision starts. */
function endOfRevision(changes: readonly Change[], at: number): number {
  let end = Math.min(at, changes.length);
  while (end < changes.length && changes[end]?.revision === changes[end - 1]?.revision) end += 1;
  return end;
}
