import { performance } from "@raftkv/base/timers";
import type { Entry } from "../layout.js";
import type { RunContext } from "./config.js";
import { JobRun } from "./job-run.js";
import type { Permits } from "./permits.js";

/** After starting handlers has taken `ms`, the starter skips `restTurns` event-loop turns, so that results get sent. */
const STARTING = { ms: 20, restTurns: 3 };
/**
 * A handler starts only while more than this fraction of the lease's TTL is left. It may block the event loop for half
 * of the TTL, and there must still be time to renew the lease afterwards.
 */
const LEASE_SHARE_MIN = 0.6;

/** The handlers that are running. A handler that ignores its signal outlives its epoch, and still counts. */
export interface Running {
  readonly runs: Set<JobRun>;
  readonly onEnded: () => void;
}

/**
 * Starts the handlers of the jobs that a worker has claimed successfully ("won"), as soon as its concurrency, its lease
 * and the rate limit allow. There is one starter for each epoch, which is a worker's work under one lease.
 */
export class Starter {
  readonly #epoch: RunContext;
  readonly #running: Running;
  /** Null if there is no rate limit. */
  readonly #permits: Permits | null;
  /** The jobs that have been won, and wait for their handlers to start. */
  readonly #readyRuns: JobRun[] = [];
  /** The number of won jobs whose data is still being read. */
  #loadingCount = 0;
  #restTurns = 0;
  /** Whether the renewal that the next handler has waited for has just succeeded. */
  #isRenewed = false;

  constructor(epoch: RunContext, running: Running, permits: Permits | null) {
    this.#epoch = epoch;
    this.#running = running;
    this.#permits = permits;
  }

  /** The number of won jobs whose handlers have not started. */
  get pending(): number {
    return this.#loadingCount + this.#readyRuns.length;
  }

  /** Accepts a won job. With `isHeldBack`, `queue.promote` may be moving the job, so it is returned instead of run. */
  add(entry: Entry, isHeldBack: boolean): JobRun {
    return this.#accept(new JobRun(this.#epoch, entry), isHeldBack);
  }

  #accept(run: JobRun, isHeldBack: boolean): JobRun {
    if (isHeldBack) void run.giveBack();
    else if (run.hasPayload) void this.#load(run);
    else this.#readyRuns.push(run);
    return run;
  }

  /** Returns the jobs that wait for their handlers to the queue, without counting an attempt. */
  giveBack(): void {
    for (const run of this.#readyRuns.splice(0)) void run.giveBack();
  }

  /**
   * Starts as many handlers as may run now. `wake` asks the worker to call this again. A run that will not call its
   * handler uses no permit of the rate limit.
   */
  start(): void {
    const { concurrency, lease, wake } = this.#epoch;
    const endMs = performance.now() + STARTING.ms;
    if (this.#restTurns > 0) {
      this.#restTurns -= 1;
      return wake();
    }
    // Slow renewals may never leave `LEASE_SHARE_MIN` of the TTL, so right after a renewal any remaining time is
    // enough.
    const leftMsMin = this.#isRenewed ? 0 : lease.ttlMs * LEASE_SHARE_MIN;
    this.#isRenewed = false;
    while (this.#readyRuns.length > 0 && this.#running.runs.size < concurrency) {
      if (lease.remainingMs <= leftMsMin) return this.#awaitRenewal();
      const needsPermit = this.#readyRuns[0]?.needsPermit === true;
      // The job's rate permit has expired since the claim. If no new one is coming soon, the waiting jobs are returned.
      if (needsPermit && this.#permits?.use() === false)
        return this.#permits.isUsedUp ? this.giveBack() : undefined;
      void this.#run(this.#readyRuns.shift() as JobRun);
      if (performance.now() <= endMs) continue;
      this.#restTurns = STARTING.restTurns;
      return wake();
    }
  }

  /** The data is read first, so that every handler passes the checks of `start` right before it starts. */
  async #load(run: JobRun): Promise<void> {
    this.#loadingCount += 1;
    await run.loadPayload();
    this.#loadingCount -= 1;
    this.#readyRuns.push(run);
    this.#epoch.wake();
  }

  #awaitRenewal(): void {
    this.#epoch.renewals.whenRenewed(() => {
      this.#isRenewed = true;
      this.#epoch.wake();
    });
  }

  async #run(run: JobRun): Promise<void> {
    this.#running.runs.add(run);
    await run.run();
    this.#running.runs.delete(run);
    const next = run.next();
    // If another job has taken the handler meanwhile, the key returns to the queue, where any worker can have it.
    if (next !== null) this.#accept(next, this.#running.runs.size + this.pending >= this.#epoch.concurrency);
    this.#running.onEnded();
  }
}
