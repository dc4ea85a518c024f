import { REPLY_ERROR, RaftKvError } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { WireConnection } from "@raftkv/jepsen-lite/run/network/wire-connection";
import { NothingDone, TIMEOUT_MS } from "@raftkv/jepsen-lite/run/load";
import type { Load } from "@raftkv/jepsen-lite/run/load";

export const NAME = "reads";
/** A node that lets a deadline pass by this much has lost its power or its link. */
const SILENCE_MS = TIMEOUT_MS + 1_000;
/** These errors say nothing about the data, so any node may give them during a fault. */
const EXCUSES: ReadonlySet<string> = new Set([
  "NOT_LEADER",
  "UNAVAILABLE",
  "OVERLOADED",
  "TIMEOUT",
  "OUTCOME_UNKNOWN",
  "NO_SPACE",
  "NOT_UPGRADED",
  "LEASE_NOT_FOUND",
]);

export interface Request {
  readonly what: string;
  readonly op: "read" | "write";
  readonly encode: (id: number, deadlineMs: number) => WireRequest;
}

/**
 * A connection that stays with one node and repeats nothing. The client library leaves a deposed leader as soon as it
 * hears of the next one, and would hide that node's stale answers.
 */
export class NodeLink {
  /** Whether the node accepted the last write that it answered. */
  leads = false;
  readonly #load: Load;
  readonly #at: number;
  #endpoint: string | null = null;
  #connection: WireConnection | null = null;
  #isOpening = false;
  #lastId = 0;
  #writes = 0;

  /** `at` is the node's place among the members, so the link follows when that member is replaced. */
  constructor(load: Load, at: number) {
    this.#load = load;
    this.#at = at;
    load.atClose(() => this.#connection?.close());
  }

  /** Whether a write is waiting for its reply. */
  get isWriting(): boolean {
    return this.#writes > 0;
  }

  /** Connects in the background unless the link is up. */
  keepUp(): void {
    const { endpoints } = this.#load;
    const endpoint = endpoints[this.#at % endpoints.length] as string;
    if (endpoint === this.#endpoint && (this.#isOpening || this.#connection?.closed === false)) return;
    this.#connection?.close();
    [this.#endpoint, this.#connection, this.#isOpening] = [endpoint, null, true];
    void this.#open(endpoint);
  }

  async #open(endpoint: string): Promise<void> {
    const connection = await WireConnection.open(endpoint, SILENCE_MS);
    if (endpoint !== this.#endpoint || !this.#isOpening || this.#load.isEnding) connection?.close();
    else [this.#connection, this.#isOpening] = [connection, false];
  }

  /** Sends a request if the link is up. `onReply` gets every reply that says something about the data. */
  send({ encode, op, what }: Request, onReply: (reply: Reply, what: string) => void): void {
    const [load, connection] = [this.#load, this.#connection];
    if (connection === null || connection.closed || load.isEnding) return;
    const key = `${what} at ${this.#endpoint}, sent at ${load.nowMs().toFixed(1)} ms,`;
    const exchange = async (): Promise<object> => {
      if (op === "write") this.#writes += 1;
      const reply = await connection.send(encode((this.#lastId += 1), TIMEOUT_MS), null);
      if (op === "write") this.#writes -= 1;
      if (reply === null) throw new RaftKvError("OUTCOME_UNKNOWN", "the connection has closed");
      const code = reply.op === REPLY_ERROR ? reply.code : null;
      if (op === "write") this.leads = code !== "NOT_LEADER" && code !== "UNAVAILABLE";
      if (code === "OUTCOME_UNKNOWN") throw new RaftKvError(code, what);
      if (code !== null && EXCUSES.has(code)) throw new NothingDone();
      onReply(reply, key);
      return {};
    };
    const invocation = op === "read" ? { op, key } : { op, key, value: null };
    load.alongside(async () => void (await load.ask(NAME, load.newProcess(), invocation, exchange)));
  }
}
