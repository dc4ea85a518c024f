import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { LONG_WAIT_MS, leaveLine, takeTurn } from "./candidate.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../model/key-value.js";
import type { MarginOption } from "../model/lease.js";
import { put } from "../model/operations.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import {
  GET_NAMES,
  HOLDER_OPTIONS,
  ACQUIRE_NAMES,
  REQUEST_NAMES,
  toCallback,
  toSignal,
} from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import { closedError } from "../requests/outcome.js";
import { OutageWarning } from "../base/outage-warning.js";
import { whenAborted } from "../base/when-aborted.js";
import { patiently, pause, willPass } from "../base/passing.js";
import { INNER } from "../watch/open-watch.js";
import { requestOptionsOf } from "./recipe-client.js";
import { WaitingLine, isInLine } from "./waiting-line.js";
import type { LineEntry } from "./waiting-line.js";

/** The options of `client.election`. */
export interface ElectionOptions extends MarginOption {
  /** How long an unresponsive leader keeps its leadership. Defaults to 10 seconds. */
  readonly ttlSeconds?: number | undefined;
}

/** The options of `election.observe` and `election.run`, which continue until `signal` aborts. */
export type ObserveOptions = Pick<RequestOptions, "signal">;

const ELECTION_OPTIONS = new OptionNames<ElectionOptions>(
  { ttlSeconds: true, marginPercent: true },
  { mayBeCallback: true },
);
const CAMPAIGN_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES, { ignores: ELECTION_OPTIONS.names });
const LEADER_OPTIONS = new OptionNames<GetOptions>(GET_NAMES, { ignores: ACQUIRE_NAMES });
const OBSERVE_OPTIONS = new OptionNames<ObserveOptions>({ signal: true }, { ignores: ACQUIRE_NAMES });
const RUN_OPTIONS = new OptionNames<ObserveOptions>(
  { signal: true },
  { hints: new Map(ELECTION_OPTIONS.names.map((name) => [name, "election() takes it"])) },
);

/** The result of winning an election. */
export interface Leadership {
  /** The fencing token, which is larger for every later leader. See `Lock.token`. */
  readonly token: number;
  /** The leader's key. To fence a transaction, compare this key's create revision with `token`. */
  readonly key: string;
  /** Aborted when the leadership is lost. In a task of `run`, it is also aborted when the run is stopped. */
  readonly signal: AbortSignal;
}

/**
 * An election has at most one leader, which any client can look up. Candidates lead in the order in which they
 * campaigned, and share their queue with a lock of the same name. The leader's key holds the leader's value. The create
 * revision of that key is the fencing token.
 *
 * This object is one candidate, which can campaign again after it has resigned or lost its leadership.
 */
export class Election {
  /** The name that all candidates of this election share. */
  readonly name: string;
  readonly #client: RecipeClient;
  readonly #closed: AbortSignal | null;
  readonly #queue: WaitingLine;
  readonly #ttlSeconds: number | undefined;
  readonly #marginPercent: number | undefined;
  #isCampaigning = false;
  /** Stops the `run` that is in progress, or is null. */
  #running: AbortController | null = null;
  /** The queue entry of this candidate's latest leadership, which may have ended. Null until it first wins. */
  #entry: LineEntry | null = null;

  /** @internal Use `client.election`. `closed` aborts when the client is closed. */
  constructor(
    client: RecipeClient,
    name: string,
    options: ElectionOptions,
    closed: AbortSignal | null = null,
  ) {
    ELECTION_OPTIONS.check("election", options, name);
    this.#closed = closed;
    this.name = name;
    this.#client = client;
    this.#queue = new WaitingLine(client, "election", name);
    this.#ttlSeconds = options.ttlSeconds;
    this.#marginPercent = options.marginPercent;
  }

  /**
   * Enters the election and resolves once this candidate is the leader. Without `timeoutMs` it waits indefinitely.
   * `value` is what observers see, such as this candidate's address.
   * @throws {RaftKvError} TIMEOUT; INVALID_ARGUMENT if this candidate is already campaigning or leading.
   */
  async campaign(value: Bytes = "", options: RequestOptions = NO_OPTIONS): Promise<Leadership> {
    CAMPAIGN_OPTIONS.check("campaign", options, value);
    this.#refuseElectionOptions(options as ElectionOptions);
    this.#refuseSecondCampaign();
    const { key, lease, token } = await this.#campaign(value, options);
    return { token, key, signal: lease.signal };
  }

  /**
   * Campaigns, runs `task` while this candidate leads, and campaigns again after a loss, once the task has ended. The
   * task's signal aborts when the leadership ends, for whatever cause. A task that returns early keeps the leadership.
   * One that continues for 20 seconds after the abort causes the process warning `RAFTKV_LONG_WAIT`.
   *
   * The run resolves when it is stopped. `options.signal` hands the leadership on after the task has ended, and
   * `resign` at once. If you close the client instead, the next candidate waits for the lease to expire.
   * @throws the task's error, after resigning, or the errors of `campaign`. Once the task's signal has aborted, any
   * error but that abort only causes the warning `RAFTKV_TASK_FAILED`.
   */
  async run(
    value: Bytes,
    task: (leadership: Leadership) => unknown,
    options: ObserveOptions = NO_OPTIONS,
  ): Promise<void> {
    RUN_OPTIONS.check("run", options);
    if (toCallback("the task", task) === null)
      throw invalid("run() takes a value and a task: run(value, task)");
    const stoppers = [toSignal(options.signal), this.#closed].filter((signal) => signal !== null);
    if (this.#isClosed()) throw closedError();
    this.#refuseSecondCampaign();
    if (stoppers.some(({ aborted }) => aborted)) return;
    const running = new AbortController();
    const forgets = stoppers.map((signal) => whenAborted(signal, () => running.abort(signal.reason)));
    this.#running = running;
    try {
      for (let wasInLine = false; !running.signal.aborted; wasInLine = true) {
        const entry = await this.#campaign(value, { signal: running.signal }, wasInLine).catch(
          (error: unknown) => {
            if (running.signal.aborted) return null;
            throw error;
          },
        );
        if (entry !== null) await this.#lead(entry, task, running.signal);
      }
    } finally {
      this.#running = null;
      for (const forget of forgets) forget();
    }
  }

  /** Runs the task for one leadership. The entry leaves only after the task, so that a planned stop has no overlap. */
  async #lead(entry: LineEntry, task: (leadership: Leadership) => unknown, stop: AbortSignal): Promise<void> {
    const { key, lease, token } = entry;
    const ending = new AbortController();
    const { signal } = ending;
    const ended = new Promise<void>((resolve) => whenAborted(signal, resolve));
    const causes = [lease.signal, stop];
    const forgets = causes.map((cause) => whenAborted(cause, () => ending.abort(cause.reason)));
    const message = `the task of ${this.#label} goes on although its signal has aborted, and run() waits for it`;
    let timer: Timer | undefined;
    whenAborted(signal, () => {
      timer = setTimeout(
        () => process.emitWarning(message, { code: "RAFTKV_LONG_WAIT" }),
        LONG_WAIT_MS,
      ).unref();
    });
    try {
      if (causes.some(({ aborted }) => aborted)) return;
      await task({ token, key, signal });
      await ended;
    } catch (error) {
      if (!signal.aborted) throw error;
      // A task may end by throwing the abort's reason, or the AbortError of a function that got the signal.
      if (error !== signal.reason && (error as Error | null)?.name !== "AbortError")
        process.emitWarning(`the task of ${this.#label} has failed after its abort: ${String(error)}`, {
          code: "RAFTKV_TASK_FAILED",
        });
    } finally {
      ending.abort();
      clearTimeout(timer);
      for (const forget of forgets) forget();
      // A lost lease may have outlasted the outage, and its entry would keep everybody waiting.
      await leaveLine(lease, new OutageWarning(this.#client, "a lock or an election"), this.#label);
    }
  }

  #refuseSecondCampaign(): void {
    if (!this.#isCampaigning && this.#running === null && (this.#entry?.lease.remainingMs ?? 0) === 0) return;
    const message = `this candidate of ${this.#label} is already campaigning or leading: create another with client.election()`;
    throw invalid(message);
  }

  async #campaign(value: Bytes, options: RequestOptions, wasInLine = false): Promise<LineEntry> {
    const candidacy = {
      queue: this.#queue,
      value: toBytes("value", value),
      ttlSeconds: this.#ttlSeconds,
      marginPercent: this.#marginPercent,
      timeoutMessage: `${this.#label} was not won`,
      longWaitMessage: null,
      wasInLine,
    };
    this.#isCampaigning = true;
    try {
      this.#entry = await takeTurn(this.#client, candidacy, options);
      return this.#entry;
    } finally {
      this.#isCampaigning = false;
    }
  }

  /** Changes the leader's value. Fails like `put`, or with LEASE_NOT_FOUND if this candidate is not the leader. */
  async proclaim(value: Bytes, options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("proclaim", options, value);
    if (this.#entry !== null) {
      const { key, lease } = this.#entry;
      const { succeeded } = await this.#client
        .txn()
        .if(...isInLine(this.#entry))
        .then(put(key, value, { lease }))
        .commit(requestOptionsOf(options));
      if (succeeded) return;
    }
    throw new RaftKvError("LEASE_NOT_FOUND", `${this.#label} is not led by this candidate`);
  }

  /**
   * Hands leadership to the next candidate at once. It does nothing if this candidate is not the leader, but it always
   * stops a `run`. If the leadership was lost, it resolves with the process warning `RAFTKV_LOCK_LOST`.
   * @throws {RaftKvError} the errors of `put`. The next candidate then takes over when the lease expires.
   */
  async resign(options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("resign", options);
    this.#running?.abort();
    await this.#entry?.lease.release(this.#label, options);
  }

  /** Resigns. If that fails, the next candidate takes over when the lease expires. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.resign().catch(() => {});
  }

  /** Returns the leader's key and value, or null if there is no leader. Fails like `get`. */
  async leader(options: GetOptions = NO_OPTIONS): Promise<KeyValue<string> | null> {
    LEADER_OPTIONS.check("leader", options);
    const { consistency = "linearizable", revision = 0 } = options;
    const { entries } = await this.#queue.entries({ ...requestOptionsOf(options), consistency, revision });
    return entries[0] ?? null;
  }

  /**
   * Yields the current leader, then every change of leader or value, in order and across outages. If compaction removes
   * changes that were not yielded yet, the loop resumes with the current leader. Closing the client ends the loop.
   * @throws {RaftKvError} CLOSED if the client was closed before the loop started. On abort, the signal's reason.
   */
  async *observe(options: ObserveOptions = NO_OPTIONS): AsyncGenerator<KeyValue<string>, void, undefined> {
    OBSERVE_OPTIONS.check("observe", options);
    if (this.#isClosed()) throw closedError();
    const signal = patiently(toSignal(options.signal) ?? new AbortController().signal);
    const outageWarning = new OutageWarning(this.#client, "a lock or an election");
    let lastRevision = 0;
    for (let tries = 0; ; tries += 1) {
      try {
        for await (const leader of this.#leaders(signal, outageWarning)) {
          tries = 0;
          if (leader.modRevision === lastRevision) continue;
          lastRevision = leader.modRevision;
          yield leader;
        }
      } catch (error) {
        if (!signal.aborted && this.#isClosed()) return;
        if (signal.aborted || !willPass(error, "stale")) throw error;
        outageWarning.failed(error);
        await pause(tries, signal, error);
      }
      if (this.#isClosed()) return;
    }
  }

  /** Yields the head of the queue now and after each change to the queue, so the same leader may come repeatedly. */
  async *#leaders(
    signal: AbortSignal,
    outageWarning: OutageWarning,
  ): AsyncGenerator<KeyValue<string>, void, undefined> {
    const { entries, revision } = await this.#queue.entries({ signal });
    outageWarning.passed();
    // A Map keeps insertion order when a value is updated, so it matches the order of the queue.
    const queue = new Map(entries.map((entry) => [entry.key, entry] as const));
    const [first] = entries;
    if (first !== undefined) yield first;
    const options = { fromRevision: revision + 1, signal, ...INNER };
    const watch = this.#client.watch({ prefix: this.#queue.prefix }, options);
    for await (const events of watch.transactions()) {
      for (const { key, kv } of events) {
        if (kv !== null && this.#queue.isEntry(kv)) queue.set(key, kv);
        else queue.delete(key);
      }
      const [leader] = queue.values();
      if (leader !== undefined) yield leader;
    }
  }

  #isClosed(): boolean {
    return this.#closed?.aborted === true;
  }

  /** `campaign` may share its options with `election`, but cannot change them. */
  #refuseElectionOptions({ marginPercent, ttlSeconds }: ElectionOptions): void {
    const refusal = (name: string) => invalid(`campaign() has no option "${name}": election() takes it`);
    if ((ttlSeconds ?? this.#ttlSeconds) !== this.#ttlSeconds) throw refusal("ttlSeconds");
    if ((marginPercent ?? this.#marginPercent) !== this.#marginPercent) throw refusal("marginPercent");
  }

  get #label(): string {
    return `election ${JSON.stringify(this.name)}`;
  }
}
