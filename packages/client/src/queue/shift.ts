import { DEADLINE_MS_MAX, RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import type { Lease } from "../lease.js";
import { isLeaseGone } from "../recipes/waiting-line.js";
import { backoffMs } from "../requests/backoff.js";
import type { Watch } from "../watch/watch.js";
import { Backlog } from "./backlog.js";
import type { Candidate } from "./backlog.js";
import { Batcher } from "./batcher.js";
import { ClaimInDoubt, Contention, claimJob } from "./claim.js";
import type { Claim } from "./claim.js";
import { JobRun } from "./job-run.js";
import type { WorkerConfig } from "./job-run.js";

export const RETRY_MS = { first: 50, last: 5_000 };
/** The first page may lie behind the deleted keys of millions of jobs, which the node has to pass. */
const PAGE_TIMEOUT_MS = 120_000;
/** The next page is read while this many jobs are still in view, so that the handlers need not wait for it. */
const READ_AHEAD = 256;

/** The handlers that are running. A handler that ignores its signal outlives its shift, and still counts. */
export interface Running {
  readonly runs: Set<JobRun>;
  readonly onEnded: () => void;
}

/** The work that a worker does under one lease: it follows the queue, claims jobs and starts their handlers. */
export class Shift {
  /** Resolves when the lease is lost or given up, or when the jobs are finished after `drain`. */
  readonly ended: Promise<void>;
  readonly #config: WorkerConfig;
  readonly #lease: Lease;
  readonly #running: Running;
  readonly #stop = new AbortController();
  readonly #batcher: Batcher;
  readonly #contention = new Contention();
  /** The view of the queue, or null until the watch has started. */
  #backlog: Backlog | null = null;
  #watch: Watch<string> | null = null;
  /** The jobs that this shift holds, by the key of their claim. */
  readonly #held = new Map<string, JobRun>();
  /** The jobs that were claimed along with the end of other jobs, and start when those have ended. */
  readonly #next: JobRun[] = [];
  /** For each round of claims in flight, the revision at which each claim's key was last deleted, or 0. */
  readonly #rounds = new Set<Map<string, number>>();
  #claiming = 0;
  #claims = 0;
  #failures = 0;
  #pausedUntilMs = 0;
  #hasHesitated = false;
  #isReadingClock = false;
  #isDraining = false;
  #isScheduled = false;
  #timer: Timer | null = null;

  constructor(config: WorkerConfig, lease: Lease, running: Running) {
    this.#config = config;
    this.#lease = lease;
    this.#running = running;
    const { signal } = this.#stop;
    this.#batcher = new Batcher(config.context, signal, (error) => config.report(error, null));
    this.ended = new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    lease.signal.addEventListener("abort", () => this.#abandon(lease.signal.reason));
    if (lease.signal.aborted) this.#abandon(lease.signal.reason);
    this.wake();
  }

  /** Whether the shift has finished all its jobs, so that its lease can be revoked. */
  get isDrained(): boolean {
    return this.#isDraining && this.#claiming === 0 && this.#held.size === 0;
  }

  drain(): void {
    this.#isDraining = true;
    this.wake();
  }

  /** Everything that happens in one event-loop turn is dealt with together, so that claims come in batches. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#advance();
    });
  }

  #advance(): void {
    if (this.#stop.signal.aborted) return;
    clearTimeout(this.#timer);
    this.#startHandlers();
    if (this.isDrained) return this.#end(new RaftKvError("CLOSED", "the worker is closed"));
    const pausedMs = this.#pausedUntilMs - performance.now();
    if (pausedMs > 0) this.#wakeIn(pausedMs);
    else if (this.#watch === null) void this.#follow();
    else if (this.#backlog !== null && !this.#isDraining) this.#claimDue(this.#backlog);
  }

  #claimDue(backlog: Backlog): void {
    const { concurrency, context } = this.#config;
    let room = concurrency - this.#claiming - this.#next.length;
    for (const run of this.#running.runs) if (!run.isEnding) room -= 1;
    const nowMs = context.clock.earliestMs;
    const spread = this.#contention.spread(Math.max(room, 1));
    if (backlog.needsPage(spread + READ_AHEAD, nowMs))
      this.#await(backlog.readPage({ signal: this.#stop.signal, timeoutMs: PAGE_TIMEOUT_MS }));
    const { nextDueMs } = backlog;
    const due = backlog.countDue(nowMs);
    if (due === 0) this.#hasHesitated = false;
    if (room <= 0 || nextDueMs === null) return;
    if (due === 0) return nextDueMs > nowMs ? this.#awaitDue(nextDueMs - nowMs) : undefined;
    const hesitationMs = due < spread && !this.#hasHesitated ? this.#contention.hesitationMs() : 0;
    this.#hasHesitated = hesitationMs >= 1;
    if (this.#hasHesitated) this.#pausedUntilMs = performance.now() + hesitationMs;
    else void this.#claim(backlog.take(room, Math.min(due, spread)));
    this.wake();
  }

  /** Waits for a job that seems not to be due. A stale reading may lag, so it is renewed before the wait. */
  #awaitDue(ms: number): void {
    const { clock } = this.#config.context;
    if (clock.isFresh) return this.#wakeIn(ms);
    if (this.#isReadingClock) return;
    this.#isReadingClock = true;
    this.#await(clock.refresh().finally(() => (this.#isReadingClock = false)));
  }

  async #claim(candidates: readonly Candidate[]): Promise<void> {
    const claimer = {
      batcher: this.#batcher,
      layout: this.#config.context.layout,
      lease: this.#lease.id,
      isDraining: () => this.#isDraining,
    };
    const startedMs = performance.now();
    const backlog = this.#backlog;
    const deletions = new Map(candidates.map(({ entry }) => [claimer.layout.claim + entry, 0]));
    let lost = 0;
    const refusals: unknown[] = [];
    const claimOne = async (candidate: Candidate): Promise<void> => {
      try {
        const claim = await claimJob(claimer, candidate, String((this.#claims += 1)));
        if (claim === null) lost += 1;
        else this.#hold(claim, deletions, backlog !== this.#backlog);
      } catch (error) {
        if (error instanceof ClaimInDoubt) this.#abandon(error.cause);
        else if (isLeaseGone(error)) this.#abandon(error);
        else refusals.push(error);
      }
      this.#claiming -= 1;
      this.wake();
    };
    this.#claiming += candidates.length;
    this.#rounds.add(deletions);
    await Promise.all(candidates.map(claimOne));
    this.#rounds.delete(deletions);
    this.#contention.record(lost / candidates.length, performance.now() - startedMs);
    if (refusals.length < candidates.length) this.#failures = 0;
    if (refusals.length === 0) return;
    // The refused jobs have left the view, so the view is read again.
    this.#watch?.close();
    this.#failed(refusals[0]);
  }

  #hold(claim: Claim, deletions: ReadonlyMap<string, number>, hasWatchEnded: boolean): void {
    const run = new JobRun(this.#config, this.#batcher, claim, () => this.wake());
    const key = this.#config.context.layout.claim + claim.entry;
    this.#held.set(key, run);
    this.#next.push(run);
    // The watch may report the deletion of a claim before the claim's own reply has been handled.
    if ((deletions.get(key) ?? 0) > claim.revision) run.claimDeleted();
    else if (hasWatchEnded) void this.#verify(key, run);
  }

  #deleted(key: string, revision: number): void {
    const run = this.#held.get(key);
    if (run !== undefined && revision > run.claim.revision) run.claimDeleted();
    for (const deletions of this.#rounds) if (deletions.has(key)) deletions.set(key, revision);
  }

  /** Reads a claim that may have been deleted between two watches. */
  async #verify(key: string, run: JobRun): Promise<void> {
    try {
      const kv = await this.#config.context.client.get(key);
      if (kv?.modRevision !== run.claim.revision) run.claimDeleted();
    } catch (error) {
      // The next watch verifies all claims again, so one failure is enough to report.
      if (this.#watch?.endReason !== null) return;
      this.#watch.close();
      this.#failed(error);
    }
  }

  #startHandlers(): void {
    const { runs } = this.#running;
    // After the process has stood still, the lease may have expired before its timer has fired.
    if (this.#lease.remainingMs === 0) return;
    for (const run of this.#next.splice(0, Math.max(0, this.#config.concurrency - runs.size)))
      void this.#run(run);
  }

  async #run(run: JobRun): Promise<void> {
    const key = this.#config.context.layout.claim + run.claim.entry;
    this.#running.runs.add(run);
    try {
      await run.run();
    } catch (error) {
      // Only the end of the lease can now return the job to the queue.
      if (!run.isAborted) this.#abandon(error);
    }
    this.#running.runs.delete(run);
    if (this.#held.get(key) === run) this.#held.delete(key);
    this.#running.onEnded();
  }

  async #follow(): Promise<void> {
    const { context, report } = this.#config;
    const watch = context.client.watch(context.layout.watched, {
      onDisconnected: (error) => report(error, null),
    });
    this.#watch = watch;
    try {
      await watch.started;
      const backlog = new Backlog(context);
      this.#backlog = backlog;
      for (const [key, run] of this.#held) void this.#verify(key, run);
      this.wake();
      for await (const events of watch.transactions()) {
        backlog.apply(events);
        for (const { key, kind, revision } of events) if (kind === "delete") this.#deleted(key, revision);
        this.wake();
      }
    } catch (error) {
      // After a compaction nothing is lost, because the next view is read from the start.
      if ((error as Partial<RaftKvError>).code !== "COMPACTED" && watch.endReason === "failed")
        this.#failed(error);
    }
    [this.#watch, this.#backlog] = [null, null];
    this.wake();
  }

  #await(request: Promise<void>): void {
    request.then(
      () => this.wake(),
      (error: unknown) => this.#failed(error),
    );
  }

  #failed(error: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.#config.report(error, null);
    this.#pausedUntilMs = performance.now() + backoffMs(this.#failures++, RETRY_MS);
    this.wake();
  }

  #wakeIn(ms: number): void {
    this.#timer = setTimeout(() => this.wake(), Math.min(Math.ceil(ms), DEADLINE_MS_MAX));
  }

  /** Lets the lease expire. It is not revoked, because the handlers need the remaining time to stop. */
  #abandon(reason: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.#lease.stop();
    this.#end(reason);
    this.#config.report(reason, null);
  }

  #end(reason: unknown): void {
    clearTimeout(this.#timer);
    this.#stop.abort(reason);
    this.#watch?.close();
    for (const run of this.#held.values()) run.abort(reason);
  }
}
