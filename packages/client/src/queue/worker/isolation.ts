// Keeps a job that crashes its worker from using up the attempts of other jobs (C15).
//
// A job whose worker has died is a "suspect". With each crash it may run beside fewer other suspects, and it begins its
// last attempt alone. A crash costs every claimed job an attempt, even one that has not begun, so the limits apply to
// claiming. An "epoch" is a worker under one lease.
import { performance } from "@raftkv/protocol/timers";
import type { Backlog } from "./backlog.js";
import type { ClaimedJobs } from "./claimed-jobs.js";
import type { WorkerConfig } from "./config.js";
import { decodeJob } from "../layout.js";
import type { Entry } from "../layout.js";

/** How long a worker stops claiming, both to become idle for a suspect and while that suspect runs alone. */
const PATIENCE_MS = 30_000;
/** The limit of a suspect that shares its worker with no job at all. */
const ALONE = 0;
/** Most entries begin like this, and need not be parsed. */
const NEVER_FAILED = Buffer.from("[null,0,");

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

/** Decides which of the due jobs an epoch may claim beside those that it holds. */
export class Isolation {
  readonly #concurrency: number;
  /** The instances of all this client's workers on the queue, which share a process and so crash together. */
  readonly #epochs: Set<Isolation>;
  readonly #claimedJobs: ClaimedJobs;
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

  constructor(config: WorkerConfig, claimedJobs: ClaimedJobs, runs: ReadonlySet<unknown>) {
    this.#concurrency = config.concurrency;
    this.#epochs = config.context.epochs.add(this);
    this.#claimedJobs = claimedJobs;
    this.#runs = runs;
  }

  leave(): void {
    this.#epochs.delete(this);
  }

  /** Counts the jobs that `take` would return, and leaves them in the backlog. */
  count(backlog: Backlog, choice: Omit<Parameters<Backlog["take"]>[0], "among">): number {
    const waitingSinceMs = this.#waitingSinceMs;
    const { length } = this.take({ take: (...given) => backlog.peek(...given) }, { ...choice, among: 0 });
    // The wait for a suspect ends only with its claim.
    if (length > 0) this.#waitingSinceMs ??= waitingSinceMs;
    return length;
  }

  /**
   * Removes from the backlog the jobs that may be claimed now. The caller must claim them at once. The backlog may pick
   * at random among the first `choice.among` jobs, so `among: 0` takes them in order.
   */
  take(backlog: Pick<Backlog, "take">, choice: Parameters<Backlog["take"]>[0]): Entry[] {
    this.#suspects = this.#suspects.filter(({ entry }) => this.#claimedJobs.has(entry));
    const isolatingEpoch = [...this.#epochs].find((epoch) => epoch.#holdsOneAlone);
    if (isolatingEpoch === undefined) return this.#takeWithinLimits(backlog, choice);
    // The suspect may hang, or depend on another job. After `PATIENCE_MS`, jobs with an attempt to spare may therefore
    // join it. Much later, so may jobs on their last attempt, which would otherwise starve.
    const aloneMs = performance.now() - isolatingEpoch.#aloneSinceMs;
    if (aloneMs <= PATIENCE_MS) return [];
    const mayJoin = (entry: Entry): boolean =>
      this.#limitOf(entry) === null && (aloneMs > 10 * PATIENCE_MS || hasSpareAttempt(entry));
    return backlog.take(choice, mayJoin);
  }

  /** Takes jobs while no suspect runs alone. */
  #takeWithinLimits(backlog: Pick<Backlog, "take">, choice: Parameters<Backlog["take"]>[0]): Entry[] {
    const mayWait = this.#mayWait();
    let admission = "empty" as Admission;
    const admits = (entry: Entry): boolean => {
      if (admission === "alone" || admission === "waiting") return false;
      const limit = this.#limitOf(entry);
      if (limit === ALONE) {
        const canRunAlone = admission === "empty" && [...this.#epochs].every((epoch) => epoch.#isIdle);
        if (!canRunAlone) {
          if (mayWait) admission = "waiting";
          return false;
        }
        this.#patienceMs = PATIENCE_MS;
        this.#aloneSinceMs = performance.now();
      } else if (limit !== null && this.#suspects.length >= this.#strictestLimit(limit)) {
        return false;
      }
      if (limit !== null) this.#suspects.push({ entry, limit });
      admission = limit === ALONE ? "alone" : "filling";
      return true;
    };
    // A random choice might miss the suspect that the epoch is waiting for.
    const taken = backlog.take(this.#waitingSinceMs === null ? choice : { ...choice, among: 0 }, admits);
    if (admission === "waiting") this.#waitingSinceMs ??= performance.now();
    else this.#waitingSinceMs = null;
    return taken;
  }

  get #isIdle(): boolean {
    return this.#claimedJobs.isEmpty && this.#runs.size === 0;
  }

  get #holdsOneAlone(): boolean {
    return this.#suspects.some(({ entry, limit }) => limit === ALONE && this.#claimedJobs.has(entry));
  }

  #strictestLimit(limit: number): number {
    return this.#suspects.reduce((least, other) => Math.min(least, other.limit), limit);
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
