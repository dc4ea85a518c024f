import { simulator, tunable } from "@raftkv/base";
import { CompactedError, StoreClosedError, StoreFailedError } from "@raftkv/store";
import type { Change } from "@raftkv/store";
import { nextTurn, performance } from "@raftkv/base/timers";
import { ChangeEvents } from "./change-events.js";
import type { Chunk, WatchHistory } from "./watch-history.js";
import { WatchIndex, spanOf } from "./watch-index.js";
import type { Watcher } from "./watcher.js";

/** The limits of one read from the store. A chunk stays in memory while it is being delivered. */
const CHUNK = { maxChanges: tunable(1_024, [2, 8], "a watch's changes per read"), maxBytes: 256 * 1024 };
/** A read takes several event-loop turns, in which more than that can be written. It then grows by up to this factor (C29). */
const STEP_FACTOR_MAX = 32;
const EVENTS_PER_TURN = tunable(1_024, [1, 4]);
/** `#matchChanges` may yield to the event loop after this many changes, as a transaction can have 100,000 (C5). */
const CHANGES_PER_CHECK = tunable(256, [1, 4]);
const MATCHING_TURN_MS = 4;
/**
 * The limit on (watcher, change) pairs in memory, at 8 bytes each. Without it, 1,000 range watches that match 100,000
 * changes would need 800 MB (C7).
 */
const MATCHES_MAX = tunable(4 * 1024 * 1024, [1, 16]);

export interface CatchingUpOptions {
  readonly store: () => Pick<WatchHistory, "changes" | "get"> | null;
  /** Returns the last revision that may be sent to clients (C8). */
  readonly publishedRevision: () => number;
  readonly onCaughtUp: (watcher: Watcher) => void;
  /** Called when a watcher is removed because its client is not reading. The watcher keeps its position. */
  readonly onFull: (watcher: Watcher) => void;
  readonly onCompacted: (watcher: Watcher, error: CompactedError) => void;
  readonly onDelivered: (events: number) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Replays history from the store to the watchers that are behind. Each chunk of history is read once for all watchers
 * whose position is in it, so a thousand watches that resume at one revision cost a single pass. It has only the
 * smallest range around their keys. Watchers whose positions are in different chunks take turns. A slow watcher's chunk
 * is read again later, unless `WatchHistory` has kept it (F6).
 *
 * A *position* is a revision and `sub`, a change's index within it. `seenBefore` moves a watcher to a position.
 *
 * The *floor* is the revision up to which history is compacted. A watcher with `takesFloor` may start at the floor
 * itself, and any other must be above it. A read follows the rule of the watcher for which it is made (`fromFloor`),
 * and throws `CompactedError` if it starts too low.
 *
 * Each pass of `#run` reads a chunk from one watcher's position, picks the watchers within it (`#recipientsOf`), finds
 * each one's changes (`#matchChanges`), and sends them (`#deliver`). A watcher leaves when it has caught up, when its
 * client stops reading, or when its position is compacted.
 */
export class CatchingUp {
  readonly #options: CatchingUpOptions;
  readonly #index = new WatchIndex<Watcher>();
  /** The watchers in round-robin order. The first is served next. */
  readonly #watchers = new Set<Watcher>();
  /** The watchers that have been added since the current read began, which may therefore have skipped their keys. */
  readonly #newcomers = new Set<Watcher>();
  #running = false;
  #stepFactor = 1;

  constructor(options: CatchingUpOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#watchers.size;
  }

  get watchers(): ReadonlySet<Watcher> {
    return this.#watchers;
  }

  /** `watcher.revision` must not be greater than the published revision. */
  add(watcher: Watcher): void {
    watcher.state = "behind";
    this.#watchers.add(watcher);
    this.#newcomers.add(watcher);
    this.#index.add(watcher);
  }

  remove(watcher: Watcher): void {
    this.#newcomers.delete(watcher);
    if (this.#watchers.delete(watcher)) this.#index.remove(watcher);
  }

  /** Starts replaying if any watcher is behind. Call it again whenever a store may have become available. */
  start(): void {
    if (this.#running || this.#watchers.size === 0 || this.#options.store() === null) return;
    this.#running = true;
    this.#run()
      .catch((error: unknown) => {
        // A snapshot or shutdown closed the store during the read. After a snapshot, `start` is called again.
        if (!(error instanceof StoreClosedError || error instanceof StoreFailedError)) {
          this.#options.onFailed(error);
        }
      })
      .finally(() => (this.#running = false));
  }

  async #run(): Promise<void> {
    let servesFurthestBehind = false;
    this.#stepFactor = 1;
    for (;;) {
      const publishedBefore = this.#options.publishedRevision();
      await nextTurn();
      this.#newcomers.clear();
      const leadWatcher = servesFurthestBehind
        ? this.#furthestBehind()
        : this.#watchers.values().next().value;
      const store = this.#options.store();
      if (leadWatcher === undefined || store === null) return;
      const { revision: from, takesFloor: fromFloor } = leadWatcher;
      const chunk = await this.#read(store, leadWatcher);
      if (chunk !== null) await this.#deliverChunk(from, chunk, fromFloor);
      const written = this.#options.publishedRevision() - publishedBefore;
      if (!this.#watchers.has(leadWatcher)) this.#stepFactor = 1;
      else if (2 * written > leadWatcher.revision - from)
        this.#stepFactor = Math.min(2 * this.#stepFactor, STEP_FACTOR_MAX);
      servesFurthestBehind = !servesFurthestBehind;
    }
  }

  /**
   * Returns the watcher that is furthest behind. `#run` gives this watcher every second read, so that it reaches the
   * positions of the other watchers and can share reads with them. Without sharing, the watchers might never catch up
   * with new writes.
   */
  #furthestBehind(): Watcher | undefined {
    let furthest: Watcher | undefined;
    for (const watcher of this.#watchers)
      if (furthest === undefined || watcher.revision < furthest.revision) furthest = watcher;
    return furthest;
  }

  async #read(store: Pick<WatchHistory, "changes">, lead: Watcher): Promise<Chunk | null> {
    const { revision: from, takesFloor: fromFloor } = lead;
    const maxChanges = CHUNK.maxChanges * this.#stepFactor;
    const maxBytes = CHUNK.maxBytes * this.#stepFactor;
    // A watcher that has stopped inside a revision may do so again, and `WatchHistory` keeps only whole revisions.
    const range = lead.indexInRevision === 0 ? spanOf(this.#watchers) : undefined;
    try {
      return await store.changes(from, { maxChanges, maxBytes, fromFloor, range });
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      // A read at the floor itself fails if an older raftkv version compacted, and discarded the floor's deletions.
      const isFloorGone = fromFloor && from === error.floor;
      this.#cancelCompacted(error, { isFloorGone });
      return null;
    }
  }

  /** Cancels the watchers at or below the compaction floor. One with `takesFloor` may start exactly at the floor. */
  #cancelCompacted(error: CompactedError, { isFloorGone }: { readonly isFloorGone: boolean }): void {
    for (const watcher of this.#watchers) {
      const firstReadable = watcher.takesFloor && !isFloorGone ? error.floor : error.floor + 1;
      if (watcher.revision >= firstReadable) continue;
      this.remove(watcher);
      this.#options.onCompacted(watcher, error);
    }
  }

  /** Delivers a chunk that starts at revision `from` to the watchers positioned within it. */
  async #deliverChunk(from: number, chunk: Chunk, fromFloor: boolean): Promise<void> {
    // The store can already hold revisions that have not been published yet.
    const published = this.#options.publishedRevision();
    const next = Math.min(chunk.nextRevision, published + 1);
    const changes =
      next < chunk.nextRevision ? chunk.changes.filter(({ revision }) => revision < next) : chunk.changes;
    // A pass over a kept revision costs only as much as it delivers, however often a client makes its watcher wait.
    const eventsMax = chunk.keptBytes === undefined ? Infinity : EVENTS_PER_TURN;
    const recipients = this.#recipientsOf({ from, next, fromFloor }, Math.min(changes.length, eventsMax));
    if (chunk.skipped > 0) {
      simulator?.mark("a watch falls behind during a read that skips changes", this.#newcomers.size > 0);
      for (const watcher of this.#newcomers) recipients.delete(watcher);
    }
    const changesByWatcher = await this.#matchChanges(recipients, changes, eventsMax);
    // A watcher may be cancelled during any `await`, so `#watchers` is checked again here and below.
    for (const watcher of recipients)
      if (!changesByWatcher.has(watcher) && this.#watchers.has(watcher)) this.#advance(watcher, next);
    let eventsLeftInTurn = 0;
    // The watchers share this cache of encoded events, which is valid for one event-loop turn.
    let events: ChangeEvents | null = null;
    for (const [watcher, matching] of changesByWatcher) {
      // A list that was cut short keeps a change beyond `end`, or its watcher would be moved past the whole chunk.
      const end = Math.min(matching.length, eventsMax);
      for (let at = 0; at < end && this.#watchers.has(watcher);) {
        // Start a new event-loop turn before the first event, and whenever this turn's events are used up.
        if (events === null || eventsLeftInTurn <= 0 || events.isSpent) {
          await nextTurn();
          const store = this.#options.store();
          if (store === null) return;
          const turnFactor = Math.ceil(this.#stepFactor / 4);
          eventsLeftInTurn = EVENTS_PER_TURN * turnFactor;
          events = new ChangeEvents(store, turnFactor);
          continue;
        }
        const to = Math.min(end, at + EVENTS_PER_TURN);
        eventsLeftInTurn -= to - at;
        at = this.#deliver(watcher, { changes: matching, from: at, to, next }, events);
      }
    }
  }

  /** Picks the watchers to serve from the revisions [from, next). The others stay in place for a later read. */
  #recipientsOf(
    { from, fromFloor, next }: { from: number; next: number; fromFloor: boolean },
    changeCount: number,
  ): Set<Watcher> {
    const recipients = new Set<Watcher>();
    // A range watcher may match every change, so only so many of them are served as fit within MATCHES_MAX.
    let rangeSlotsLeft = Math.max(1, Math.floor(MATCHES_MAX / changeCount));
    for (const watcher of this.#watchers) {
      const isInChunk = watcher.revision >= from && watcher.revision < next;
      // `from` may be the floor, and only a read without `fromFloor` would show that it is compacted for this watcher.
      const needsOwnRead = fromFloor && watcher.revision === from && !watcher.takesFloor;
      if (!isInChunk || needsOwnRead) continue;
      if (watcher.keys.kind === "key") recipients.add(watcher);
      else if (rangeSlotsLeft > 0) {
        recipients.add(watcher);
        rangeSlotsLeft -= 1;
      }
    }
    return recipients;
  }

  /** Finds each recipient's changes from its position on, until it has more than `eventsMax`. */
  async #matchChanges(
    recipients: ReadonlySet<Watcher>,
    changes: readonly Change[],
    eventsMax: number,
  ): Promise<ReadonlyMap<Watcher, Change[]>> {
    const ahead = [...recipients].sort(
      (a, b) => b.revision - a.revision || b.indexInRevision - a.indexInRevision,
    );
    const seeking = new Set<Watcher>();
    const takes = (watcher: Watcher, change: Change): boolean =>
      seeking.has(watcher) && watcher.takes(change);
    const changesByWatcher = new Map<Watcher, Change[]>();
    let beganMs = performance.now();
    for (let at = 0; at < changes.length; at += CHANGES_PER_CHECK) {
      if (performance.now() - beganMs >= MATCHING_TURN_MS) {
        await nextTurn();
        beganMs = performance.now();
      }
      const last = changes[Math.min(at + CHANGES_PER_CHECK, changes.length) - 1] as Change;
      while (ahead.at(-1)?.hasSeen(last) === false) seeking.add(ahead.pop() as Watcher);
      if (seeking.size === 0) continue;
      const sliceMatches = this.#index.matching(changes.slice(at, at + CHANGES_PER_CHECK), takes);
      for (const [watcher, matching] of sliceMatches) {
        const earlierMatches = changesByWatcher.get(watcher);
        if (earlierMatches === undefined) changesByWatcher.set(watcher, matching);
        else earlierMatches.push(...matching);
        if ((earlierMatches ?? matching).length > eventsMax) seeking.delete(watcher);
      }
    }
    return changesByWatcher;
  }

  /** Sends `changes[from, to)`, and returns the index of the first unsent one. `next` is the revision after the chunk. */
  #deliver(
    watcher: Watcher,
    { changes, from, next, to }: { changes: readonly Change[]; from: number; to: number; next: number },
    events: ChangeEvents,
  ): number {
    const sentTo = watcher.isFull ? from : watcher.deliver(changes, events, from, to);
    this.#options.onDelivered(sentTo - from);
    const firstUnsent = changes[sentTo];
    if (firstUnsent === undefined) this.#advance(watcher, next);
    else watcher.seenBefore(firstUnsent.revision, firstUnsent.sub);
    if (sentTo < to && watcher.isFull) {
      this.remove(watcher);
      this.#options.onFull(watcher);
    }
    return sentTo;
  }

  /** Moves a watcher past the chunk. It goes to the end of the round, or is handed back if it has caught up. */
  #advance(watcher: Watcher, next: number): void {
    watcher.seenBefore(next);
    this.#watchers.delete(watcher);
    if (next <= this.#options.publishedRevision()) {
      simulator?.mark("a watch needs a further chunk of history");
      this.#watchers.add(watcher);
      return;
    }
    this.#index.remove(watcher);
    simulator?.mark("a watch catches up from the store");
    this.#options.onCaughtUp(watcher);
  }
}
