import { performance } from "@raftkv/protocol/timers";
import { del, put } from "../model/operations.js";
import { isOutage } from "./batcher.js";
import type { Batcher } from "./batcher.js";
import type { Claim } from "./claims.js";
import { Contention } from "./contention.js";
import type { JobRun } from "./job-run.js";
import { nameOf } from "./layout.js";
import type { Entry } from "./layout.js";

interface OwnClaim {
  readonly key: string;
  readonly size: number;
  readonly sentMs: number;
  /** The number of its entries that are neither lost nor gone, plus one until its own write is answered. */
  open: number;
}

interface Holding {
  readonly entry: Entry;
  readonly claim: OwnClaim;
  /** This is null until the watch shows that the entry was won. */
  run: JobRun | null;
}

/**
 * The claims of one shift, and the entries that they list. The watch alone decides whether an entry is won, lost or
 * gone, so it does not matter when the reply to a claim arrives, or whether it does.
 */
export class Holdings {
  readonly contention = new Contention();
  /** The number of entries that are claimed, but not yet known to be won or lost. */
  undecided = 0;
  readonly #prefix: string;
  readonly #batcher: Batcher;
  readonly #onWon: (entry: Entry) => JobRun;
  readonly #byName = new Map<string, Holding>();
  /** The keys of claims that hold nothing any more. They are deleted along with the next claim. */
  readonly #spent = new Set<string>();
  readonly #open = new Set<string>();
  #sequence = 0;

  constructor(prefix: string, batcher: Batcher, onWon: (entry: Entry) => JobRun) {
    this.#prefix = prefix;
    this.#batcher = batcher;
    this.#onWon = onWon;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** Returns whether the entry is claimed, and not yet known to be lost or gone. */
  has(entry: Entry): boolean {
    return this.#byName.get(entry.name)?.entry === entry;
  }

  entries(): Entry[] {
    return Array.from(this.#byName.values(), ({ entry }) => entry);
  }

  /** Rejects if the cluster refuses the claim. An earlier copy may have been applied, so the shift must then end. */
  async claim(candidates: readonly Entry[], isDraining: () => boolean): Promise<void> {
    // A read can put an entry back into the backlog while the entry's claim is on its way.
    const entries = candidates.filter(({ name }) => !this.#byName.has(name));
    if (entries.length === 0) return;
    const [key, size] = [this.#prefix + (this.#sequence += 1), entries.length];
    const claim = { key, size, sentMs: performance.now(), open: size + 1 };
    this.#open.add(key);
    this.undecided += size;
    for (const entry of entries) this.#byName.set(entry.name, { entry, claim, run: null });
    void this.deleteSpent();
    const operation = put(key, entries.map(({ version }) => version).join("\n"));
    const isNeedless = (mayHaveBeenApplied: boolean): boolean => !mayHaveBeenApplied && isDraining();
    try {
      await this.#batcher.commit({ operation, isNeedless });
    } catch (error) {
      if (!isOutage(error)) throw error;
      for (const holding of this.#byName.values()) if (holding.claim === claim) this.#drop(holding);
    }
    this.#settle(claim);
  }

  /** Must be called for every claim of any shift, oldest first. */
  claimed({ key, versions }: Claim): void {
    // A late copy of a claim may arrive after the claim has been deleted.
    if (key.startsWith(this.#prefix) && !this.#open.has(key)) this.#spent.add(key);
    if (this.undecided === 0) return;
    const nowMs = performance.now();
    for (const version of versions) {
      const holding = this.#byName.get(nameOf(version));
      if (holding?.run !== null || holding.entry.version !== version) continue;
      const { claim, entry } = holding;
      const isLost = key !== claim.key;
      this.contention.record(isLost, claim.size, nowMs - claim.sentMs);
      if (isLost) this.#drop(holding);
      else [holding.run, this.undecided] = [this.#onWon(entry), this.undecided - 1];
    }
  }

  /** Notes that an entry was deleted or rewritten at `revision`. */
  changed(name: string, revision: number): void {
    const holding = this.#byName.get(name);
    // The entry may come from a page that was ahead of the watch.
    if (holding !== undefined && revision > holding.entry.revision) this.#drop(holding);
  }

  /** Does not wait out an outage. The next call tries again, or the other workers do when this shift has ended. */
  async deleteSpent(): Promise<void> {
    const remove = (key: string): Promise<unknown> => {
      this.#spent.delete(key);
      const step = { operation: del(key), isNeedless: () => true };
      return this.#batcher.commit(step).catch(() => this.#spent.add(key));
    };
    await Promise.all([...this.#spent].map(remove));
  }

  #drop({ claim, entry, run }: Holding): void {
    this.#byName.delete(entry.name);
    if (run === null) this.undecided -= 1;
    else run.entryGone();
    this.#settle(claim);
  }

  #settle(claim: OwnClaim): void {
    claim.open -= 1;
    if (claim.open > 0) return;
    this.#open.delete(claim.key);
    this.#spent.add(claim.key);
  }
}
