import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { RequestOptions } from "../options/options.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../requests/when-aborted.js";
import type { KeyTurns, Turn } from "./key-turns.js";
import type { RecipeClient } from "./recipe-client.js";
import { Attempt } from "./stm-attempt.js";
import type { AttemptBody } from "./stm-attempt.js";

/** A read has this long even when the deadline is nearer, since the deadline interrupts no run. */
const READ_MS_MIN = 100;
/** A commit has this long even when the deadline is nearer: one that is cut off has an unknown outcome (C1). */
const COMMIT_MS_MIN = 1_000;
/** A body keeps its turn for at least this long. */
const TURN_MS_MIN = 100;
/** A body or a commit is overdue when it takes this many times as long as the run before. */
const OVERDUE_FACTOR = 4;
/** The longest pause, in runs, grows by this factor with each loss. A few losses then spread a hundred clients apart. */
const PAUSE_GROWTH = 4;
const PAUSE_RUNS_MAX = 64;
/** Runs in a crowd are slow, and a pause of many of them would outlast the crowd. So no pause is longer than both of these. */
const LONG_PAUSE = { ms: 1_000, runs: 8 };
/** No pause and no turn takes more than this share of the time. */
const TIME_SHARE_MAX = 1 / 4;
/** After so many losses a transaction is urgent: others of its client do not overtake it any more. */
const URGENT_LOSSES = 2;
/** After so many losses in one turn, to other clients, a transaction lets those behind it try. */
const LOSSES_IN_TURN_MAX = 4;

/** What the transactions of a client have in common. */
export interface StmContext {
  readonly client: RecipeClient;
  /** All namespaces of a client share the turns. */
  readonly turns: KeyTurns;
  /** The namespace's prefix as Latin-1, which tells its keys from those of other namespaces. */
  readonly prefix: string;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  /** The `timeoutMs` of `connect`. */
  readonly requestTimeoutMs: number;
}

interface Patience {
  readonly timeoutMs: number;
  /** Each read and the commit have at least this long, however late they begin. */
  readonly requestMsMin: number;
  readonly signal: AbortSignal | null;
}

/** This TIMEOUT comes from conflicts with other writers, and not from an outage. */
export class LostTransactionError extends RaftKvError {}

/**
 * Runs `body`, and commits its writes if all that it has read is unchanged. Otherwise it runs it again, until the time is up.
 *
 * The first run never waits. A transaction that lost takes turns with the others of its client that want the same keys.
 * Clients cannot see each other's turns, so between them a random pause that grows with each loss does that job.
 */
export async function transact<Result>(
  context: StmContext,
  body: AttemptBody<Result>,
  patience: Patience,
): Promise<Result> {
  if (typeof body !== "function") {
    throw new RaftKvError("INVALID_ARGUMENT", `the body is ${typeof body}: a function is wanted`);
  }
  return new Contender(context, patience).run(body);
}

/** One call of `stm`, over all its runs. */
class Contender {
  readonly #context: StmContext;
  readonly #timeoutMs: number;
  readonly #requestMsMin: number;
  readonly #signal: AbortSignal | null;
  readonly #endMs: number;
  #turn: Turn | null = null;
  #losses = 0;
  #lossesInTurn = 0;
  /** How long the last run took, with its commit. */
  #runMs = 0;

  constructor(context: StmContext, { requestMsMin, signal, timeoutMs }: Patience) {
    this.#context = context;
    this.#timeoutMs = timeoutMs;
    this.#requestMsMin = requestMsMin;
    this.#signal = signal;
    this.#endMs = performance.now() + timeoutMs;
  }

  async run<Result>(body: AttemptBody<Result>): Promise<Result> {
    const { client, prefix } = this.#context;
    const readMsMin = Math.min(this.#timeoutMs, READ_MS_MIN);
    try {
      for (;;) {
        this.#signal?.throwIfAborted();
        const startedMs = performance.now();
        const attempt = new Attempt(client, () => this.#requestOptions(readMsMin));
        const done = await this.#limitTurn(attempt.run(body)).catch((error: unknown) => {
          this.#inviteBehind(null);
          throw error;
        });
        if (done !== null && (await this.#commit(attempt))) {
          this.#inviteBehind(attempt);
          return done.result;
        }
        this.#runMs = Math.max(1, performance.now() - startedMs);
        this.#losses += 1;
        await this.#awaitNextRun(attempt.keys(prefix));
      }
    } finally {
      this.#leave();
    }
  }

  get #leftMs(): number {
    return this.#endMs - performance.now();
  }

  /** The time for waiting. It ends one run before the deadline, so that the last run can end by then. */
  get #spareMs(): number {
    return this.#leftMs - this.#runMs;
  }

  #requestOptions(msMin: number): RequestOptions {
    const timeoutMs = Math.max(this.#leftMs, msMin, this.#requestMsMin);
    return this.#signal === null ? { timeoutMs } : { timeoutMs, signal: this.#signal };
  }

  /** An overdue body loses its turn and goes on without. It may be waiting for a transaction that stands behind it. */
  async #limitTurn<T>(running: Promise<T>): Promise<T> {
    if (this.#turn === null) return running;
    const overdueMs = Math.max(TURN_MS_MIN, OVERDUE_FACTOR * this.#runMs);
    const timer = setTimeout(() => this.#leave(), Math.min(overdueMs, this.#timeoutMs * TIME_SHARE_MAX));
    try {
      return await running;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Resolves with false when nothing was written. An error of the commit passes unchanged, OUTCOME_UNKNOWN above all. */
  async #commit(attempt: Attempt): Promise<boolean> {
    const { prefix, requestTimeoutMs, turns } = this.#context;
    const turn = this.#turn;
    // An invited run must not spoil the runs of those whose turn it is.
    const isEarly = turn !== null && turn.blockedIn > 0;
    if (isEarly && !attempt.updatedKeys(prefix).every((name) => turns.isInFront(turn, name))) return false;
    // Otherwise only a first run gives way, and only if it has the time to wait.
    const mayGiveWay = this.#losses === 0 && attempt.hasRead && this.#leftMs > this.#timeoutMs / 2;
    if (mayGiveWay && turns.isClaimed(attempt.keys(prefix))) return false;
    const overdueMs = Math.max(COMMIT_MS_MIN, OVERDUE_FACTOR * this.#runMs);
    return attempt.commit(this.#requestOptions(Math.min(overdueMs, requestTimeoutMs)));
  }

  /** @throws {RaftKvError} TIMEOUT: no time is left for another run. Every run so far is known to have written nothing. */
  async #awaitNextRun(keys: ReadonlyMap<string, boolean>): Promise<void> {
    // An invited run met only the transactions of this client, so it goes back to its place without a pause.
    if (this.#turn?.isInvited === true) this.#turn.isInvited = false;
    else await this.#pause();
    this.#turn ??= this.#context.turns.join(keys);
    this.#turn.isUrgent = this.#losses >= URGENT_LOSSES;
    const mayRun = await this.#awaitTurn(this.#turn);
    if (mayRun && this.#leftMs > 0) return;
    const lost = this.#losses === 1 ? "once" : `${this.#losses} times`;
    const message = `the transaction lost its keys to others ${lost}, and its ${this.#timeoutMs} ms allow no further run: nothing was written`;
    throw new LostTransactionError("TIMEOUT", message);
  }

  async #pause(): Promise<void> {
    if (this.#turn !== null) {
      this.#lossesInTurn += 1;
      // Others may write its keys while it pauses.
      this.#turn.isUrgent = false;
    }
    if (this.#lossesInTurn >= LOSSES_IN_TURN_MAX) this.#leave();
    await this.#wait(Math.random() * this.#pauseMsMax(), null);
  }

  #pauseMsMax(): number {
    const runs = Math.min(PAUSE_GROWTH ** (this.#losses - 1), PAUSE_RUNS_MAX);
    const longMs = Math.max(LONG_PAUSE.ms, LONG_PAUSE.runs * this.#runMs);
    return Math.min(runs * this.#runMs, longMs, this.#spareMs * TIME_SHARE_MAX);
  }

  /** Resolves with false when the time is up first. */
  async #awaitTurn(turn: Turn): Promise<boolean> {
    if (turn.blockedIn === 0) return true;
    const { turns } = this.#context;
    const before = new Set(turns.inFrontOf(turn));
    await this.#wait(this.#spareMs / 2, turn);
    if (turn.blockedIn === 0 || turn.isInvited) return true;
    // The lines stood still for half of the time. Their holders may have far more time than this transaction has.
    if (turns.inFrontOf(turn).every((other) => before.has(other))) {
      this.#leave();
      return true;
    }
    await this.#wait(this.#spareMs, turn);
    return turn.blockedIn === 0 || turn.isInvited;
  }

  /** Waits for `ms`, or until `turn` is granted or invited. @throws {RaftKvError} CLOSED. Or the signal's reason. */
  async #wait(ms: number, turn: Turn | null): Promise<void> {
    const { closed } = this.#context;
    const signals = this.#signal === null ? [closed] : [closed, this.#signal];
    if (ms >= 1 && !signals.some(({ aborted }) => aborted)) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          clearTimeout(timer);
          for (const forget of listening) forget();
          resolve();
        };
        const timer = setTimeout(wake, ms);
        const listening = signals.map((signal) => whenAborted(signal, wake));
        if (turn !== null) turn.wake = wake;
      });
    }
    this.#signal?.throwIfAborted();
    if (closed.aborted) throw closedError();
  }

  /** @param last is the run that ended the transaction; null if its body threw, and so wrote nothing. */
  #inviteBehind(last: Attempt | null): void {
    const { prefix, turns } = this.#context;
    if (this.#turn !== null) turns.inviteBehind(this.#turn, last?.keys(prefix) ?? new Map());
  }

  #leave(): void {
    if (this.#turn !== null) this.#context.turns.leave(this.#turn);
    this.#turn = null;
    this.#lossesInTurn = 0;
  }
}
