import type { HeldRevision, RangeList, RangeQuery } from "@raftkv/store";
import { performance } from "@raftkv/base/timers";

interface Holder {
  hold(revision: number): Pick<HeldRevision, "rangeList" | "release">;
}

/**
 * A *hold* pins one revision for one client. It is released if the client does not request the next page within this
 * time.
 */
const IDLE_MS = 60_000;
/** The maximum lifetime of a hold, so that a client that keeps rereading a revision cannot pin history forever. */
const LIFETIME_MS_MAX = 24 * 60 * 60 * 1_000;
/** The maximum number of revisions held per client (C7). */
const REVISIONS_MAX = 16;
const CHECK_MS = 1_000;

interface Hold {
  readonly held: ReturnType<Holder["hold"]>;
  readonly sinceMs: number;
  /** The number of page reads in progress. `readMs` is when the last one ended. */
  reading: number;
  readMs: number;
}

/**
 * Protects the revisions that clients are paging through from compaction. All pages of a range are read at the first
 * page's revision, and an export can take hours. A revision stays readable for a client as long as that client is
 * connected and keeps reading. Other clients see the revision as compacted (S8).
 */
export class HeldRevisions<Owner extends object> {
  /** Each client's holds by revision, least recently used first. */
  readonly #holds = new Map<Owner, Map<number, Hold>>();
  /** The store that all holds belong to, or null if there are none. A snapshot can replace the store (S10). */
  #store: Holder | null = null;
  #checkAtMs = 0;

  /** @throws the errors of `Store.rangeList`, unless the revision is already held for this client. */
  async rangeList(
    owner: Owner,
    store: Holder,
    query: RangeQuery & { readonly revision: number },
  ): Promise<RangeList> {
    if (store !== this.#store) this.#releaseAll();
    this.#store = store;
    const hold = this.#holdOf(owner, store, query.revision);
    hold.reading += 1;
    try {
      return await hold.held.rangeList(query);
    } finally {
      hold.reading -= 1;
      hold.readMs = performance.now();
    }
  }

  /** Releases expired holds, or all holds if the disk has no spare space (W12). Page reads in progress still finish. */
  tick(nowMs: number, hasSpare: boolean): void {
    if (nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + CHECK_MS;
    if (!hasSpare) this.#releaseAll();
    for (const [owner, holds] of this.#holds)
      for (const [revision, { reading, readMs, sinceMs }] of holds)
        if (nowMs - sinceMs >= LIFETIME_MS_MAX || (reading === 0 && nowMs - readMs >= IDLE_MS))
          this.#release(owner, revision);
    // Drop the reference, so that a replaced store can be garbage collected.
    if (this.#holds.size === 0) this.#store = null;
  }

  disconnected(owner: Owner): void {
    for (const { held } of this.#holds.get(owner)?.values() ?? []) held.release();
    this.#holds.delete(owner);
  }

  #holdOf(owner: Owner, store: Holder, revision: number): Hold {
    const holds = this.#holds.get(owner) ?? new Map<number, Hold>();
    const nowMs = performance.now();
    const hold = holds.get(revision) ?? {
      held: store.hold(revision),
      sinceMs: nowMs,
      reading: 0,
      readMs: nowMs,
    };
    this.#holds.set(owner, holds);
    // Inserting the hold again moves it to the end of the map, as the most recently used.
    holds.delete(revision);
    holds.set(revision, hold);
    const [oldest = revision] = holds.keys();
    if (holds.size > REVISIONS_MAX) this.#release(owner, oldest);
    return hold;
  }

  #release(owner: Owner, revision: number): void {
    const holds = this.#holds.get(owner);
    holds?.get(revision)?.held.release();
    holds?.delete(revision);
    if (holds?.size === 0) this.#holds.delete(owner);
  }

  #releaseAll(): void {
    for (const owner of this.#holds.keys()) this.disconnected(owner);
    this.#store = null;
  }
}
