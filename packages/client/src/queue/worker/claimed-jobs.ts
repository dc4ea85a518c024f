import { performance } from "@raftkv/protocol/timers";
import { del, put } from "../../model/operations.js";
import { isOutage } from "../failures.js";
import type { Batcher } from "./batcher.js";
import type { Claim } from "../claims.js";
import type { JobRun } from "./job-run.js";
import type { QueueContext } from "../context.js";
import { isEntryName, nameOf } from "../layout.js";
import type { Entry } from "../layout.js";

const SPREAD = { min: 64, max: 1_024 };
const LEVEL_MAX = 6;
/** An entry that is won undoes this share of one that is lost, so about one entry in ten is lost. */
const RELIEF = 0.1;
const ROUND_MS_MAX = 50;

interface OwnClaim {
  readonly key: string;
  readonly size: number;
  readonly sentMs: number;
  /** The number of its entries that are neither lost nor gone, plus one until its own write is answered. */
  open: number;
}

type OnWon = (entry: Entry, isHeldBack: boolean) => JobRun;

interface Holding {
  readonly entry: Entry;
  readonly claim: OwnClaim;
  /** This is null until the watch shows that the entry was won. */
  run: JobRun | null;
  /** Whether a promotion may have begun before the claim arrived, so that the job must not begin (C21). */
  isHeldBack: boolean;
}

/**
 * The claims of one epoch, and the entries that they list. The watch alone decides whether an entry is won, lost or
 * gone, so it does not matter when the reply to a claim arrives, or whether it does.
 */
export class ClaimedJobs {
  readonly contention = new Contention();
  /** The number of entries that are claimed, but not yet known to be won or lost. */
  undecided = 0;
  readonly #context: QueueContext;
  readonly #epoch: string;
  readonly #batcher: Batcher;
  readonly #onWon: OnWon;
  readonly #byName = new Map<string, Holding>();
  /** The keys of claims that hold nothing any more. They are deleted along with the next claim. */
  readonly #spent = new Set<string>();
  readonly #open = new Set<string>();
  /** A claim's number is its time in microseconds, which tells since when its jobs are active. */
  #sequence = 0;

  constructor(context: QueueContext, epoch: string, batcher: Batcher, onWon: OnWon) {
    this.#context = context;
    this.#epoch = epoch;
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

  /** Rejects if the cluster refuses the claim. An earlier copy may have been applied, so the epoch must then end. */
  async claim(candidates: readonly Entry[], isDraining: () => boolean): Promise<void> {
    // A read can put an entry back into the backlog while the entry's claim is on its way.
    const entries = candidates.filter(({ name }) => !this.#byName.has(name));
    const { claim, claimed } = this.#context.layout;
    // A worker of 0.3.0 that recovered a reserved job would drop the fields that it does not know (C17).
    const reserved = entries.filter(({ name }) => !isEntryName(name));
    const plain = reserved.length === 0 ? entries : entries.filter(({ name }) => isEntryName(name));
    await Promise.all([this.#claim(claimed, reserved, isDraining), this.#claim(claim, plain, isDraining)]);
  }

  async #claim(prefix: string, entries: readonly Entry[], isDraining: () => boolean): Promise<void> {
    if (entries.length === 0) return;
    this.#sequence = Math.max(this.#sequence + 1, this.#context.clock.shownMs * 1000);
    const [key, size] = [`${prefix}${this.#epoch}/${this.#sequence}`, entries.length];
    const claim = { key, size, sentMs: performance.now(), open: size + 1 };
    this.#open.add(key);
    this.undecided += size;
    for (const entry of entries) this.#byName.set(entry.name, { entry, claim, run: null, isHeldBack: false });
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

  /** Must be called for every claim of any epoch, oldest first. */
  claimed({ key, epoch, versions }: Claim): void {
    // A late copy of a claim may arrive after the claim has been deleted.
    if (epoch === this.#epoch && !this.#open.has(key)) this.#spent.add(key);
    if (this.undecided === 0) return;
    const nowMs = performance.now();
    for (const version of versions) {
      const holding = this.#byName.get(nameOf(version));
      if (holding?.run !== null || holding.entry.version !== version) continue;
      const { claim, entry } = holding;
      const isLost = key !== claim.key;
      this.contention.record(isLost, claim.size, nowMs - claim.sentMs);
      if (isLost) this.#drop(holding);
      else [holding.run, this.undecided] = [this.#onWon(entry, holding.isHeldBack), this.undecided - 1];
    }
  }

  /** Notes that an entry was deleted or rewritten at `revision`. */
  changed(name: string, revision: number): void {
    const holding = this.#byName.get(name);
    // The entry may come from a page that was ahead of the watch.
    if (holding !== undefined && revision > holding.entry.revision) this.#drop(holding);
  }

  /** Notes that an entry's key under `delay` was written at `revision`. */
  delayed(name: string, revision: number): void {
    const holding = this.#byName.get(name);
    if (holding !== undefined && revision > holding.entry.revision) holding.isHeldBack = true;
  }

  /** Does not wait out an outage. The next call tries again, or the other workers do when this epoch has ended. */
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

/** Keeps workers from all claiming the same jobs. A worker that loses no claims takes the jobs in order, at once. */
class Contention {
  #level = 0;
  #roundMs = 0;

  /** Returns the number of leading jobs among which to choose `count`. */
  spread(count: number): number {
    if (this.#level === 0) return count;
    return Math.max(count, SPREAD.min, Math.min(SPREAD.max, Math.ceil(2 * count * 2 ** this.#level)));
  }

  /** Returns a time to wait when there are too few jobs to choose among, in which the watch reports others' claims. */
  hesitationMs(): number {
    return Math.random() * this.#level * 4 * this.#roundMs;
  }

  /** Records the outcome of one entry of a claim that listed `claimSize` entries and was sent `roundMs` ago. */
  record(isLost: boolean, claimSize: number, roundMs: number): void {
    this.#level = Math.max(0, Math.min(LEVEL_MAX, this.#level + (isLost ? 1 : -RELIEF) / claimSize));
    this.#roundMs = Math.min(roundMs, ROUND_MS_MAX);
  }
}
