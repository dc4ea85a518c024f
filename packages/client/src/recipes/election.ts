import { RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { takeTurn } from "./candidate.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../model/key-value.js";
import type { MarginOption } from "../model/lease.js";
import { compare, put } from "../model/operations.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { GET_NAMES, HOLDER_OPTIONS, ACQUIRE_NAMES, REQUEST_NAMES, toSignal } from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import { warnOfOption } from "../options/refusal.js";
import { noteLeaseOptions } from "../options/shared-ttl.js";
import { closedError } from "../requests/outcome.js";
import { OutageWarning } from "../base/outage-warning.js";
import { WaitingLine, leaveLine, isTransient, pause, requestOptionsOf } from "./waiting-line.js";
import type { LineEntry } from "./waiting-line.js";

export interface ElectionOptions extends MarginOption {
  /** How long an unresponsive leader keeps its leadership. Defaults to 10 seconds. */
  readonly ttlSeconds?: number;
}

type ObserveOptions = Pick<RequestOptions, "signal">;

const ELECTION_OPTIONS = new OptionNames<ElectionOptions>(
  { ttlSeconds: true, marginPercent: true },
  { mayBeCallback: true },
);
const CAMPAIGN_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES, { ignores: ELECTION_OPTIONS.names });
const LEADER_OPTIONS = new OptionNames<GetOptions>(GET_NAMES, { ignores: ACQUIRE_NAMES });
const OBSERVE_OPTIONS = new OptionNames<ObserveOptions>({ signal: true }, { ignores: ACQUIRE_NAMES });

/** The result of winning an election. */
export interface Leadership {
  /** The fencing token, which is larger for every later leader. See `Lock.token`. */
  readonly token: number;
  /** The leader's key. To fence a transaction, compare this key's create revision with `token`. */
  readonly key: string;
  /** Aborted when the leadership is lost. */
  readonly signal: AbortSignal;
}

/**
 * An election has at most one leader, which any client can look up. Candidates lead in the order in which they
 * campaigned, and share their queue with a lock of the same name. The leader's key holds the leader's value. The create
 * revision of that key is the fencing token.
 */
export class Election {
  readonly name: string;
  readonly #client: RecipeClient;
  readonly #closed: AbortSignal | null;
  readonly #queue: WaitingLine;
  readonly #ttlSeconds: number | undefined;
  readonly #marginPercent: number | undefined;
  #isCampaigning = false;
  /** The queue entry of this candidate's latest leadership, which may have ended. Null until it first wins. */
  #entry: LineEntry | null = null;

  /** Use `client.election`. @param closed aborts when the client is closed. */
  constructor(
    client: RecipeClient,
    name: string,
    options: ElectionOptions,
    closed: AbortSignal | null = null,
  ) {
    ELECTION_OPTIONS.check("election", options, name);
    noteLeaseOptions(options);
    this.#closed = closed;
    this.name = name;
    this.#client = client;
    this.#queue = new WaitingLine(client, "election", name);
    this.#ttlSeconds = options.ttlSeconds;
    this.#marginPercent = options.marginPercent;
  }

  /**
   * Enters the election and resolves once this candidate is the leader. Without `timeoutMs` it waits indefinitely.
   * @throws {RaftKvError} TIMEOUT; INVALID_ARGUMENT if this candidate is already campaigning or leading.
   */
  async campaign(value: Bytes = "", options: RequestOptions = NO_OPTIONS): Promise<Leadership> {
    CAMPAIGN_OPTIONS.check("campaign", options, value);
    this.#warnOfElectionOptions(options as ElectionOptions);
    if (this.#isCampaigning || (this.#entry !== null && this.#entry.lease.remainingMs > 0)) {
      const message = `this candidate of ${this.#label} is already campaigning or leading: create another with client.election()`;
      throw invalid(message);
    }
    const candidacy = {
      queue: this.#queue,
      value: toBytes("value", value),
      ttlSeconds: this.#ttlSeconds,
      marginPercent: this.#marginPercent,
      timeoutMessage: `${this.#label} was not won`,
    };
    this.#isCampaigning = true;
    try {
      const entry = await takeTurn(this.#client, candidacy, options);
      this.#entry = entry;
      return { token: entry.token, key: entry.key, signal: entry.lease.signal };
    } finally {
      this.#isCampaigning = false;
    }
  }

  /** Changes the leader's value. Fails like `put`, or with LEASE_NOT_FOUND if this candidate is not the leader. */
  async proclaim(value: Bytes, options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("proclaim", options, value);
    if (this.#entry !== null) {
      const { key, lease, token } = this.#entry;
      const { succeeded } = await this.#client
        .txn()
        .if(compare(key).createRevision.equals(token))
        .then(put(key, value, { lease }))
        .commit(requestOptionsOf(options));
      if (succeeded) return;
    }
    throw new RaftKvError("LEASE_NOT_FOUND", `${this.#label} is not led by this candidate`);
  }

  /**
   * Hands leadership to the next candidate. It does nothing if this candidate is not the leader.
   * @throws {RaftKvError} the errors of `put`. The next candidate then takes over when the lease expires.
   */
  async resign(options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("resign", options);
    if (this.#entry !== null) await leaveLine(this.#entry.lease, options);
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
    const signal = toSignal(options.signal) ?? new AbortController().signal;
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
        if (signal.aborted || !(isTransient(error) || this.#isClosed())) throw error;
        if (isTransient(error)) outageWarning.failed(error);
      }
      if (this.#isClosed()) return;
      await pause(tries, signal);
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
    const watch = this.#client.watch({ prefix: this.#queue.prefix }, { fromRevision: revision + 1, signal });
    for await (const events of watch.transactions()) {
      for (const { key, kv } of events) {
        if (kv === null) queue.delete(key);
        else if (this.#queue.isEntry(kv)) queue.set(key, kv);
      }
      const [leader] = queue.values();
      if (leader !== undefined) yield leader;
    }
  }

  #isClosed(): boolean {
    return this.#closed?.aborted === true;
  }

  /** Warns about election options that are passed only to `campaign`, where they have no effect. */
  #warnOfElectionOptions({ marginPercent, ttlSeconds }: ElectionOptions): void {
    const warn = (name: string): void =>
      warnOfOption(`campaign() has no option "${name}": election() takes it`);
    if ((ttlSeconds ?? this.#ttlSeconds) !== this.#ttlSeconds) warn("ttlSeconds");
    if ((marginPercent ?? this.#marginPercent) !== this.#marginPercent) warn("marginPercent");
  }

  get #label(): string {
    return `election ${JSON.stringify(this.name)}`;
  }
}
