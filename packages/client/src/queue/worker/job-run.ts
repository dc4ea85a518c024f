import { RaftKvError, WORDING } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import { refuseGenerator } from "../../options/options.js";
import type { Timer } from "@raftkv/base/timers";
import { invalid } from "../../base/invalid.js";
import { decodeJson } from "../../model/schema.js";
import type { Attempt } from "../../recipes/stm-attempt.js";
import { transact } from "../../recipes/stm.js";
import type { Deferral, FinishedRun } from "../../recipes/stm.js";
import { JOB_END, JOB_START } from "../observation/diagnostics.js";
import type { JobAttemptMessage, JobOutcome } from "../observation/diagnostics.js";
import { isPermanent } from "../failures.js";
import { damagedJob, decodeJob } from "../layout.js";
import type { Entry } from "../layout.js";
import type { RunContext } from "./config.js";
import { HandlerJob, POSTPONED } from "./handler-job.js";
import type { Controls } from "./handler-job.js";
import { HeldJob } from "./held-job.js";
import type { Ending } from "./held-job.js";
import { HeldKey } from "./held-key.js";
import { Progress } from "./progress.js";
import { willPass } from "../../base/passing.js";

/** A handler whose reads conflict is run again within the same attempt, for this long after the first conflict. */
const CONFLICTS_MS = 60_000;
/** A handler that has not returned this long after its job was removed is reported. */
const STUCK_MS = 10_000;

/**
 * One attempt at a job, from its claim until the job is done, dead or put back. The handler runs in an `stm`
 * transaction, whose commit also ends the job. After a conflict, the handler runs again within the same attempt.
 *
 * The run first waits to be started, and then waits for its handler (`#stopWaiting` is set). Once the handler has
 * returned, the run commits (`#isCommitting`), and a conflict takes it back to the handler. If the handler throws or is
 * cut short, `#settle` commits the job's failure or return instead.
 *
 * Three things can interrupt an attempt. The last two are deferred while a commit is in flight.
 * - `abort`: the worker's epoch (its work under one lease) has ended, so this run must not write any more.
 * - `entryGone`: the job's key under `due` was deleted or rewritten, which also leads to `abort`.
 * - `cutShort`: the time limit or the grace of `close` has passed, so the job is failed or put back.
 */
export class JobRun implements Controls {
  /** Whether the handler has returned and will not run again. */
  isEnding = false;
  readonly #epoch: RunContext;
  readonly #job: HeldJob;
  /** The job's data, or the reason why it is not at hand. */
  #data: Uint8Array | { readonly error: unknown };
  /** A controller is costly, so it is made only when the handler asks for its signal or the run is aborted. */
  #stop: AbortController | null = null;
  /** Whether the end of the job is on its way, or has been committed. */
  #isCommitting = false;
  #isEntryGone = false;
  /** Whether the job is no longer this run's to end, because it was removed or the epoch is over. */
  #isVoid = false;
  /** Why the run does not wait for its handler any longer, and whether the attempt then counts. */
  #cutShortBy: { readonly reason: unknown; readonly isFailure: boolean } | null = null;
  /** This is set while the run waits for its handler. */
  #stopWaiting: ((reason: unknown) => void) | null = null;
  #startedMs = 0;
  #timer: Timer | null = null;
  /** The delay that the handler passed to `postpone`, or null if it has not called that. */
  #postponedMs: number | null = null;
  /** The commit's wait for this client's other transactions on the same keys, if any. */
  #deferral: Deferral | null = null;
  #progress: Progress | null = null;
  /** The message for the diagnostics channels, or null if they had no subscriber when the run began. */
  #diagnostics: JobAttemptMessage | null = null;
  /** The transaction of the handler's latest run. */
  #tx: Attempt | null = null;
  #outcome: JobOutcome = "interrupted";
  /** The first run under the job's claim. It hears when the entry is gone, and tells the `#latest` run. */
  #first: JobRun = this;
  #latest: JobRun | null = null;

  constructor(epoch: RunContext, entry: Entry, job = hold(epoch, entry)) {
    this.#epoch = epoch;
    this.#job = job;
    const { id, stored } = this.#job;
    this.#data = stored.isDamaged === true ? { error: damagedJob(id) } : stored.data;
  }

  /** Whether the data is stored apart from the entry, so that `loadPayload` must come before `run`. */
  get hasPayload(): boolean {
    return this.#job.hasPayload;
  }

  /** Whether the run will call its handler, which a rate counts. */
  get needsPermit(): boolean {
    return !this.#isVoid && !this.#job.isEmpty;
  }

  get signal(): AbortSignal {
    return (this.#stop ??= new AbortController()).signal;
  }

  postpone(delayMs: number): void {
    if (this.#stop?.signal.aborted === true) return;
    if (this.#isCommitting || this.#stopWaiting === null)
      throw invalid("postpone() was called after its handler had returned: an await may be missing");
    this.#postponedMs = delayMs;
  }

  progress(value: unknown): void {
    if (this.#stopWaiting !== null) (this.#progress ??= new Progress(this.#epoch, this.#job)).set(value);
  }

  /** Aborts the handler's signal. The run keeps waiting for the handler, unless the worker has a time limit. */
  abort(reason: unknown): void {
    this.#isVoid = true;
    (this.#stop ??= new AbortController()).abort(reason);
    if (this.#epoch.timeLimitMs !== null) this.#stopWaiting?.(reason);
  }

  /** Aborts the handler and stops waiting for it. It first awaits a commit in flight, which may end the job (C18). */
  cutShort(reason: unknown, { isFailure }: { readonly isFailure: boolean }): void {
    this.#cutShortBy ??= { reason, isFailure };
    if (this.#isCommitting) return this.#deferral?.end();
    (this.#stop ??= new AbortController()).abort(this.#cutShortBy.reason);
    this.#stopWaiting?.(this.#cutShortBy.reason);
  }

  /** Called when the job's entry is deleted or rewritten. During a commit, that commit is the likely cause. */
  entryGone(): void {
    if (this.#latest !== null) return this.#latest.entryGone();
    this.#isEntryGone = true;
    this.#deferral?.end();
    if (this.#isCommitting || this.#isVoid) return;
    this.abort(new RaftKvError("KEY_NOT_FOUND", "the job was removed"));
    if (this.#stopWaiting === null || this.#epoch.timeLimitMs !== null) return;
    const message = `the job ${this.#job.id} was removed, but its handler has not returned and keeps its place: set timeLimitMs`;
    const report = (): void => this.#epoch.report(new RaftKvError("TIMEOUT", message), null);
    this.#timer = setTimeout(report, STUCK_MS).unref();
  }

  /** Reads the job's data. It never rejects, because a failure counts as the attempt's error. */
  async loadPayload(): Promise<void> {
    const data = await this.#job.readPayload().catch((error: unknown) => ({ error }));
    if (data === null) this.entryGone();
    else this.#data = data;
  }

  /** Takes the place of `run` for a job that must not begin. It never rejects. */
  async giveBack(): Promise<void> {
    await this.#settle(() => this.#job.giveBack());
  }

  /** Runs the handler and stores the outcome. It never rejects. */
  async run(): Promise<void> {
    this.#startedMs = performance.now();
    this.#startTimeLimit();
    this.#publishStart();
    try {
      await new Promise((resolve, reject) => {
        this.#stopWaiting = reject;
        if ("error" in this.#data) reject(this.#data.error);
        else this.#handle(this.#data).then(resolve, reject);
      });
      this.#leaveHandler();
    } catch (error) {
      this.#leaveHandler();
      this.#epoch.renewals.keepUp();
      if (this.#diagnostics !== null) this.#diagnostics.error = error;
      // A read through `tx` that meets a passing error is no fault of the job.
      const isPassing = !this.#isVoid && this.#tx?.hasFailedWith(error) === true && willPass(error);
      if (isPassing) this.#epoch.report(error, null);
      const countsAsFailure = this.#cutShortBy?.isFailure ?? !isPassing;
      if (!this.#isVoid) await (countsAsFailure ? this.#fail(error) : this.giveBack());
    }
    void this.#progress?.close();
    if (this.#diagnostics !== null)
      JOB_END.publish(Object.assign(this.#diagnostics, { outcome: this.#outcome }));
  }

  /** Returns the run of the key's next item, if this run has ended and kept its job (C35). */
  next(): JobRun | null {
    const { entry, next } = this.#job;
    if (next === null || this.#isEntryGone || this.#isVoid) return null;
    const run = new JobRun(this.#epoch, entry, next);
    run.#first = this.#first;
    return (this.#first.#latest = run);
  }

  #startTimeLimit(): void {
    const { timeLimitMs } = this.#epoch;
    if (timeLimitMs === null) return;
    const timeoutError = () =>
      new RaftKvError("TIMEOUT", `the attempt has reached its time limit of ${timeLimitMs} ms`);
    this.#timer = setTimeout(() => this.cutShort(timeoutError(), { isFailure: true }), timeLimitMs);
  }

  #publishStart(): void {
    if (!JOB_START.hasSubscribers && !JOB_END.hasSubscribers) return;
    const { attempt, id, stored } = this.#job;
    this.#diagnostics = {
      queue: this.#epoch.context.name,
      id,
      attempt,
      trace: { ...stored.extras?.trace },
      around: (handler) => handler(),
      outcome: null,
      error: undefined,
    };
    JOB_START.publish(this.#diagnostics);
  }

  #leaveHandler(): void {
    this.#stopWaiting = null;
    clearTimeout(this.#timer);
  }

  /** Runs the handler in a transaction. A handler may block timers, so `keepUp` sends due lease renewals around it. */
  #handle(data: Uint8Array): Promise<unknown> {
    const { context, handler, renewals, schema, signal } = this.#epoch;
    const call = (tx: Attempt): unknown => {
      this.#stop?.signal.throwIfAborted();
      this.#postponedMs = null;
      this.#tx = tx;
      tx.freedKey = this.#job.keyOfItemId;
      if (this.#job.isEmpty) return undefined;
      // The data is parsed for each run, because a handler may change it.
      const job = new HandlerJob(this.#job, decodeJson(data, schema, "the job's data"), this);
      renewals.keepUp();
      return this.#diagnostics === null ? handler(job, tx) : this.#diagnostics.around(() => handler(job, tx));
    };
    return transact(context.stm, call, {
      timeoutMs: CONFLICTS_MS,
      requestMsMin: CONFLICTS_MS,
      isTimedFromConflict: true,
      onQuota: (refusal) => this.#epoch.report(refusal, null),
      signal,
      commit: (run) => this.#finish(run),
    });
  }

  /** Commits the handler's writes, or its postponement. Resolves with false if the handler must run again. */
  async #finish({ attempt, commitWith, giveWay, result }: FinishedRun): Promise<boolean> {
    this.#epoch.renewals.keepUp();
    // A handler that returns after the abort may have left its work undone.
    this.#stop?.signal.throwIfAborted();
    refuseGenerator("what the handler has returned", result);
    const delayMs = this.#postponedMs;
    const isPostponed = delayMs !== null;
    if (isPostponed && result !== POSTPONED) this.#epoch.warnOfPostpone();
    const mayConflict = !isPostponed && attempt.mayConflict;
    const isToKeep = !isPostponed && this.#job.mayKeep(performance.now() - this.#startedMs);
    if (!mayConflict && !isToKeep) this.#markEnding();
    this.#isCommitting = true;
    try {
      if (!isPostponed && giveWay !== null) {
        this.#deferral = giveWay();
        if (await this.#deferral.isOutdated) {
          this.#applyInterruptions();
          return false;
        }
      }
      const ending = await (isPostponed
        ? this.#job.postpone(delayMs)
        : commitWith((changes) => this.#job.finish({ changes, result, isToKeep })));
      if (ending === "committed") this.#outcome = isPostponed ? "postponed" : "done";
      if (ending === "conflict") this.#applyInterruptions();
      return ending !== "conflict";
    } catch (error) {
      if (error instanceof RaftKvError && this.#mayWaitAfter(error)) return this.#waitForQuota(error);
      this.#applyInterruptions();
      throw error;
    }
  }

  /** Whether the job may wait for its quota, which takes an attempt to spare and a step that can fit (F19). */
  #mayWaitAfter({ code, message }: RaftKvError): boolean {
    const { attempt, stored } = this.#job;
    return code === "QUOTA_EXCEEDED" && attempt < stored.attempts && !message.includes(WORDING.neverFits);
  }

  /** Postpones the job without using up an attempt, so that it goes behind the jobs that may free the quota (F19). */
  async #waitForQuota(cause: RaftKvError): Promise<true> {
    const message = `the job ${this.#job.id} waits, because ${cause.message}`;
    this.#epoch.report(new RaftKvError(cause.code, message, { cause, limit: cause.limit }), null);
    if (await this.#settle(() => this.#job.waitForQuota())) this.#outcome = "postponed";
    return true;
  }

  async #fail(error: unknown): Promise<void> {
    const { attempt, id, stored } = this.#job;
    const isDead = attempt >= stored.attempts || isPermanent(error);
    this.#epoch.report(error, { id, attempt, isDead });
    const isStored = await this.#settle(() => (isDead ? this.#job.bury(error) : this.#job.fail(error)));
    if (isStored) this.#outcome = isDead ? "dead" : "failed";
  }

  /** Ends the attempt without the handler's writes. Resolves with false if that did not happen. */
  async #settle(end: () => Promise<Ending>): Promise<boolean> {
    this.#markEnding();
    this.#isCommitting = true;
    try {
      return (await end()) === "committed";
    } catch (error) {
      // Only the end of the lease can now return the job to the queue.
      if (!this.#isEntryGone) this.#epoch.abandon(error);
      return false;
    }
  }

  #markEnding(): void {
    this.isEnding = true;
    this.#epoch.wake();
  }

  /** Applies the interruptions that were deferred during a commit that has failed. */
  #applyInterruptions(): void {
    this.#isCommitting = false;
    this.#deferral = null;
    if (this.#isEntryGone) this.entryGone();
    if (this.#cutShortBy !== null) this.cutShort(this.#cutShortBy.reason, this.#cutShortBy);
  }
}

/** A plain worker also runs the items of a key, because ending the key's job would leave them behind. */
function hold(epoch: RunContext, entry: Entry): HeldJob {
  const stored = decodeJob(entry.value);
  const isKey = epoch.isOrdered || stored.extras?.item !== undefined;
  return isKey ? new HeldKey(epoch, entry, stored) : new HeldJob(epoch, entry, stored);
}
