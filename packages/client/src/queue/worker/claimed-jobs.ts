// A worker claims jobs by writing a key that lists their entries (their keys under `due`). Several workers may list the
// same entry: the oldest claim "wins" it, and the others "lose" it. An entry is "gone" once it is deleted or rewritten.
// An epoch is a worker under one lease. ../claims.ts has the rules.
import { performance } from "@raftkv/base/timers";
import { del, put } from "../../model/operations.js";
import { willPass } from "../../base/passing.js";
import type { Batcher } from "./batcher.js";
import type { Claim } from "../claims.js";
import type { JobRun } from "./job-run.js";
import type { QueueContext } from "../context.js";
import { nameOf } from "../layout.js";
import type { Entry } from "../layout.js";

/** Under contention, a worker chooses at random among this many of the first due jobs. */
const SPREAD = { min: 64, max: 1_024 };
const LEVEL_MAX = 6;
/** A won entry lowers the contention level by this fraction of what a lost one adds, so about one in ten is lost. */
const RELIEF = 0.1;
const ROUND_MS_MAX = 50;

type Context = Pick<QueueContext, "layout"> & { readonly clock: Pick<QueueContext["clock"], "shownMs"> };

interface OwnClaim {
  readonly key: string;
  readonly size: number;
  readonly sentMs: number;
  /** The number of its entries that are neither lost nor gone, plus one until its own write is answered. */
  open: number;
}

type OnWon = (entry: Entry, isHeldBack: boolean) => Pick<JobRun, "entryGone">;

interface ClaimedEntry {
  readonly entry: Entry;
  readonly claim: OwnClaim;
  /** This is null until the watch shows that the entry was won. */
  run: ReturnType<OnWon> | null;
  /**
   * Whether `queue.promote` may have begun to move the job before the claim arrived. The job must then not begin (C21).
   */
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
  readonly #context: Context;
  readonly #epoch: string;
  readonly #batcher: Pick<Batcher, "commit">;
  readonly #onWon: OnWon;
  readonly #byName = new Map<string, ClaimedEntry>();
  /** The keys of claims that hold nothing any more. They are deleted along with the next claim. */
  readonly #spentClaimKeys = new Set<string>();
  /** The keys of the claims that are unanswered, or still have an entry that is neither lost nor gone. */
  readonly #openClaimKeys = new Set<string>();
  /** The number in the last claim's key. It is a time in microseconds, which shows since when the jobs are active. */
  #sequence = 0;

  constructor(context: Context, epoch: string, batcher: Pick<Batcher, "commit">, onWon: OnWon) {
    this.#context = context;
    this.#epoch = epoch;
    this.#batcher = batcher;
    this.#onWon = onWon;
  }

  get isEmpty(): boolean {
    return this.#openClaimKeys.size === 0;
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
    if (entries.length === 0) return;
    this.#sequence = Math.max(this.#sequence + 1, this.#context.clock.shownMs * 1000);
    const key = `${this.#context.layout.claim}${this.#epoch}/${this.#sequence}`;
    const size = entries.length;
    const claim = { key, size, sentMs: performance.now(), open: size + 1 };
    this.#openClaimKeys.add(key);
    this.undecided += size;
    for (const entry of entries) this.#byName.set(entry.name, { entry, claim, run: null, isHeldBack: false });
    void this.deleteSpent();
    const operation = put(key, entries.map(({ version }) => version).join("\n"));
    const isNeedless = (mayHaveBeenApplied: boolean): boolean => !mayHaveBeenApplied && isDraining();
    try {
      await this.#batcher.commit({ operation, isNeedless });
    } catch (error) {
      // The batcher gives up in an outage only if `isNeedless` holds, so the claim was then never applied.
      if (!willPass(error)) throw error;
      for (const claimedEntry of this.#byName.values())
        if (claimedEntry.claim === claim) this.#drop(claimedEntry);
    }
    this.#countDown(claim);
  }

  /** Decides which own entries a claim wins or takes away. It must see every worker's claims, oldest first. */
  claimed({ key, epoch, versions }: Claim): void {
    // A late copy of a claim may arrive after the claim has been deleted.
    if (epoch === this.#epoch && !this.#openClaimKeys.has(key)) this.#spentClaimKeys.add(key);
    if (this.undecided === 0) return;
    const nowMs = performance.now();
    for (const version of versions) {
      const claimedEntry = this.#byName.get(nameOf(version));
      // Only this worker's undecided entries matter, and only in the version that the claim lists.
      const isUndecided = claimedEntry !== undefined && claimedEntry.run === null;
      if (!isUndecided || claimedEntry.entry.version !== version) continue;
      const { claim, entry } = claimedEntry;
      const isLost = key !== claim.key;
      this.contention.record(isLost, claim.size, nowMs - claim.sentMs);
      if (isLost) this.#drop(claimedEntry);
      else {
        claimedEntry.run = this.#onWon(entry, claimedEntry.isHeldBack);
        this.undecided -= 1;
      }
    }
  }

  /** Notes that an entry was deleted or rewritten at `revision`. */
  changed(name: string, revision: number): void {
    const claimedEntry = this.#byName.get(name);
    // The entry may come from a page that was ahead of the watch.
    if (claimedEntry !== undefined && revision > claimedEntry.entry.revision) this.#drop(claimedEntry);
  }

  /** Notes that an entry's key under `delay` was written at `revision`. */
  delayed(name: string, revision: number): void {
    const claimedEntry = this.#byName.get(name);
    if (claimedEntry !== undefined && revision > claimedEntry.entry.revision) claimedEntry.isHeldBack = true;
  }

  /** Deletes the spent claims, without retries. The next call tries again, or other workers do after this epoch. */
  async deleteSpent(): Promise<void> {
    const remove = (key: string): Promise<unknown> => {
      this.#spentClaimKeys.delete(key);
      const step = { operation: del(key), isNeedless: () => true };
      return this.#batcher.commit(step).catch(() => this.#spentClaimKeys.add(key));
    };
    await Promise.all([...this.#spentClaimKeys].map(remove));
  }

  #drop({ claim, entry, run }: ClaimedEntry): void {
    this.#byName.delete(entry.name);
    if (run === null) this.undecided -= 1;
    else run.entryGone();
    this.#countDown(claim);
  }

  #countDown(claim: OwnClaim): void {
    claim.open -= 1;
    if (claim.open > 0) return;
    this.#openClaimKeys.delete(claim.key);
    this.#spentClaimKeys.add(claim.key);
  }
}

/**
 * Keeps workers from all claiming the same jobs. Lost entries raise a level, which widens the random choice of jobs and
 * lengthens a random wait. At level 0, a worker takes the jobs in order and at once.
 */
class Contention {
  #level = 0;
  #roundMs = 0;

  /** Returns the number of leading jobs among which to choose `count`. */
  spread(count: number): number {
    if (this.#level === 0) return count;
    return Math.max(count, SPREAD.min, Math.min(SPREAD.max, Math.ceil(2 * count * 2 ** this.#level)));
  }

  /** Returns a random wait for when there are too few jobs to choose among. Others' claims can arrive meanwhile. */
  hesitationMs(): number {
    return Math.random() * this.#level * 4 * this.#roundMs;
  }

  /** Records the outcome of one entry of a claim that listed `claimSize` entries and was sent `roundMs` ago. */
  record(isLost: boolean, claimSize: number, roundMs: number): void {
    this.#level = Math.max(0, Math.min(LEVEL_MAX, this.#level + (isLost ? 1 : -RELIEF) / claimSize));
    this.#roundMs = Math.min(roundMs, ROUND_MS_MAX);
  }
}
