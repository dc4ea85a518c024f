// Keeps a job that crashes its worker from using up the attempts of other jobs (C15).
//
// A job whose worker has died is a "suspect". With each crash it may run beside fewer other suspects, and it begins its
// last attempt alone. A crash costs every claimed job an attempt, even one that has not begun, so the limits apply to
// claiming. An "epoch" is a worker under one lease.
import { performance } from "@raftkv/base/timers";
import { decodeJob } from "../layout.js";
import type { Entry } from "../layout.js";
import type { Choice } from "./choice.js";

/** How long a worker stops claiming, both to become idle for a suspect and while that suspect runs alone. */
const PATIENCE_MS = 30_000;
/** After a suspect has run alone for this long, even jobs on their last attempt may join it. */
const STARVATION_MS = 10 * PATIENCE_MS;
/** The limit of a suspect that shares its worker with no job at all. */
const ALONE = 0;
/** The start of a stored job whose header has no id and no failed attempt. Most are like this, and are not parsed. */
const NEVER_FAILED = Buffer.from("[null,0,");

/** Asks for `count` of the first `due` jobs, drawn at random from the first `among`. `among: 0` takes them in order. */
type TimedChoice = Choice & { nowMs: number };
type Choose = (choice: TimedChoice, admits: (entry: Entry) => boolean) => Entry[];

interface Claimed {
  readonly isEmpty: boolean;
  has(entry: Entry): boolean;
}

interface Suspect {
  readonly entry: Entry;
  /** The number of suspects that the worker may hold while it holds this one. */
  readonly limit: number;
}

/**
 * The state of one `take`. It is "empty" until a job is admitted, and then "filling". No further job is admitted once a
 * suspect runs "alone", or is "waiting" for the workers to become idle.
 */
type Admission = "empty" | "filling" | "alone" | "waiting";

function hasSpareAttempt({ value }: Entry): boolean {
  const { attempts, failed } = decodeJob(value);
  return attempts - failed > 1;
}

/**
 * Decides which of the due jobs an epoch may claim beside those that it holds. It is in one of three states:
 * - Normally it claims any job, and suspects up to the strictest of their limits.
 * - It is waiting (`#waitingSinceMs`) once it meets a suspect that must run alone. It claims no job behind that one
 *   until all `#epochs` are idle, or until `#patienceMs` has passed.
 * - While one of `#epochs` holds such a suspect (`#holdsOneAlone`), none of them claims anything for `PATIENCE_MS`.
 */
export class Isolation {
  readonly #concurrency: number;
  /** The instances of all this client's workers on the queue, which share a process and so crash together. */
  readonly #epochs: Set<Isolation>;
  readonly #claimedJobs: Claimed;
  readonly #runs: ReadonlySet<unknown>;
  #suspects: Suspect[] = [];
  /** The time since which the epoch has claimed nothing for the sake of a suspect, or null. */
  #waitingSinceMs: number | null = null;
  #patienceMs = PATIENCE_MS;
  #aloneSinceMs = 0;
  /**
   * One "is it still running?" check for each job that outlasted the last wait. Such a job may never end, so the epoch
   * does not wait for idleness again until they all have.
   */
  #slowJobChecks: (() => boolean)[] = [];

  constructor(
    config: { readonly concurrency: number; readonly context: { readonly epochs: Set<Isolation> } },
    claimedJobs: Claimed,
    runs: ReadonlySet<unknown>,
  ) {
    this.#concurrency = config.concurrency;
    this.#epochs = config.context.epochs.add(this);
    this.#claimedJobs = claimedJobs;
    this.#runs = runs;
  }

  leave(): void {
    this.#epochs.delete(this);
  }

  /**
   * Counts the jobs that `take` would return, by running it on a backlog that only peeks. The suspects that this dry
   * run records are not claimed, so the next `take` forgets them.
   */
  count(backlog: { peek: Choose }, choice: Omit<TimedChoice, "among">): number {
    const waitingSinceMs = this.#waitingSinceMs;
    const peeking: { take: Choose } = { take: (...given) => backlog.peek(...given) };
    const { length } = this.take(peeking, { ...choice, among: 0 });
    // The dry run may have ended the wait for a suspect, which only its real claim should do.
    if (length > 0) this.#waitingSinceMs ??= waitingSinceMs;
    return length;
  }

  /** Removes from the backlog the jobs that may be claimed now. The caller must claim them at once. */
  take(backlog: { take: Choose }, choice: TimedChoice): Entry[] {
    this.#suspects = this.#suspects.filter(({ entry }) => this.#claimedJobs.has(entry));
    const isolatingEpoch = [...this.#epochs].find((epoch) => epoch.#holdsOneAlone);
    if (isolatingEpoch === undefined) return this.#takeWithinLimits(backlog, choice);
    // The suspect may hang, or depend on another job. After `PATIENCE_MS`, jobs with an attempt to spare may therefore
    // join it. Much later, so may jobs on their last attempt, which would otherwise starve.
    const aloneMs = performance.now() - isolatingEpoch.#aloneSinceMs;
    if (aloneMs <= PATIENCE_MS) return [];
    const mayJoin = (entry: Entry): boolean =>
      this.#limitOf(entry) === null && (aloneMs > STARVATION_MS || hasSpareAttempt(entry));
    return backlog.take(choice, mayJoin);
  }

  /** Takes jobs while no suspect runs alone. The backlog offers each candidate to `admits`, in order. */
  #takeWithinLimits(backlog: { take: Choose }, choice: TimedChoice): Entry[] {
    const mayWait = this.#mayWait();
    let admission = "empty" as Admission;
    const admits = (entry: Entry): boolean => {
      if (admission === "alone" || admission === "waiting") return false;
      const limit = this.#limitOf(entry);
      if (limit !== ALONE) {
        const isAdmitted = limit === null || this.#admitBesideOthers(entry, limit);
        if (isAdmitted) admission = "filling";
        return isAdmitted;
      }
      if (admission === "empty" && this.#admitAlone(entry)) admission = "alone";
      else if (mayWait) admission = "waiting";
      return admission === "alone";
    };
    // A random choice might miss the suspect that the epoch is waiting for.
    const taken = backlog.take(this.#waitingSinceMs === null ? choice : { ...choice, among: 0 }, admits);
    if (admission === "waiting") this.#waitingSinceMs ??= performance.now();
    else this.#waitingSinceMs = null;
    return taken;
  }

  /** Records a suspect, unless that would exceed its own limit or that of a suspect which the epoch holds. */
  #admitBesideOthers(entry: Entry, limit: number): boolean {
    const strictestLimit = this.#suspects.reduce((least, other) => Math.min(least, other.limit), limit);
    if (this.#suspects.length >= strictestLimit) return false;
    this.#suspects.push({ entry, limit });
    return true;
  }

  /** Records a suspect that must run alone, unless one of the epochs is busy. */
  #admitAlone(entry: Entry): boolean {
    if (![...this.#epochs].every((epoch) => epoch.#isIdle)) return false;
    this.#patienceMs = PATIENCE_MS;
    this.#aloneSinceMs = performance.now();
    this.#suspects.push({ entry, limit: ALONE });
    return true;
  }

  get #isIdle(): boolean {
    return this.#claimedJobs.isEmpty && this.#runs.size === 0;
  }

  get #holdsOneAlone(): boolean {
    return this.#suspects.some(({ entry, limit }) => limit === ALONE && this.#claimedJobs.has(entry));
  }

  /** Returns whether the epoch may stop claiming for a suspect. Each wait that times out doubles the next one. */
  #mayWait(): boolean {
    if (this.#waitingSinceMs !== null && performance.now() - this.#waitingSinceMs > this.#patienceMs) {
      this.#patienceMs *= 2;
      this.#slowJobChecks = [...this.#epochs].flatMap((epoch) =>
        Array.from(epoch.#runs, (run) => () => epoch.#runs.has(run)),
      );
    }
    if (this.#slowJobChecks.length > 0)
      this.#slowJobChecks = this.#slowJobChecks.filter((isRunning) => isRunning());
    return this.#slowJobChecks.length === 0;
  }

  /** Returns the job's `Suspect.limit`, or null if the job is not a suspect. */
  #limitOf({ value }: Entry): number | null {
    if (NEVER_FAILED.every((byte, at) => value[at] === byte)) return null;
    const { attempts, crashes = 0, failed } = decodeJob(value);
    if (crashes === 0) return null;
    const spareAttempts = attempts - failed - 1;
    if (spareAttempts <= 0) return ALONE;
    // Each crash halves the limit, or lowers it faster if few attempts are left, so that few jobs end up running alone.
    // `geometricLimit` falls by the same factor with each crash, from the concurrency to 1 when no attempt is spare.
    const geometricLimit = Math.round(this.#concurrency ** (spareAttempts / (spareAttempts + crashes)));
    return Math.max(1, Math.min(geometricLimit, Math.ceil(this.#concurrency / 2 ** crashes)));
  }
}
