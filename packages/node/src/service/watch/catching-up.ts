import { CompactedError, StoreClosedError, StoreFailedError } from "@raftkv/store";
import type { Change, ChangeList, Store } from "@raftkv/store";
import { nextTurn, performance } from "@raftkv/protocol/timers";
import { ChangeEvents } from "./change-events.js";
import { WatchIndex } from "./watch-index.js";
import type { Watcher } from "./watcher.js";

/** One read of the store: it is held in memory while it is handed out. */
const CHUNK = { maxChanges: 1_024, maxBytes: 256 * 1024 };
/** Events that are handed out before others get their turn. */
const EVENTS_PER_TURN = 1_024;
/** Changes whose watches are looked up before it is asked whether others are to get their turn: a transaction is read whole, and may have 100,000 (C5). */
const CHANGES_PER_LOOK = 256;
const LOOKING_TURN_MS = 4;
/** Of what watches of ranges want is noted at once: 32 MiB. A thousand that all want such a transaction would take 800 (C7). */
const NOTED_MAX = 4 * 1024 * 1024;

export interface CatchingUpOptions {
  /** The one that serves; null when there is none to be read now. */
  readonly store: () => Pick<Store, "changes" | "get"> | null;
  /** The last revision that may be told (C8). */
  readonly publishedRevision: () => number;
  /** It has seen everything that was publishedRevision, and is behind no more. */
  readonly onCaughtUp: (watcher: Watcher) => void;
  /** Its client does not read: it is given up here, where it stands. */
  readonly onFull: (watcher: Watcher) => void;
  /** It had revisions up to `error.floor` still to see. */
  readonly onCompacted: (watcher: Watcher, error: CompactedError) => void;
  readonly onDelivered: (events: number) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Reads to the watches that are behind, in chunks, one for all whose place lies in it: a thousand that resume from one
 * revision cost one pass over the store. Those at other places take turns. A chunk that is not handed out is
 * forgotten and read again, so what a slow watch costs is its place alone (F6).
 */
export class CatchingUp {
  readonly #options: CatchingUpOptions;
  readonly #index = new WatchIndex<Watcher>();
  /** Whose turn it is stands first. */
  readonly #watchers = new Set<Watcher>();
  #running = false;

  constructor(options: CatchingUpOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#watchers.size;
  }

  /** `watcher.revision` is one that was told already. */
  add(watcher: Watcher): void {
    watcher.state = "behind";
    this.#watchers.add(watcher);
    this.#index.add(watcher);
  }

  remove(watcher: Watcher): void {
    if (this.#watchers.delete(watcher)) this.#index.remove(watcher);
  }

  /** Reads on when there is somebody to read to. To be called again when there may be a store again. */
  start(): void {
    if (this.#running || this.#watchers.size === 0 || this.#options.store() === null) return;
    this.#running = true;
    this.#run()
      .catch((error: unknown) => {
        // The store was closed under it, by a snapshot or the node's end: `start` is called again, or never.
        if (!(error instanceof StoreClosedError || error instanceof StoreFailedError)) {
          this.#options.onFailed(error);
        }
      })
      .finally(() => (this.#running = false));
  }

  async #run(): Promise<void> {
    for (let isLast = false; ; isLast = !isLast) {
      await nextTurn();
      const first = isLast ? this.#last() : this.#watchers.values().next().value;
      const store = this.#options.store();
      if (first === undefined || store === null) return;
      const { revision: from, takesFloor: fromFloor } = first;
      const chunk = await this.#read(store, from, fromFloor);
      if (chunk !== null) await this.#handOut(from, chunk, fromFloor);
    }
  }

  /** Who is furthest behind. It comes by all others, which go on with it from there: where each had but its own turn, many would never come together, nor to the end of what is written meanwhile. */
  #last(): Watcher | undefined {
    let last: Watcher | undefined;
    for (const watcher of this.#watchers)
      if (last === undefined || watcher.revision < last.revision) last = watcher;
    return last;
  }

  async #read(store: Pick<Store, "changes">, from: number, fromFloor: boolean): Promise<ChangeList | null> {
    try {
      return await store.changes(from, { ...CHUNK, fromFloor });
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      // The floor itself is refused where an earlier version has collected its deletions.
      const isFloorGone = fromFloor && from === error.floor;
      for (const watcher of this.#watchers) {
        if (watcher.revision > error.floor - (watcher.takesFloor && !isFloorGone ? 1 : 0)) continue;
        this.remove(watcher);
        this.#options.onCompacted(watcher, error);
      }
      return null;
    }
  }

  /** Everything from `from` on, to those who stand there or further on. */
  async #handOut(from: number, chunk: ChangeList, mayBeFloor: boolean): Promise<void> {
    // What is applied can be read before it may be told.
    const told = this.#options.publishedRevision();
    const next = Math.min(chunk.nextRevision, told + 1);
    const changes = chunk.changes.filter(({ revision }) => revision < next);
    const here = new Set<Watcher>();
    let rangesLeft = Math.max(1, Math.floor(NOTED_MAX / changes.length));
    for (const watcher of this.#watchers) {
      if (watcher.revision < from || watcher.revision >= next) continue;
      if (mayBeFloor && watcher.revision === from && !watcher.takesFloor) continue;
      // The others stay where they are, and have it read once more.
      if (watcher.keys.kind === "key" || rangesLeft-- > 0) here.add(watcher);
    }
    const wanted = await this.#wantedBy(here, changes);
    // Some may have ended meanwhile, here and below.
    for (const watcher of here)
      if (!wanted.has(watcher) && this.#watchers.has(watcher)) this.#advance(watcher, next);
    let left = 0;
    let events: ChangeEvents | null = null;
    for (const [watcher, matching] of wanted) {
      for (let at = 0; at < matching.length && this.#watchers.has(watcher);) {
        if (events === null || left <= 0) {
          await nextTurn();
          const store = this.#options.store();
          if (store === null) return;
          left = EVENTS_PER_TURN;
          events = new ChangeEvents(store);
          continue;
        }
        const to = Math.min(matching.length, at + EVENTS_PER_TURN);
        this.#deliver(watcher, { changes: matching, from: at, to, next }, events);
        left -= to - at;
        at = to;
      }
    }
  }

  /** What each of some watches wants of changes, in order. */
  async #wantedBy(
    here: ReadonlySet<Watcher>,
    changes: readonly Change[],
  ): Promise<ReadonlyMap<Watcher, Change[]>> {
    const takes = (watcher: Watcher, change: Change): boolean => here.has(watcher) && watcher.takes(change);
    const wanted = new Map<Watcher, Change[]>();
    let beganMs = performance.now();
    for (let at = 0; at < changes.length; at += CHANGES_PER_LOOK) {
      if (performance.now() - beganMs >= LOOKING_TURN_MS) {
        await nextTurn();
        beganMs = performance.now();
      }
      const more = this.#index.matching(changes.slice(at, at + CHANGES_PER_LOOK), takes);
      for (const [watcher, matching] of more) {
        const before = wanted.get(watcher);
        if (before === undefined) wanted.set(watcher, matching);
        else before.push(...matching);
      }
    }
    return wanted;
  }

  /** Sends those of its changes that lie in [from, to); what comes behind all of them begins with the revision `next`. */
  #deliver(
    watcher: Watcher,
    { changes, from, next, to }: { changes: readonly Change[]; from: number; to: number; next: number },
    events: ChangeEvents,
  ): void {
    const sent = watcher.isFull ? from : watcher.deliver(changes, events, from, to);
    this.#options.onDelivered(sent - from);
    const rest = changes[sent];
    if (rest === undefined) {
      this.#advance(watcher, next);
      return;
    }
    watcher.seenBefore(rest.revision, rest.sub);
    if (sent === to) return;
    this.remove(watcher);
    this.#options.onFull(watcher);
  }

  #advance(watcher: Watcher, next: number): void {
    watcher.seenBefore(next);
    this.#watchers.delete(watcher);
    if (next <= this.#options.publishedRevision()) {
      this.#watchers.add(watcher);
      return;
    }
    this.#index.remove(watcher);
    this.#options.onCaughtUp(watcher);
  }
}
