import type { UsersView } from "@raftkv/fsm";
import type { KeyRange } from "@raftkv/protocol";
import type { Change, Store } from "@raftkv/store";
import { performance } from "@raftkv/protocol/timers";
import { authorize } from "../../auth/authorize.js";
import type { Login } from "../../auth/login.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { CatchingUp } from "./catching-up.js";
import { ChangeEvents } from "./change-events.js";
import { ProgressMarks } from "./progress-marks.js";
import { WatchIndex } from "./watch-index.js";
import { Watcher, keptBytesOf } from "./watcher.js";
import type { EventForm, EventSink, WatchParameters } from "./watcher.js";

/** Changes whose watches are looked up at one time. */
const SLICE_CHANGES = 256;
/** Events that are sent while the entries behind them wait; the watches that would get more are behind then (C5). */
const EVENTS_PER_BATCH = 4_096;

/** What is watched. */
export type WatchedStore = Pick<Store, "changes" | "get" | "revision" | "onChanges">;

export interface WatchesOptions {
  /** How much a connection may leave unread before its watches get no more. */
  readonly unsentBytesMax: number;
  readonly progressMs: number;
  /** The store that serves; null when there is none, also for the moment in which a snapshot takes its place (S10). */
  readonly store: () => WatchedStore | null;
  /** Those of that store; null when there are none to be known. */
  readonly users: () => UsersView | null;
  readonly onDenied: (login: Login | undefined, denial: RequestRefusal) => void;
  /** Why this node serves no watch; null when it does, or will as soon as there is a store. */
  readonly whyNot: () => RequestRefusal | null;
  readonly onFailed: (error: unknown) => void;
}

/**
 * All watches of this node (F6). Every replica serves them out of its own store. Live ones are told what was applied,
 * once its results may be told (C8), in the turn in which the store says so; `publishedRevision` is how far that is. All others read the store
 * from where they stand until they have reached `publishedRevision`. Since either step is one turn, nothing is left out and nothing comes twice.
 */
export class Watches {
  readonly #options: WatchesOptions;
  readonly #live = new WatchIndex<Watcher>();
  readonly #catchingUp: CatchingUp;
  readonly #progress: ProgressMarks;
  readonly #bySink = new Map<EventSink, Map<number, Watcher>>();
  readonly #blocked = new Map<EventSink, Set<Watcher>>();
  #size = 0;
  #eventsSent = 0;
  /** The last revision whose results may be told. */
  #published = 0;
  /** The last revision that all live watches have: it is below `#published` while they are being told. */
  #delivered = 0;
  /** The users by which all watches were judged last. */
  #judged: { readonly users: UsersView; readonly changes: number } | null = null;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#progress = new ProgressMarks(options.progressMs);
    this.#catchingUp = new CatchingUp({
      store: options.store,
      publishedRevision: () => this.#published,
      onCaughtUp: (watcher) => {
        this.#goLive(watcher);
        if (watcher.wantsProgress) watcher.promise(this.#published);
      },
      onFull: (watcher) => this.#block(watcher),
      onCompacted: (watcher, { floor, message }) => {
        watcher.compacted(floor, message);
        this.#ended(watcher);
      },
      onDelivered: (events) => {
        this.#eventsSent += events;
      },
      onFailed: options.onFailed,
    });
  }

  /** Watches that are open. */
  get size(): number {
    return this.#size;
  }

  /** Those among them that have not seen all that was told. */
  get behind(): number {
    let blocked = 0;
    for (const watchers of this.#blocked.values()) blocked += watchers.size;
    return this.#catchingUp.size + blocked;
  }

  get eventsSent(): number {
    return this.#eventsSent;
  }

  get publishedRevision(): number {
    return this.#published;
  }

  /** The last revision of which a watch has seen everything. */
  seenThrough(watcher: Watcher): number {
    return watcher.state === "live" ? this.#delivered : watcher.revision - 1;
  }

  /** Whether the live watches are in the middle of a batch. */
  get isTelling(): boolean {
    return this.#delivered < this.#published;
  }

  openAt(sink: EventSink): ReadonlyMap<number, Watcher> | undefined {
    return this.#bySink.get(sink);
  }

  cancel(watchId: number, sink: EventSink): void {
    const watcher = this.#bySink.get(sink)?.get(watchId);
    if (watcher !== undefined) this.#cancel(watcher);
  }

  /** The connection is gone, and so is everything that it watched. */
  disconnected(sink: EventSink): void {
    const watchers = this.#bySink.get(sink);
    if (watchers !== undefined) for (const watcher of watchers.values()) this.#cancel(watcher);
  }

  /**
   * The results of everything that is applied may be told now: after the opening of the store, after each batch, and
   * after a snapshot took the store's place. Finds what the store did not tell: a snapshot, or a batch that was
   * under way when the first watch came.
   */
  applied(): void {
    const store = this.#options.store();
    if (store === null) return;
    this.#endDenied();
    this.#attach();
    const { revision } = store;
    if (revision > this.#published) {
      this.#missed(revision);
      this.#published = revision;
      this.#delivered = revision;
    }
    this.#catchingUp.start();
  }

  tick(nowMs: number): void {
    for (const [sink, watchers] of this.#blocked) {
      if (sink.unsentBytes * 2 > this.#options.unsentBytesMax) continue;
      this.#blocked.delete(sink);
      for (const watcher of watchers) this.#place(watcher);
    }
    this.#catchingUp.start();
    this.#progress.tick(nowMs, (watcher) => this.seenThrough(watcher));
  }

  /** Why no watch can begin; null when one can. */
  whyNot(): RequestRefusal | null {
    return this.#options.whyNot();
  }

  /** Why the keys of one more watch cannot be kept; null when they can (C7). */
  whyNoRoom(range: KeyRange, { kept }: EventSink): RequestRefusal | null {
    if (kept === undefined) return null;
    const message = kept.whyNoRoom(keptBytesOf(range));
    return message === null ? null : { code: "TOO_LARGE", message, limit: kept.bytesMax };
  }

  /** Why a login may not watch a range now; null when it may. */
  denialOf(range: KeyRange, login: Login | undefined): RequestRefusal | null {
    const users = this.#options.users();
    if (users !== null) return authorize(range, login, users);
    this.#judged = null;
    return null;
  }

  /**
   * Ends the watches that have lost their permission. It comes before every advance of `publishedRevision`, beyond which no watch is given anything, so
   * none gets an event from behind the change, be it live, catching up or behind a snapshot (A2).
   */
  #endDenied(): void {
    const users = this.#options.users();
    if (users === null || (this.#judged?.users === users && this.#judged.changes === users.changes)) return;
    this.#judged = { users, changes: users.changes };
    if (!users.enabled) return;
    for (const watchers of this.#bySink.values()) {
      for (const watcher of watchers.values()) {
        const denial = authorize(watcher.range, watcher.login, users);
        if (denial === null) continue;
        this.#cancel(watcher);
        watcher.denied(denial);
        this.#options.onDenied(watcher.login, denial);
      }
    }
  }

  /** Begins a watch under an id that is free at its sink. It is told nothing before this returns. */
  begin(request: WatchParameters, sink: EventSink, form: EventForm): Watcher {
    const { fromRevision } = request;
    const from = fromRevision === 0 ? this.#published + 1 : fromRevision;
    const watcher = new Watcher({ ...request, fromRevision: from }, sink, form, this.#options.unsentBytesMax);
    let watchers = this.#bySink.get(sink);
    if (watchers === undefined) {
      watchers = new Map();
      this.#bySink.set(sink, watchers);
    }
    watchers.set(watcher.watchId, watcher);
    this.#size += 1;
    sink.kept?.take(watcher.keptBytes);
    this.#progress.add(watcher, performance.now());
    this.#attach();
    this.#place(watcher);
    this.#catchingUp.start();
    return watcher;
  }

  /** Nothing is made of a batch's changes while nobody watches. */
  #attach(): void {
    const store = this.#options.store();
    if (store !== null) store.onChanges = this.#size > 0 ? this.#changed : null;
  }

  readonly #changed = (changes: readonly Change[]): void => {
    const store = this.#options.store();
    const first = changes[0];
    const last = changes.at(-1);
    if (store === null || first === undefined || last === undefined) return;
    try {
      this.#endDenied();
      if (first.revision > this.#published + 1) this.#missed(first.revision - 1);
      this.#published = last.revision;
      this.#tellLive(changes, new ChangeEvents(store));
      this.#delivered = last.revision;
      this.#catchingUp.start();
    } catch (error) {
      this.#options.onFailed(error);
    }
  };

  #tellLive(changes: readonly Change[], events: ChangeEvents): void {
    let left = EVENTS_PER_BATCH;
    for (let at = 0, end = 0; at < changes.length; at = end) {
      // A revision that is cut in two would be told in two pieces.
      end = endOfRevision(changes, at + SLICE_CHANGES);
      const matching = this.#live.matching(changes.slice(at, end), (watcher, change) =>
        watcher.takes(change),
      );
      for (const [watcher, wanted] of matching) {
        const sent = left <= 0 || watcher.isFull ? 0 : watcher.deliver(wanted, events);
        left -= sent;
        this.#eventsSent += sent;
        const stopped = wanted[sent];
        if (stopped === undefined) continue;
        this.#live.remove(watcher);
        watcher.seenBefore(stopped.revision, stopped.sub);
        this.#place(watcher);
      }
    }
  }

  /** Live ones were not told what came up to `revision`: they read it. */
  #missed(revision: number): void {
    const next = this.#published + 1;
    for (const watchers of this.#bySink.values()) {
      for (const watcher of watchers.values()) {
        if (watcher.state !== "live" || watcher.revision > revision) continue;
        this.#live.remove(watcher);
        watcher.seenBefore(Math.max(watcher.revision, next));
        this.#catchingUp.add(watcher);
      }
    }
  }

  /** Where it belongs by what it has seen and by what its client reads. */
  #place(watcher: Watcher): void {
    if (watcher.revision > this.#published) this.#goLive(watcher);
    else if (watcher.isFull) this.#block(watcher);
    else this.#catchingUp.add(watcher);
  }

  #goLive(watcher: Watcher): void {
    watcher.state = "live";
    this.#live.add(watcher);
  }

  #block(watcher: Watcher): void {
    watcher.state = "blocked";
    const others = this.#blocked.get(watcher.sink);
    if (others === undefined) this.#blocked.set(watcher.sink, new Set([watcher]));
    else others.add(watcher);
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
        const others = this.#blocked.get(watcher.sink);
        if (others?.delete(watcher) === true && others.size === 0) this.#blocked.delete(watcher.sink);
        break;
      }
      case "ended":
        return;
    }
    this.#ended(watcher);
  }

  /** It stands in no list any more but those of the connection and of the marks. */
  #ended(watcher: Watcher): void {
    watcher.state = "ended";
    this.#progress.remove(watcher);
    const watchers = this.#bySink.get(watcher.sink);
    if (watchers?.delete(watcher.watchId) === true) {
      this.#size -= 1;
      watcher.sink.kept?.give(watcher.keptBytes);
    }
    if (watchers?.size === 0) this.#bySink.delete(watcher.sink);
    this.#attach();
  }
}

/** The first place at or behind `at` where another revision begins. */
function endOfRevision(changes: readonly Change[], at: number): number {
  let end = Math.min(at, changes.length);
  while (end < changes.length && changes[end]?.revision === changes[end - 1]?.revision) end += 1;
  return end;
}
