import { performance } from "@raftkv/protocol/timers";
import type { Entry } from "../layout.js";
import type { RunContext } from "./config.js";
import { JobRun } from "./job-run.js";
import type { Permits } from "./permits.js";

/** After handlers have computed for `ms`, the event loop gets the turns that it takes to send their results. */
const STARTING = { ms: 20, restTurns: 3 };
/** With less than this share of the lease left, a handler that blocks for half of it would leave no time to renew it. */
const LEASE_SHARE_MIN = 0.6;

/** The handlers that are running. A handler that ignores its signal outlives its epoch, and still counts. */
export interface Running {
  readonly runs: Set<JobRun>;
  readonly onEnded: () => void;
}

/** Starts the handlers of the jobs that an epoch has won, as soon as the concurrency, the lease and the rate allow. */
export class Starter {
  readonly #epoch: RunContext;
  readonly #running: Running;
  readonly #permits: Permits | null;
  /** The jobs that have been won, and wait for their handlers to start. */
  readonly #next: JobRun[] = [];
  /** The number of won jobs whose data is still being read. */
  #loading = 0;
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
    return this.#loading + this.#next.length;
  }

  add(entry: Entry, isHeldBack: boolean): JobRun {
    const run = new JobRun(this.#epoch, entry);
    if (isHeldBack) void run.giveBack();
    else if (run.hasPayload) void this.#load(run);
    else this.#next.push(run);
    return run;
  }

  /** Returns the jobs that wait for their handlers to the queue, without counting an attempt. */
  giveBack(): void {
    for (const run of this.#next.splice(0)) void run.giveBack();
  }

  start(): void {
    const { concurrency, lease, wake } = this.#epoch;
    const endMs = performance.now() + STARTING.ms;
    if (this.#restTurns > 0) {
      this.#restTurns -= 1;
      return wake();
    }
    // A renewal may take so long that it never leaves the wanted share, so any lease will do right after one.
    const leftMsMin = this.#isRenewed ? 0 : lease.ttlMs * LEASE_SHARE_MIN;
    this.#isRenewed = false;
    while (this.#next.length > 0 && this.#running.runs.size < concurrency) {
      if (lease.remainingMs <= leftMsMin) return this.#awaitRenewal();
      const needsPermit = this.#next[0]?.isVoid === false;
      // The window of a job's permit has ended since the claim. The job must not wait here long for another.
      if (needsPermit && this.#permits?.use() === false)
        return this.#permits.isUsedUp ? this.giveBack() : undefined;
      void this.#run(this.#next.shift() as JobRun);
      if (performance.now() <= endMs) continue;
      this.#restTurns = STARTING.restTurns;
      return wake();
    }
  }

  /** The data is read first, so that every handler passes the checks of `start` right before it starts. */
  async #load(run: JobRun): Promise<void> {
    this.#loading += 1;
    await run.loadPayload();
    this.#loading -= 1;
    this.#next.push(run);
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
    this.#running.onEnded();
  }
}
