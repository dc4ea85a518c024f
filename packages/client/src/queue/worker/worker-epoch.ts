import { DEADLINE_MS_MAX, RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { RENEWALS } from "../../base/renewals.js";
import type { Lease } from "../../model/lease.js";
import { del } from "../../model/operations.js";
import { backoffMs } from "../../base/backoff.js";
import type { WatchEvent } from "../../watch/event-batch.js";
import { Claims, readVersions } from "../claims.js";
import type { Claim } from "../claims.js";
import { patiently, willPass } from "../../base/passing.js";
import type { Entry } from "../layout.js";
import { Backlog } from "./backlog.js";
import { Batcher, leaseEnded } from "./batcher.js";
import type { RunContext, WorkerConfig } from "./config.js";
import { HeldJob } from "./held-job.js";
import { ClaimedJobs } from "./claimed-jobs.js";
import { Isolation } from "./isolation.js";
import { Permits } from "./permits.js";
import { Starter } from "./starter.js";
import type { Running } from "./starter.js";
import { ScheduleRunner } from "./schedule-runner.js";

export const RETRY_MS = { first: 50, last: 5_000 };
/** The timeout is long because the node may have to skip the deleted keys of millions of finished jobs. */
const READ_TIMEOUT_MS = 120_000;
/** The next page is read while this many jobs are still in view, so that the handlers need not wait for it. */
const READ_AHEAD = 256;
/** The polling interval while `Isolation` admits no due job, because some job is suspected of crashing workers. */
const PASSED_OVER_MS = 100;
/** Reading on past such suspects stops at this many cached jobs, so that another page still fits in the backlog. */
const PASSED_OVER_MAX = 3_072;
const CLAIM_ENTRIES_MAX = 128;
const CLAIM_BYTES_PER_ENTRY = 64;

/** The state of the queue that one watch keeps up to date. */
interface View {
  readonly claims: Claims;
  readonly backlog: Backlog;
  readonly scheduleRunner: ScheduleRunner;
  /** The claims of dead workers whose jobs this epoch is returning to the queue. */
  readonly recovering: Set<Claim>;
}

function notReturned(): RaftKvError {
  return new RaftKvError("TIMEOUT", "the closed worker could not return its jobs, so their attempts count");
}

/**
 * An epoch is the work that a worker does under one lease. Every event calls `wake`, and `#advance` then does whatever
 * is possible. A job passes through these parts:
 * - `Backlog` caches the unclaimed jobs, and one watch keeps it up to date.
 * - `Permits` (the rate limit) and `Isolation` (jobs that may crash workers) decide which may be claimed.
 * - `ClaimedJobs` writes the claims, and learns from the watch which jobs this worker has won.
 * - `Starter` runs their handlers. Each start uses one permit, which the epoch obtains before it claims the job.
 *
 * The epoch also adds the jobs of due schedules, and recovers "orphans", the claims of dead workers.
 *
 * It ends in one of two ways. After `drain`, it claims nothing more, and `#finish` runs once its jobs have ended. If it
 * loses its lease or cannot go on, `#abandon` ends it at once. Both abort `#stop`.
 */
export class WorkerEpoch {
  /** Resolves when the lease is lost or given up, or when the jobs are finished after `drain`. */
  readonly ended: Promise<void>;
  /** Whether the epoch has ended with all its jobs finished, so that its lease can be revoked. */
  isDrained = false;
  readonly #shared: RunContext;
  readonly #name: string;
  readonly #running: Running;
  readonly #stop = new AbortController();
  readonly #claimedJobs: ClaimedJobs;
  readonly #isolation: Isolation;
  readonly #permits: Permits | null;
  readonly #starter: Starter;
  /** Null while no watch is running. */
  #view: View | null = null;
  /** Whether `#follow` is reading a view or watching it. */
  #isFollowing = false;
  #mayHaveOrphans = false;
  #failures = 0;
  /** The epoch looks for no new work before this time, after a failure or while it hesitates to claim. */
  #restUntilMs = 0;
  /** Whether the queue is paused. It is kept here so that it stays known while `#view` is null. */
  #isPaused = false;
  /** Whether the next claim has already had its random wait. */
  #hasHesitated = false;
  #isReadingClock = false;
  #isDraining = false;
  /** Set once the `graceMs` of `close` has passed. It limits the time for returning the jobs. */
  #deadline: Timer | null = null;
  #isAdvanceScheduled = false;
  #timer: Timer | null = null;
  #wakeAtMs = Infinity;

  /** The key of `name` under `claimer` must have been attached to the lease. */
  constructor(config: WorkerConfig, name: string, lease: Lease, running: Running) {
    const { context, report } = config;
    const signal = patiently(this.#stop.signal);
    const abandon = (reason: unknown): void => this.#abandon(reason);
    const key = context.layout.claimer + name;
    const batcher = new Batcher(context, { key, signal, report: (error) => report(error, null), abandon });
    this.#shared = {
      ...config,
      batcher,
      lease,
      renewals: lease[RENEWALS],
      signal,
      wake: () => this.wake(),
      mayKeep: ({ isBrief }) =>
        config.rate === null &&
        !this.#isDraining &&
        (isBrief || this.#view?.backlog.countDue(context.clock.latestMs) === 0),
      abandon,
    };
    this.#name = name;
    this.#running = running;
    this.#permits = config.rate === null ? null : new Permits(context, config.rate);
    this.#starter = new Starter(this.#shared, running, this.#permits);
    this.#claimedJobs = new ClaimedJobs(context, name, batcher, (...won) => this.#starter.add(...won));
    this.#isolation = new Isolation(config, this.#claimedJobs, running.runs);
    this.ended = new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    lease.signal.addEventListener("abort", () => this.#abandon(lease.signal.reason));
    if (lease.signal.aborted) this.#abandon(lease.signal.reason);
    this.wake();
  }

  /** Claims no more jobs. Once the grace is over, the jobs that have not begun return to the queue. */
  drain({ isOutOfGrace }: { readonly isOutOfGrace: boolean }): void {
    this.#isDraining = true;
    // A full disk renews the lease but refuses the jobs' return, so only this timer bounds the wait.
    if (isOutOfGrace && !this.#stop.signal.aborted)
      this.#deadline ??= setTimeout(() => this.#abandon(notReturned()), this.#shared.lease.ttlMs);
    this.wake();
  }

  /** Everything that happens in one event-loop turn is dealt with together, so that claims come in batches. */
  wake(): void {
    if (this.#isAdvanceScheduled) return;
    this.#isAdvanceScheduled = true;
    setImmediate(() => {
      this.#isAdvanceScheduled = false;
      this.#advance();
    });
  }

  #advance(): void {
    if (this.#stop.signal.aborted || this.isDrained) return;
    clearTimeout(this.#timer);
    this.#wakeAtMs = Infinity;
    if (this.#view?.claims.isAlive(this.#name) === false) return this.#abandon(leaseEnded());
    // The watch shows a pause before any claim that was made during it (C18).
    if (this.#isPaused || this.#deadline !== null) this.#starter.giveBack();
    else this.#starter.start();
    if (this.#isDraining && this.#claimedJobs.isEmpty && this.#running.runs.size === 0)
      return void this.#finish();
    const restMs = this.#restUntilMs - performance.now();
    if (restMs > 0) this.#wakeIn(restMs);
    else if (!this.#isFollowing) this.#wakeAfter(this.#follow());
    else if (this.#view !== null) this.#findWork(this.#view);
  }

  #findWork(view: View): void {
    if (this.#mayHaveOrphans && !this.#isDraining) this.#recoverOrphans(view);
    if (this.#isPaused || this.#isDraining) return void this.#balancePermits(0);
    const { backlog, scheduleRunner } = view;
    const nowMs = this.#shared.context.clock.earliestMs;
    scheduleRunner.addDueJobs(nowMs);
    const nextDueMs = Math.min(scheduleRunner.nextDueMs, backlog.nextDueMs(nowMs));
    if (nextDueMs !== Infinity) this.#awaitDue(nextDueMs - nowMs);
    this.#claimDue(backlog, nowMs);
  }

  /**
   * Claims due jobs for the free handlers. Workers that compete for jobs avoid collisions in two ways. They draw their
   * jobs at random from a wider pool of the first due jobs, and they hesitate if too few are due to fill that pool.
   */
  #claimDue(backlog: Backlog, nowMs: number): void {
    const { contention } = this.#claimedJobs;
    const capacity = this.#claimCapacity();
    const poolSize = contention.spread(Math.max(capacity, 1));
    this.#fillBacklog(backlog, poolSize + READ_AHEAD, nowMs);
    const due = backlog.countDue(nowMs);
    if (due === 0) this.#hasHesitated = false;

    const count = this.#countWithinRate(backlog, capacity, due, nowMs);
    if (count === 0) return;
    if (due < poolSize && this.#hesitateOnce()) return;
    this.#hasHesitated = false;

    const among = Math.min(due, contention.spread(count));
    const entries = this.#isolation.take(backlog, { count, among, due, nowMs });
    if (entries.length === 0) return this.#passOverSuspects(backlog, due, nowMs);
    void this.#claim(entries);
    this.wake();
  }

  /**
   * Returns how many jobs the next claim may list. A job occupies a handler while its claim is `undecided`, while it is
   * won but `pending`, and while it runs.
   */
  #claimCapacity(): number {
    const { concurrency, context } = this.#shared;
    let freeHandlers = concurrency - this.#claimedJobs.undecided - this.#starter.pending;
    for (const run of this.#running.runs) if (!run.isEnding) freeHandlers -= 1;
    const entriesPerValue = Math.max(1, Math.floor(context.limits().valueBytes / CLAIM_BYTES_PER_ENTRY));
    return Math.max(0, Math.min(freeHandlers, entriesPerValue, CLAIM_ENTRIES_MAX));
  }

  #fillBacklog(backlog: Backlog, wanted: number, nowMs: number): void {
    const options = { signal: this.#shared.signal, timeoutMs: READ_TIMEOUT_MS };
    for (const reading of backlog.read(wanted, nowMs, options)) this.#wakeAfter(reading);
  }

  /** Returns how many of the `due` jobs fit in the claim's capacity and are allowed by the rate limit, if any. */
  #countWithinRate(backlog: Backlog, capacity: number, due: number, nowMs: number): number {
    let wanted = Math.min(capacity, due);
    if (this.#permits !== null && wanted > 0) {
      // A permit for a job that `Isolation` then refuses would be lost to all workers, so such jobs are not counted.
      wanted = this.#isolation.count(backlog, { count: wanted, due, nowMs });
      if (wanted === 0) this.#passOverSuspects(backlog, due, nowMs);
    }
    return this.#balancePermits(wanted);
  }

  /**
   * Aims at one permit for each claimed job that has not started, plus `furtherJobs`: it asks for those that are
   * missing, and in a long window gives back any more once no request is running. Returns how many of the further jobs
   * have a permit already.
   */
  #balancePermits(furtherJobs: number): number {
    const permits = this.#permits;
    if (permits === null) return furtherJobs;
    const unstartedJobs = this.#claimedJobs.undecided + this.#starter.pending;
    this.#wakeAfter(permits.giveBack(unstartedJobs + furtherJobs));
    const missing = unstartedJobs + furtherJobs - permits.available;
    // During a pause, the unstarted jobs return to the queue, and so need no permits.
    if (missing <= 0 || this.#isPaused) return furtherJobs;
    const waitMs = permits.waitMs({ isHolding: this.#starter.pending > 0 });
    if (waitMs > 0) this.#wakeIn(waitMs);
    else this.#wakeAfter(permits.ask(missing));
    return Math.max(0, furtherJobs - missing);
  }

  /** Rests for a random time, at most once before each claim. Returns false if the claim should go ahead now. */
  #hesitateOnce(): boolean {
    if (this.#hasHesitated) return false;
    const hesitationMs = this.#claimedJobs.contention.hesitationMs();
    if (hesitationMs < 1) return false;
    this.#hasHesitated = true;
    this.#rest(hesitationMs);
    return true;
  }

  /** Reads on, because suspects (jobs that may crash workers) can fill the backlog, and hide the jobs behind them. */
  #passOverSuspects(backlog: Backlog, due: number, nowMs: number): void {
    if (due < PASSED_OVER_MAX) this.#fillBacklog(backlog, due + 1, nowMs);
    this.#wakeIn(PASSED_OVER_MS);
  }

  /** Wakes the epoch when the next job is due. A stale reading of the cluster's time may lag, so is renewed first. */
  #awaitDue(ms: number): void {
    const { clock } = this.#shared.context;
    if (clock.isFresh) return this.#wakeIn(ms);
    if (this.#isReadingClock) return;
    this.#isReadingClock = true;
    this.#wakeAfter(clock.refresh().finally(() => (this.#isReadingClock = false)));
  }

  async #claim(entries: readonly Entry[]): Promise<void> {
    try {
      await this.#claimedJobs.claim(entries, () => this.#isDraining);
      this.#failures = 0;
      this.wake();
    } catch (error) {
      this.#abandon(error);
    }
  }

  #recoverOrphans(view: View): void {
    const { claims, recovering } = view;
    this.#mayHaveOrphans = false;
    for (const claim of claims.all())
      if (!claims.isAlive(claim.epoch) && !recovering.has(claim)) this.#wakeAfter(this.#recover(view, claim));
  }

  /** Returns the jobs of a dead worker's claim to the queue, and then deletes the claim. */
  async #recover({ claims, recovering }: View, claim: Claim): Promise<void> {
    const { batcher, context, signal } = this.#shared;
    recovering.add(claim);
    try {
      const entries = await readVersions(context, claims.heldBy(claim), { signal });
      await Promise.all(entries.map((entry) => new HeldJob(this.#shared, entry).recover()));
      await batcher.commit({ operation: del(claim.key) });
    } catch (error) {
      this.#mayHaveOrphans = true;
      throw error;
    } finally {
      recovering.delete(claim);
    }
  }

  /** Reads a view and keeps it up to date, until the watch ends. */
  async #follow(): Promise<void> {
    const { context, report, signal } = this.#shared;
    this.#isFollowing = true;
    try {
      const view = await this.#readView();
      const watch = context.client.watch(context.layout.watched, {
        fromRevision: view.claims.revision + 1,
        signal,
        onDisconnected: (error) => report(error, null),
      });
      this.#view = view;
      this.#mayHaveOrphans = true;
      this.wake();
      for await (const events of watch.transactions()) this.#apply(view, events);
    } catch (error) {
      // After a compaction nothing is lost, because the next view is read from the start.
      if ((error as Partial<RaftKvError>).code === "COMPACTED") return;
      // A worker that may not watch cannot learn that its jobs have ended, and must not wait for that.
      if (this.#isDraining && !willPass(error)) this.#abandon(error);
      throw error;
    } finally {
      this.#view = null;
      this.#isFollowing = false;
    }
  }

  /** Reads the claims, and tells the claimed jobs what has happened since the last watch ended. */
  async #readView(): Promise<View> {
    const { context, signal } = this.#shared;
    const claims = await Claims.read(context, { signal, timeoutMs: READ_TIMEOUT_MS });
    const atRevision = { signal, revision: claims.revision };
    const scheduleRunner = await ScheduleRunner.read(this.#shared, atRevision);
    const ownEntries = this.#claimedJobs.entries();
    const versions = ownEntries.map(({ version }) => version);
    const survivors = await readVersions(context, versions, atRevision);
    const names = new Set(survivors.map(({ name }) => name));
    for (const { name } of ownEntries) if (!names.has(name)) this.#claimedJobs.changed(name, claims.revision);
    // `queue.promote` may have begun to move any of these jobs while no watch was running, so they count as delayed.
    for (const name of names) this.#claimedJobs.delayed(name, claims.revision);
    for (const claim of claims.all()) this.#claimedJobs.claimed(claim);
    this.#isPaused = claims.isPaused;
    return { claims, backlog: new Backlog(context, claims), scheduleRunner, recovering: new Set() };
  }

  #apply({ backlog, claims, scheduleRunner }: View, events: readonly WatchEvent<string>[]): void {
    const { claimer, cron, delay, due } = this.#shared.context.layout;
    for (const { key, kv, revision } of events) {
      if (key.startsWith(due)) {
        this.#claimedJobs.changed(key.slice(due.length), revision);
        continue;
      }
      if (kv !== null && key.startsWith(delay)) this.#claimedJobs.delayed(key.slice(delay.length), revision);
      if (key.startsWith(cron)) scheduleRunner.apply(key, kv);
      const hasWorkerDied = kv === null && key.startsWith(claimer);
      if (hasWorkerDied) this.#mayHaveOrphans = true;
      const claim = claims.apply(key, kv);
      if (claim === null) continue;
      // An import brings the claims of epochs that this cluster has never seen.
      this.#mayHaveOrphans ||= !claims.isAlive(claim.epoch);
      this.#claimedJobs.claimed(claim);
      backlog.claimed(claim);
    }
    backlog.apply(events);
    this.#isPaused = claims.isPaused;
    this.wake();
  }

  #wakeAfter(request: Promise<void> | null): void {
    request?.then(
      () => this.wake(),
      (error: unknown) => this.#failed(error),
    );
  }

  #failed(error: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.#shared.report(error, null);
    this.#rest(backoffMs(this.#failures++, RETRY_MS));
  }

  #rest(ms: number): void {
    this.#restUntilMs = performance.now() + ms;
    this.wake();
  }

  /** Sets the wake-up timer, unless this `#advance` has already set an earlier one. */
  #wakeIn(ms: number): void {
    const atMs = performance.now() + ms;
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeAtMs = atMs;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.wake(), Math.min(Math.ceil(ms), DEADLINE_MS_MAX));
  }

  async #finish(): Promise<void> {
    this.isDrained = true;
    // In an outage, the end of the lease ends this wait.
    await Promise.all([this.#claimedJobs.deleteSpent(), this.#permits?.close()]);
    this.#end(new RaftKvError("CLOSED", "the worker is closed"));
  }

  /** Lets the lease expire. It is not revoked, because the handlers need the remaining time to stop. */
  #abandon(reason: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.#shared.lease.stop();
    void this.#permits?.close();
    this.#end(reason);
    this.#shared.report(reason, null);
  }

  #end(reason: unknown): void {
    clearTimeout(this.#timer);
    clearTimeout(this.#deadline);
    this.#stop.abort(reason);
    this.#isolation.leave();
    for (const run of this.#running.runs) run.abort(reason);
  }
}
