import type { HeldRevision, RangeList, RangeQuery, Store } from "@raftkv/store";
import { performance } from "@raftkv/protocol/timers";

/** How long a client may take with one page before it asks for the next one. */
const IDLE_MS = 60_000;
/** One that reads the same revision again and again must not keep the history behind it for good. */
const HELD_MS = 24 * 60 * 60 * 1_000;
/** Revisions of one client (C7). */
const REVISIONS_MAX = 16;
/** How often it is looked who has gone on. */
const LOOK_MS = 1_000;

interface Hold {
  readonly held: HeldRevision;
  readonly sinceMs: number;
  /** Pages that are being read. */
  reading: number;
  /** When the last one was. */
  readMs: number;
}

/**
 * Revisions that clients read by name. Whoever reads a large range asks for one page after the other, all at the revision of the first: an export may take
 * hours, and history is compacted meanwhile. So what stands there is held for that client, as long as it goes on and is connected. To others it is compacted (S8).
 */
export class HeldRevisions<Owner extends object> {
  /** By revision; what was asked for last stands last. */
  readonly #holds = new Map<Owner, Map<number, Hold>>();
  /** That they all are of; null: there are none. A snapshot may take its place (S10). */
  #store: Pick<Store, "hold"> | null = null;
  #lookAtMs = 0;

  /** @throws what `Store.rangeList` does, of a revision that is not held for this client. */
  async rangeList(
    owner: Owner,
    store: Pick<Store, "hold">,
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

  /**
   * Lets go of what nobody goes on with, and of everything where the disk has no room to spare: who compacts history then wants its room (W12). What is being read
   * is read to the end of its page in any case.
   */
  tick(nowMs: number, hasSpare: boolean): void {
    if (nowMs < this.#lookAtMs) return;
    this.#lookAtMs = nowMs + LOOK_MS;
    if (!hasSpare) this.#releaseAll();
    for (const [owner, holds] of this.#holds)
      for (const [revision, { reading, readMs, sinceMs }] of holds)
        if (nowMs - sinceMs >= HELD_MS || (reading === 0 && nowMs - readMs >= IDLE_MS))
          this.#release(owner, revision);
    // It may be closed by now, and has much in memory.
    if (this.#holds.size === 0) this.#store = null;
  }

  /** It is gone. */
  disconnected(owner: Owner): void {
    for (const { held } of this.#holds.get(owner)?.values() ?? []) held.release();
    this.#holds.delete(owner);
  }

  #holdOf(owner: Owner, store: Pick<Store, "hold">, revision: number): Hold {
    const holds = this.#holds.get(owner) ?? new Map<number, Hold>();
    const nowMs = performance.now();
    const hold = holds.get(revision) ?? {
      held: store.hold(revision),
      sinceMs: nowMs,
      reading: 0,
      readMs: nowMs,
    };
    this.#holds.set(owner, holds);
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
