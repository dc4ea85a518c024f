// The retry loop of `client.stm`. A "run" is one execution of a transaction's body. After a conflict, a transaction
// queues behind this client's other transactions on the same keys, and its place in that queue is its "turn" (see
// `KeyTurns`). A run "gives way" if it does not commit now because another transaction should commit first.
import { DEADLINE_MS_MAX, RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import { toFunction } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../base/when-aborted.js";
import type { KeyTurns, Turn } from "./key-turns.js";
import type { RecipeClient } from "./recipe-client.js";
import { Attempt } from "./stm-attempt.js";
import type { AttemptBody, Changes, QuotaListener } from "./stm-attempt.js";

/** Each read gets at least this timeout, so that a run that has passed the deadline can still finish. */
const READ_MS_MIN = 100;
/** The minimum timeout of a commit, because a commit that times out has an unknown outcome (C1). */
const COMMIT_MS_MIN = 1_000;
/** A body that runs for too long is overdue and loses its turn. This is the minimum time that a body is allowed. */
const TURN_MS_MIN = 100;
/** A body or commit is overdue when it takes this many times as long as the previous run. */
const OVERDUE_FACTOR = 4;
/** Each conflict multiplies the maximum backoff by this factor, which quickly spreads out even 100 clients. */
const BACKOFF_GROWTH = 4;
/** The maximum backoff, as a multiple of the last run's duration. */
const BACKOFF_RUNS_MAX = 64;
/**
 * A backoff is capped so that it does not outlast the contention. The cap is `ms`, or `runs` times the duration of the
 * last run if that is longer.
 */
const BACKOFF_CAP = { ms: 1_000, runs: 8 };
/** One backoff, or one run that holds a turn, may take at most this fraction of the transaction's time. */
const TIME_SHARE_MAX = 1 / 4;
/** After this many conflicts a transaction is urgent: the same client's new transactions may not overtake it. */
const URGENT_CONFLICTS = 2;
/** After this many conflicts with other clients during one turn, a transaction yields to the next waiters. */
const CONFLICTS_IN_TURN_MAX = 4;

export interface StmContext {
  readonly client: RecipeClient;
  /** All namespaces of a client share the turns. */
  readonly turns: KeyTurns;
  /** The namespace prefix as Latin-1. It keeps equal keys of different namespaces apart in `turns`. */
  readonly prefix: string;
  readonly closed: AbortSignal;
  /** The `timeoutMs` of `connect`. */
  readonly requestTimeoutMs: number;
}

interface TransactOptions {
  readonly timeoutMs: number;
  /** The minimum timeout of each read and of the commit, however late they start. */
  readonly requestMsMin: number;
  readonly signal: AbortSignal | null;
  /** Starts the timeout again at the first conflict, for a body that has no time limit. */
  readonly isTimedFromConflict?: boolean;
  /** Makes the reads after the first wait out a rate, and is told of each refusal. */
  readonly onQuota?: QuotaListener | undefined;
  /**
   * Replaces `Attempt.commit`, for a queue's worker, which adds conditions and writes of its own. A job's handler must
   * not run again merely to let other transactions go first (C21). If the run should give way, `giveWay` is set, and
   * the function can call it to wait for the run's turn before it commits.
   */
  readonly commit?: (run: FinishedRun) => Promise<boolean>;
}

export interface FinishedRun {
  readonly attempt: Attempt;
  readonly result: unknown;
  readonly giveWay: (() => Deferral) | null;
  /** Calls `send` with the run's changes, and again for as long as it finds the late writes outdated. */
  readonly commitWith: <Ending>(send: (changes: Changes) => Promise<Ending | "outdated">) => Promise<Ending>;
}

/** The wait of a finished run for its turn to commit. */
export interface Deferral {
  /** Resolves when the wait is over, with true if a key that the run has read is known to have changed. */
  readonly isOutdated: Promise<boolean>;
  readonly end: () => void;
}

/** A TIMEOUT that was caused by conflicts with other writers, not by an outage. */
export class LostTransactionError extends RaftKvError {}

/**
 * Runs `body` and commits its writes if everything it read is unchanged. Otherwise it retries until the timeout.
 *
 * The first run never waits. After a conflict, a transaction queues with the same client's transactions that use the
 * same keys. Clients cannot see each other's queues, so between clients a randomized backoff reduces contention.
 */
export async function transact<Result>(
  context: StmContext,
  body: AttemptBody<Result>,
  options: TransactOptions,
): Promise<Result> {
  toFunction("the body", body);
  return new RetryLoop(context, options).run(body);
}

/** One call of `stm`. It repeats four steps until a commit succeeds: run, commit, back off, and wait for the turn. */
class RetryLoop {
  readonly #context: StmContext;
  readonly #timeoutMs: number;
  readonly #requestMsMin: number;
  readonly #signal: AbortSignal | null;
  readonly #customCommit: TransactOptions["commit"];
  readonly #isTimedFromConflict: boolean;
  readonly #onQuota: QuotaListener | undefined;
  #deadlineMs: number;
  /** Null until the transaction first queues, and after it has released its turn. */
  #turn: Turn | null = null;
  #conflicts = 0;
  #conflictsInTurn = 0;
  /** The duration of the last run, including its commit. */
  #runMs = 0;
  /** The time for which the last run has waited to commit, or null if it did not give way. */
  #deferredMs: number | null = null;

  constructor(context: StmContext, options: TransactOptions) {
    const { commit, isTimedFromConflict = false, requestMsMin, signal, timeoutMs } = options;
    this.#context = context;
    this.#timeoutMs = timeoutMs;
    this.#requestMsMin = requestMsMin;
    this.#signal = signal;
    this.#customCommit = commit;
    this.#onQuota = options.onQuota;
    this.#isTimedFromConflict = isTimedFromConflict;
    this.#deadlineMs = performance.now() + timeoutMs;
  }

  async run<Result>(body: AttemptBody<Result>): Promise<Result> {
    const { client, prefix } = this.#context;
    const readMsMin = Math.min(this.#timeoutMs, READ_MS_MIN);
    try {
      for (;;) {
        this.#signal?.throwIfAborted();
        const startedMs = performance.now();
        this.#deferredMs = null;
        const attempt = new Attempt(client, prefix, () => this.#requestOptions(readMsMin), this.#onQuota);
        const outcome = await this.#limitTurn(attempt.run(body)).catch((error: unknown) => {
          this.#inviteBehind(null);
          throw error;
        });
        if (outcome !== null && (await this.#commit(attempt, outcome.result))) {
          this.#inviteBehind(attempt);
          return outcome.result;
        }
        this.#noteConflict(startedMs);
        await this.#awaitNextRun(attempt.keys(prefix));
      }
    } finally {
      this.#releaseTurn();
    }
  }

  #noteConflict(runStartedMs: number): void {
    this.#runMs = Math.max(1, performance.now() - runStartedMs - (this.#deferredMs ?? 0));
    if (this.#conflicts === 0 && this.#isTimedFromConflict)
      this.#deadlineMs = performance.now() + this.#timeoutMs;
    this.#conflicts += 1;
  }

  get #leftMs(): number {
    return this.#deadlineMs - performance.now();
  }

  /** The time available for waiting, which leaves enough for one more run before the deadline. */
  get #spareMs(): number {
    return this.#leftMs - this.#runMs;
  }

  #requestOptions(msMin: number): RequestOptions {
    const timeoutMs = Math.max(this.#leftMs, msMin, this.#requestMsMin);
    return this.#signal === null ? { timeoutMs } : { timeoutMs, signal: this.#signal };
  }

  /**
   * Awaits a run of the body, and releases the turn if the run is overdue. The body may be waiting for another
   * transaction that is queued behind this one, which would otherwise be a deadlock.
   */
  async #limitTurn<T>(running: Promise<T>): Promise<T> {
    if (this.#turn === null) return running;
    const overdueMs = Math.max(TURN_MS_MIN, OVERDUE_FACTOR * this.#runMs);
    const timer = setTimeout(
      () => this.#releaseTurn(),
      Math.min(overdueMs, this.#timeoutMs * TIME_SHARE_MAX),
    );
    try {
      return await running;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Resolves with false if nothing was written. Commit errors, especially OUTCOME_UNKNOWN, propagate unchanged. */
  async #commit(attempt: Attempt, result: unknown): Promise<boolean> {
    const { prefix, requestTimeoutMs, turns } = this.#context;
    if (this.#turn !== null) turns.noteReads(prefix, attempt.reads);
    const givesWay = this.#isOutOfTurn(attempt) || this.#wouldOvertakeUrgent(attempt);
    // Without late writes there is nothing that could be outdated.
    const commitWith = <Ending>(send: (changes: Changes) => Promise<Ending | "outdated">) =>
      attempt.lateNames.size === 0
        ? (send(attempt.changes(null)) as Promise<Ending>)
        : this.#commitLate(attempt, send);
    if (this.#customCommit !== undefined)
      return this.#customCommit({
        attempt,
        result,
        commitWith,
        giveWay: givesWay ? () => this.#defer(attempt) : null,
      });
    if (givesWay) return false;
    const overdueMs = Math.max(COMMIT_MS_MIN, OVERDUE_FACTOR * this.#runMs);
    const options = () => this.#requestOptions(Math.min(overdueMs, requestTimeoutMs));
    return (await commitWith((changes) => attempt.commit(changes, options()))) === "committed";
  }

  /** Late writes have a turn of their own, which lasts only for the commit, and so never waits for another turn. */
  async #commitLate<Ending>(attempt: Attempt, send: (changes: Changes) => Promise<Ending | "outdated">) {
    const { turns } = this.#context;
    // A job's commit may wait for long, as for a full disk, and giving up would run its handler again.
    const waitMs =
      this.#customCommit === undefined ? Math.max(this.#leftMs, this.#requestMsMin) : DEADLINE_MS_MAX;
    const endMs = performance.now() + waitMs;
    const turn = turns.join(attempt.lateNames);
    try {
      if (turn.blockedIn > 0) await this.#wait(waitMs, turn);
      for (let tries = 0; turn.blockedIn === 0; tries += 1) {
        const late = await attempt.runLate(tries);
        const ending = late === null ? "outdated" : await send(attempt.changes(late));
        if (ending !== "outdated") return ending;
        if (performance.now() >= endMs) break;
      }
    } finally {
      turns.leave(turn);
    }
    const message = `other adds to the same key came first for ${this.#timeoutMs} ms: nothing was written`;
    throw new LostTransactionError("TIMEOUT", message);
  }

  /**
   * A waiting transaction may be invited to run before its turn, in the hope that it writes nothing. If the run does
   * update a key that it is still waiting for, a commit would cause a conflict for the transaction whose turn it is.
   */
  #isOutOfTurn(attempt: Attempt): boolean {
    const { prefix, turns } = this.#context;
    const turn = this.#turn;
    if (turn === null || turn.blockedIn === 0) return false;
    return attempt.updatedKeys(prefix).some((name) => !turns.isInFront(turn, name));
  }

  /** A first run has no turn. It gives way to an urgent transaction, provided that it has enough time left to wait. */
  #wouldOvertakeUrgent(attempt: Attempt): boolean {
    const { prefix, turns } = this.#context;
    const mayGiveWay = this.#conflicts === 0 && attempt.reads.size > 0 && this.#leftMs > this.#timeoutMs / 2;
    return mayGiveWay && turns.isClaimed(attempt.keys(prefix));
  }

  /** Queues a finished run for its turn instead of discarding it. `end` stops the wait early. */
  #defer(attempt: Attempt): Deferral {
    const { prefix, turns } = this.#context;
    this.#turn ??= turns.join(attempt.keys(prefix));
    const turn = this.#turn;
    const sinceMs = performance.now();
    turn.isInvited = false;
    const isOutdated = this.#awaitTurn(turn).then(() => {
      this.#deferredMs = performance.now() - sinceMs;
      return turns.noteReads(prefix, attempt.reads);
    });
    const end = (): void => {
      // An invitation is what makes `#awaitTurn` return before the turn is granted.
      turn.isInvited = true;
      turn.wake?.();
    };
    return { isOutdated, end };
  }

  /** Backs off and waits for the turn. @throws {RaftKvError} TIMEOUT if there is no time for another run. */
  async #awaitNextRun(keys: ReadonlyMap<string, boolean>): Promise<void> {
    // Backoff is meant for conflicts with other clients. A run that was invited to start before its turn, or has
    // given way, has instead lost to this client's own transactions, so it skips the backoff and waits for its turn.
    if (this.#turn?.isInvited === true) this.#turn.isInvited = false;
    else if (this.#deferredMs === null) await this.#backOff();
    this.#turn ??= this.#context.turns.join(keys);
    this.#turn.isUrgent = this.#conflicts >= URGENT_CONFLICTS;
    const mayRun = await this.#awaitTurn(this.#turn);
    if (mayRun && this.#leftMs > 0) return;
    const howOften = this.#conflicts === 1 ? "once" : `${this.#conflicts} times`;
    const message = `the transaction conflicted with other writers ${howOften}, and its ${this.#timeoutMs} ms leave no time for a retry: nothing was written`;
    throw new LostTransactionError("TIMEOUT", message);
  }

  async #backOff(): Promise<void> {
    if (this.#turn !== null) {
      this.#conflictsInTurn += 1;
      // The turn is not urgent during the backoff, so that other transactions may write its keys in the meantime.
      this.#turn.isUrgent = false;
    }
    if (this.#conflictsInTurn >= CONFLICTS_IN_TURN_MAX) this.#releaseTurn();
    await this.#wait(Math.random() * this.#backoffMsMax(), null);
  }

  #backoffMsMax(): number {
    const runs = Math.min(BACKOFF_GROWTH ** (this.#conflicts - 1), BACKOFF_RUNS_MAX);
    const capMs = Math.max(BACKOFF_CAP.ms, BACKOFF_CAP.runs * this.#runMs);
    return Math.min(runs * this.#runMs, capMs, this.#spareMs * TIME_SHARE_MAX);
  }

  /** Resolves with false if the time runs out first. */
  async #awaitTurn(turn: Turn): Promise<boolean> {
    if (turn.blockedIn === 0) return true;
    const { turns } = this.#context;
    const initialHolders = new Set(turns.inFrontOf(turn));
    await this.#wait(this.#spareMs / 2, turn);
    if (turn.blockedIn === 0 || turn.isInvited) return true;
    // Half of the spare time has passed, and the same transactions still hold the keys. Their timeouts may be far
    // longer than this transaction's, so leave the queues and run without a turn.
    if (turns.inFrontOf(turn).every((other) => initialHolders.has(other))) {
      this.#releaseTurn();
      return true;
    }
    await this.#wait(this.#spareMs, turn);
    return turn.blockedIn === 0 || turn.isInvited;
  }

  /** Waits for `ms`, or until `turn` is granted or invited. Throws CLOSED or the signal's reason. */
  async #wait(ms: number, turn: Turn | null): Promise<void> {
    const { closed } = this.#context;
    const signals = this.#signal === null ? [closed] : [closed, this.#signal];
    if (ms >= 1 && !signals.some(({ aborted }) => aborted)) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          clearTimeout(timer);
          for (const forget of unsubscribers) forget();
          resolve();
        };
        const timer = setTimeout(wake, ms);
        const unsubscribers = signals.map((signal) => whenAborted(signal, wake));
        if (turn !== null) turn.wake = wake;
      });
    }
    this.#signal?.throwIfAborted();
    if (closed.aborted) throw closedError();
  }

  /** @param last the final run, or null if its body threw and therefore wrote nothing. */
  #inviteBehind(last: Attempt | null): void {
    const { prefix, turns } = this.#context;
    if (this.#turn !== null) turns.inviteBehind(this.#turn, last?.keys(prefix) ?? new Map());
  }

  #releaseTurn(): void {
    if (this.#turn !== null) this.#context.turns.leave(this.#turn);
    this.#turn = null;
    this.#conflictsInTurn = 0;
  }
}
