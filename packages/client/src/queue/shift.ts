import { DEADLINE_MS_MAX, RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import { RENEWALS } from "../base/renewals.js";
import type { Lease } from "../model/lease.js";
import { del } from "../model/operations.js";
import { backoffMs } from "../base/backoff.js";
import type { WatchEvent } from "../watch/event-batch.js";
import { Backlog } from "./backlog.js";
import { Batcher, isOutage, leaseEnded } from "./batcher.js";
import { Claims, readVersions } from "./claims.js";
import type { Claim } from "./claims.js";
import { Holdings } from "./holdings.js";
import { Isolation } from "./isolation.js";
import { JobRun } from "./job-run.js";
import type { RunContext, WorkerConfig } from "./job-run.js";
import type { Entry } from "./layout.js";

export const RETRY_MS = { first: 50, last: 5_000 };
/** The first read may lie behind the deleted keys of millions of jobs, which the node has to pass. */
const READ_TIMEOUT_MS = 120_000;
/** The next page is read while this many jobs are still in view, so that the handlers need not wait for it. */
const READ_AHEAD = 256;
/** After handlers have computed for `ms`, the event loop gets the turns that it takes to send their results. */
const STARTING = { ms: 20, restTurns: 3 };
/** With less than this share of the lease left, a handler that blocks for half of it would leave no time to renew it. */
const LEASE_SHARE_MIN = 0.6;
/** While suspects keep the shift from claiming the due jobs, it looks this often whether that has changed. */
const PASSED_OVER_MS = 100;
/** A further page behind this many suspects still fits into the backlog's window. */
const PASSED_OVER_MAX = 3_072;
const CLAIM_ENTRIES_MAX = 128;
const CLAIM_BYTES_PER_ENTRY = 64;

/** The handlers that are running. A handler that ignores its signal outlives its shift, and still counts. */
export interface Running {
  readonly runs: Set<JobRun>;
  readonly onEnded: () => void;
}

/** The state of the queue that one watch keeps up to date. */
interface View {
  readonly claims: Claims;
  readonly backlog: Backlog;
  /** The claims of dead workers whose jobs this shift is returning to the queue. */
  readonly recovering: Set<Claim>;
}

/** The work that a worker does under one lease: it follows the queue, claims jobs and starts their handlers. */
export class Shift {
  /** Resolves when the lease is lost or given up, or when the jobs are finished after `drain`. */
  readonly ended: Promise<void>;
  /** Whether the shift has ended with all its jobs finished, so that its lease can be revoked. */
  isDrained = false;
  readonly #shared: RunContext;
  readonly #name: string;
  readonly #lease: Lease;
  readonly #running: Running;
  readonly #stop = new AbortController();
  readonly #holdings: Holdings;
  readonly #isolation: Isolation;
  /** The jobs that have been won, and wait for their handlers to start. */
  readonly #next: JobRun[] = [];
  /** The number of won jobs whose data is still being read. */
  #loading = 0;
  #restTurns = 0;
  /** Whether the renewal that the next handler has waited for has just succeeded. */
  #isRenewed = false;
  #view: View | null = null;
  #isFollowing = false;
  #mayHaveOrphans = false;
  #failures = 0;
  #pausedUntilMs = 0;
  #hasHesitated = false;
  #isReadingClock = false;
  #isDraining = false;
  #isScheduled = false;
  #timer: Timer | null = null;

  /** The key of `name` under `claimer` must have been attached to the lease. */
  constructor(config: WorkerConfig, name: string, lease: Lease, running: Running) {
    const { context, report } = config;
    const { signal } = this.#stop;
    const batcher = new Batcher(context, {
      key: context.layout.claimer + name,
      signal,
      report: (error) => report(error, null),
      abandon: (reason) => this.#abandon(reason),
    });
    this.#shared = { ...config, batcher, renewals: lease[RENEWALS], signal, onEnding: () => this.wake() };
    this.#name = name;
    this.#lease = lease;
    this.#running = running;
    this.#holdings = new Holdings(`${context.layout.claim}${name}/`, batcher, (entry) => {
      const run = new JobRun(this.#shared, entry);
      if (run.hasPayload) void this.#load(run);
      else this.#next.push(run);
      return run;
    });
    this.#isolation = new Isolation(config, this.#holdings, running.runs);
    this.ended = new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    lease.signal.addEventListener("abort", () => this.#abandon(lease.signal.reason));
    if (lease.signal.aborted) this.#abandon(lease.signal.reason);
    this.wake();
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
    if (this.#stop.signal.aborted || this.isDrained) return;
    clearTimeout(this.#timer);
    if (this.#view?.claims.isAlive(this.#name) === false) return this.#abandon(leaseEnded());
    this.#startHandlers();
    if (this.#isDraining && this.#holdings.isEmpty && this.#running.runs.size === 0)
      return void this.#finish();
    const pausedMs = this.#pausedUntilMs - performance.now();
    if (pausedMs > 0) this.#wakeIn(pausedMs);
    else if (!this.#isFollowing) this.#await(this.#follow());
    else if (this.#view !== null && !this.#isDraining) {
      if (this.#mayHaveOrphans) this.#recoverOrphans(this.#view);
      this.#claimDue(this.#view.backlog);
    }
  }

  #claimDue(backlog: Backlog): void {
    const { concurrency, context, signal } = this.#shared;
    const { contention, undecided } = this.#holdings;
    let room = concurrency - undecided - this.#loading - this.#next.length;
    for (const run of this.#running.runs) if (!run.isEnding) room -= 1;
    const fitting = Math.max(1, Math.floor(context.limits().valueBytes / CLAIM_BYTES_PER_ENTRY));
    const count = Math.min(room, fitting, CLAIM_ENTRIES_MAX);
    const nowMs = context.clock.earliestMs;
    const spread = contention.spread(Math.max(count, 1));
    if (backlog.needsRead(spread + READ_AHEAD, nowMs))
      this.#await(backlog.read({ signal, timeoutMs: READ_TIMEOUT_MS }));
    const { nextDueMs } = backlog;
    const due = backlog.countDue(nowMs);
    if (due === 0) this.#hasHesitated = false;
    if (count <= 0 || nextDueMs === null) return;
    if (due === 0) return nextDueMs > nowMs ? this.#awaitDue(nextDueMs - nowMs) : undefined;
    const hesitationMs = due < spread && !this.#hasHesitated ? contention.hesitationMs() : 0;
    this.#hasHesitated = hesitationMs >= 1;
    if (this.#hasHesitated) this.#pausedUntilMs = performance.now() + hesitationMs;
    else {
      const entries = this.#isolation.take(backlog, { count, among: Math.min(due, spread), due });
      if (entries.length === 0) {
        // Suspects that must wait can fill the view, and hide the jobs behind them.
        if (due < PASSED_OVER_MAX && backlog.needsRead(due + 1, nowMs))
          this.#await(backlog.read({ signal, timeoutMs: READ_TIMEOUT_MS }));
        return this.#wakeIn(PASSED_OVER_MS);
      }
      void this.#claim(entries);
    }
    this.wake();
  }

  /** Waits for a job that seems not to be due. A stale reading may lag, so it is renewed before the wait. */
  #awaitDue(ms: number): void {
    const { clock } = this.#shared.context;
    if (clock.isFresh) return this.#wakeIn(ms);
    if (this.#isReadingClock) return;
    this.#isReadingClock = true;
    this.#await(clock.refresh().finally(() => (this.#isReadingClock = false)));
  }

  async #claim(entries: readonly Entry[]): Promise<void> {
    try {
      await this.#holdings.claim(entries, () => this.#isDraining);
      this.#failures = 0;
      this.wake();
    } catch (error) {
      this.#abandon(error);
    }
  }

  /** The data is read first, so that every handler passes the checks of `#startHandlers` right before it starts. */
  async #load(run: JobRun): Promise<void> {
    this.#loading += 1;
    await run.loadPayload();
    this.#loading -= 1;
    this.#next.push(run);
    this.wake();
  }

  #startHandlers(): void {
    const { concurrency } = this.#shared;
    const endMs = performance.now() + STARTING.ms;
    if (this.#restTurns > 0) {
      this.#restTurns -= 1;
      return this.wake();
    }
    // A renewal may take so long that it never leaves the wanted share, so any lease will do right after one.
    const leftMsMin = this.#isRenewed ? 0 : this.#lease.ttlMs * LEASE_SHARE_MIN;
    this.#isRenewed = false;
    while (this.#next.length > 0 && this.#running.runs.size < concurrency) {
      if (this.#lease.remainingMs <= leftMsMin) return this.#awaitRenewal();
      void this.#run(this.#next.shift() as JobRun);
      if (performance.now() <= endMs) continue;
      this.#restTurns = STARTING.restTurns;
      return this.wake();
    }
  }

  #awaitRenewal(): void {
    this.#shared.renewals.whenRenewed(() => {
      this.#isRenewed = true;
      this.wake();
    });
  }

  async #run(run: JobRun): Promise<void> {
    this.#running.runs.add(run);
    try {
      await run.run();
    } catch (error) {
      // Only the end of the lease can now return the job to the queue.
      if (!run.isAborted) this.#abandon(error);
    }
    this.#running.runs.delete(run);
    this.#running.onEnded();
  }

  #recoverOrphans(view: View): void {
    const { claims, recovering } = view;
    this.#mayHaveOrphans = false;
    for (const claim of claims.all())
      if (!claims.isAlive(claim.shift) && !recovering.has(claim)) this.#await(this.#recover(view, claim));
  }

  /** Returns the jobs of a dead worker's claim to the queue, and then deletes the claim. */
  async #recover({ claims, recovering }: View, claim: Claim): Promise<void> {
    const { batcher, context, signal } = this.#shared;
    recovering.add(claim);
    try {
      const entries = await readVersions(context, claims.heldBy(claim), { signal });
      await Promise.all(entries.map((entry) => new JobRun(this.#shared, entry).recover()));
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
      [this.#view, this.#mayHaveOrphans] = [view, true];
      this.wake();
      for await (const events of watch.transactions()) this.#apply(view, events);
    } catch (error) {
      // After a compaction nothing is lost, because the next view is read from the start.
      if ((error as Partial<RaftKvError>).code === "COMPACTED") return;
      // A worker that may not watch cannot learn that its jobs have ended, and must not wait for that.
      if (this.#isDraining && !isOutage(error)) this.#abandon(error);
      throw error;
    } finally {
      [this.#view, this.#isFollowing] = [null, false];
    }
  }

  /** Reads the claims, and tells the holdings what has happened since the last watch ended. */
  async #readView(): Promise<View> {
    const { context, signal } = this.#shared;
    const claims = await Claims.read(context, { signal, timeoutMs: READ_TIMEOUT_MS });
    const own = this.#holdings.entries();
    const versions = own.map(({ version }) => version);
    const left = await readVersions(context, versions, { signal, revision: claims.revision });
    const names = new Set(left.map(({ name }) => name));
    for (const { name } of own) if (!names.has(name)) this.#holdings.changed(name, claims.revision);
    for (const claim of claims.all()) this.#holdings.claimed(claim);
    return { claims, backlog: new Backlog(context, claims), recovering: new Set() };
  }

  #apply({ backlog, claims }: View, events: readonly WatchEvent<string>[]): void {
    const { claimer, due } = this.#shared.context.layout;
    for (const { key, kv, revision } of events) {
      if (key.startsWith(due)) {
        this.#holdings.changed(key.slice(due.length), revision);
        continue;
      }
      this.#mayHaveOrphans ||= kv === null && key.startsWith(claimer);
      const claim = claims.apply(key, kv);
      if (claim === null) continue;
      // An import brings the claims of shifts that this cluster has never seen.
      this.#mayHaveOrphans ||= !claims.isAlive(claim.shift);
      this.#holdings.claimed(claim);
      backlog.claimed(claim);
    }
    backlog.apply(events);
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
    this.#shared.report(error, null);
    this.#pausedUntilMs = performance.now() + backoffMs(this.#failures++, RETRY_MS);
    this.wake();
  }

  #wakeIn(ms: number): void {
    this.#timer = setTimeout(() => this.wake(), Math.min(Math.ceil(ms), DEADLINE_MS_MAX));
  }

  async #finish(): Promise<void> {
    this.isDrained = true;
    await this.#holdings.deleteSpent();
    this.#end(new RaftKvError("CLOSED", "the worker is closed"));
  }

  /** Lets the lease expire. It is not revoked, because the handlers need the remaining time to stop. */
  #abandon(reason: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.#lease.stop();
    this.#end(reason);
    this.#shared.report(reason, null);
  }

  #end(reason: unknown): void {
    clearTimeout(this.#timer);
    this.#stop.abort(reason);
    this.#isolation.leave();
    for (const run of this.#running.runs) run.abort(reason);
  }
}
