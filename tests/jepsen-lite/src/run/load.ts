import { setMaxListeners } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { HistoryRecorder } from "@raftkv/checker";
import type { Answer, Invocation, Operation } from "@raftkv/checker";
import { RaftKvError, connect } from "@raftkv/client";
import type { Client, ConnectOptions } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { Deadlines } from "./verdict/deadlines.js";

/** The clients' timeout. It is short enough for faults to produce unknown outcomes. */
export const TIMEOUT_MS = 3_000;
/** A call that is still pending this long after the last fault is considered hung. */
const HANG_MS = 60_000;
const CONNECT_RETRY_MS = 200;
/** This matches the time by which a run may overrun. */
const INSIST_MS_MAX = 300_000;
/** These operations need a commit, unless they answer that nothing was done. */
const WRITES = new Set<Invocation["op"]>([
  "write",
  "cas",
  "delete",
  "add",
  "increment",
  "submit",
  "publish",
  "change",
  "grant",
  "acquire",
  "transfer",
]);

/** A workload throws this when it abandons an operation that had no effect. */
export class NothingDone extends Error {
  override readonly name = "NothingDone";
}

/** An operation's start and end, in milliseconds since the run began. */
export interface Span {
  readonly workload: string;
  readonly startMs: number;
  endMs: number | null;
  /** The error code, if the operation failed. */
  error: string | null;
}

/** A build of the client library. */
export interface Library {
  readonly connect: typeof connect;
}

/** One iteration of a client's loop. */
export type Turn = () => Promise<void>;

function isWrite(invocation: Invocation): boolean {
  if (invocation.op === "txn") return invocation.steps.some(([kind]) => kind === "append");
  return WRITES.has(invocation.op);
}

/** Runs the clients of all workloads, and records their operations in one history. */
export class Load {
  readonly #recorder = new HistoryRecorder();
  readonly spans: Span[] = [];
  /** The acknowledged writes, in the order of their answers. Each ended a gap that began at `sinceMs`. */
  readonly writes: { readonly startMs: number; readonly sinceMs: number; readonly endMs: number }[] = [];
  /** The writes that are outstanding or have failed since the last acknowledgement, oldest first. */
  readonly #unanswered = new Set<Span>();
  readonly errors = new Map<string, number>();
  /** Tracks whether client calls return by their deadlines. */
  readonly deadlines = new Deadlines(() => this.nowMs());
  readonly #originMs: number;
  readonly #timeoutMs: number;
  readonly #endpoints: () => readonly string[];
  readonly #clients = new Set<Client>();
  readonly #closers: (() => void)[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #alongside = new Set<Promise<void>>();
  readonly #end = new AbortController();
  /** The first unexpected exception from a client or workload. */
  failure: Error | null = null;
  /** When the workloads were told to end, or null. */
  endedMs: number | null = null;
  #processes = 0;
  #isClosed = false;
  /** For each workload, the number of answered operations that were invoked since `countFromNow`. */
  #since = { call: Number.POSITIVE_INFINITY, answered: new Map<string, number>() };

  /** @param endpoints returns the current endpoints whenever a client connects. */
  constructor(endpoints: () => readonly string[], originMs: number, timeoutMs = TIMEOUT_MS) {
    this.#timeoutMs = timeoutMs;
    this.#endpoints = endpoints;
    this.#originMs = originMs;
    // Every waiting loop listens to this signal.
    setMaxListeners(0, this.signal);
  }

  get isEnding(): boolean {
    return this.#end.signal.aborted;
  }

  /** Aborted when the workloads must stop sending requests. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  get endpoints(): readonly string[] {
    return this.#endpoints();
  }

  /** The time since which writes have been tried in vain. It is infinite while the clients are idle. */
  get waitingSinceMs(): number {
    const [first] = this.#unanswered;
    return Math.max(first?.startMs ?? Infinity, this.writes.at(-1)?.endMs ?? 0);
  }

  /** Notes the answer to a write. A workload calls this only for the writes within an operation. */
  acknowledged(startMs: number): void {
    this.writes.push({ startMs, sinceMs: this.waitingSinceMs, endMs: this.nowMs() });
    for (const span of this.#unanswered) if (span.endMs !== null) this.#unanswered.delete(span);
  }

  nowMs(): number {
    return performance.now() - this.#originMs;
  }

  /**
   * Connects a client, retrying until a node accepts it. The members may change meanwhile, so each attempt calls
   * `endpoints` anew. @throws {RaftKvError} if an attempt fails that began after the load had ended.
   */
  async client(
    options: Partial<ConnectOptions> = {},
    endpoints = this.#endpoints,
    library: Library = { connect },
  ): Promise<Client> {
    const timeoutMs = options.timeoutMs ?? this.#timeoutMs;
    for (;;) {
      const isLast = this.isEnding;
      try {
        const client = await library.connect({ endpoints: [...endpoints()], ...options, timeoutMs });
        this.#clients.add(client);
        return this.deadlines.watch(client, timeoutMs);
      } catch (error) {
        if (!(error instanceof RaftKvError) || isLast) throw error;
        await pause(CONNECT_RETRY_MS);
      }
    }
  }

  /** Registers the cleanup for a connection that was not created by `client`. */
  atClose(close: () => void): void {
    this.#closers.push(close);
  }

  newProcess(): number {
    this.#processes += 1;
    return this.#processes - 1;
  }

  /** Repeats `turn` until the load ends, with random pauses of up to `pauseMs`. */
  loop(random: Random, pauseMs: number, turn: Turn): void {
    const run = async (): Promise<void> => {
      while (!this.isEnding) {
        await turn();
        await pause(random.below(pauseMs + 1));
      }
    };
    this.#loops.push(run().catch((error: unknown) => this.#fail(error as Error)));
  }

  /** Runs `act` in the background. `rest` waits for it to finish. */
  alongside(act: () => Promise<void>): void {
    const promise = act().catch((error: unknown) => this.#fail(error as Error));
    this.#alongside.add(promise);
    void promise.then(() => this.#alongside.delete(promise));
  }

  /**
   * Runs and records an operation, and returns its answer, or null on an error. Only OUTCOME_UNKNOWN leaves the
   * operation open in the history, because every other error code guarantees that it had no effect.
   */
  async ask<A extends Answer>(
    workload: string,
    process: number,
    invocation: Invocation,
    act: () => Promise<A>,
  ): Promise<A | null> {
    const id = this.#recorder.call(process, invocation);
    const span: Span = { workload, startMs: this.nowMs(), endMs: null, error: null };
    this.spans[id] = span;
    if (isWrite(invocation)) this.#unanswered.add(span);
    try {
      const answer = await act();
      this.#recorder.ok(id, answer);
      span.endMs = this.nowMs();
      if ("done" in answer ? answer.done === true : isWrite(invocation)) this.acknowledged(span.startMs);
      this.#unanswered.delete(span);
      if (id >= this.#since.call) {
        const { answered } = this.#since;
        answered.set(workload, (answered.get(workload) ?? 0) + 1);
      }
      return answer;
    } catch (error) {
      span.endMs = this.nowMs();
      if (error instanceof NothingDone) {
        this.#unanswered.delete(span);
        this.#recorder.fail(id);
        return null;
      }
      if (!(error instanceof RaftKvError)) throw error;
      if (error.outcomeKnown) this.#recorder.fail(id);
      else this.#recorder.unknown(id);
      // An error caused by closing the load is not a rejection by the cluster.
      if (!this.#isClosed) span.error = error.code;
      this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
      return null;
    }
  }

  /** Retries a read-only operation until it is answered, since a failed final read would verify nothing. */
  async insist<A extends Answer>(
    workload: string,
    process: number,
    invocation: Invocation,
    act: () => Promise<A>,
  ): Promise<A> {
    const deadline = this.nowMs() + INSIST_MS_MAX;
    for (;;) {
      const answer = await this.ask(workload, process, invocation, act);
      if (answer !== null) return answer;
      if (this.#isClosed || this.nowMs() > deadline)
        throw new Error(`never answered: ${invocation.op} of ${invocation.key}`);
      await pause(CONNECT_RETRY_MS);
    }
  }

  /** Resets the counts of `answeredSince`. */
  countFromNow(): void {
    this.#since = { call: this.spans.length, answered: new Map() };
  }

  answeredSince(workload: string): number {
    return this.#since.answered.get(workload) ?? 0;
  }

  /** Stops the loops and waits for pending calls. @throws {Error} if a call hangs or a workload threw. */
  async rest(): Promise<void> {
    this.endedMs ??= this.nowMs();
    this.#end.abort();
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<"late">((resolve) => {
      timer = setTimeout(() => resolve("late"), HANG_MS);
    });
    const outcome = await Promise.race([this.#restful(), late]);
    clearTimeout(timer);
    if (this.failure !== null) throw this.failure;
    if (outcome !== "late") return;
    const open = this.history().filter((_, id) => this.spans[id]?.endMs === null);
    const told = open.map(
      ({ call, key, op, process }) => `process ${process}: ${op} of ${key} (call ${call})`,
    );
    throw new Error(`no answer ${HANG_MS} ms after the last fault, each has a deadline: ${told.join("; ")}`);
  }

  /** Returns the operations, with the same indexes as `spans`. */
  history(): Operation[] {
    return this.#recorder.history();
  }

  historyOf(workload: string): Operation[] {
    return this.history().filter((_, id) => this.spans[id]?.workload === workload);
  }

  async #restful(): Promise<void> {
    await Promise.all(this.#loops);
    await Promise.all(this.#alongside);
  }

  #fail(error: Error): void {
    this.failure ??= error;
    this.#end.abort();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#end.abort();
    for (const close of this.#closers) close();
    await Promise.all([...this.#clients].map((client) => client.close()));
  }
}
