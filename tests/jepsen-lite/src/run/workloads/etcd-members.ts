import { RaftKvError } from "@raftkv/client";
import { GrpcClient, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { Init, Method } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import { TIMEOUT_MS } from "../load.js";
import type { Load } from "../load.js";

/** docs/etcd.md promises that a write had no effect after any other error of the server. */
const SERVER_ERROR = /^(?:etcdserver|raftkv): (?!request timed out)/;
/** Each call goes to another member with this chance. */
const MOVES = 0.05;
const PROBE = { key: Uint8Array.of(0), serializable: true } as const;

/** One etcd client's way to the cluster. It talks to one member, and takes any other when that fails, and now and then. */
export class EtcdMember {
  readonly #load: Load;
  readonly #random: Random;
  readonly #timeoutMs: number;
  #connected: { readonly endpoint: string; readonly client: GrpcClient } | null = null;

  constructor(load: Load, random: Random, timeoutMs = TIMEOUT_MS) {
    this.#load = load;
    this.#random = random;
    this.#timeoutMs = timeoutMs;
    load.atClose(() => this.leave());
  }

  get client(): GrpcClient {
    const { endpoints } = this.#load;
    if (this.#connected === null || !endpoints.includes(this.#connected.endpoint)) {
      this.leave();
      const endpoint = this.#random.pick(endpoints);
      this.#connected = { endpoint, client: new GrpcClient(`http://${endpoint}`) };
    }
    return this.#connected.client;
  }

  /** @throws {RaftKvError} whose code tells the history whether the call may have had an effect. */
  async call<Request, Response>(
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
    effect: "reads" | "writes",
  ): Promise<Response> {
    if (this.#random.chance(MOVES)) this.leave();
    // A write to a member that is down would be of unknown outcome, and many of those leave the check little to judge.
    if (effect === "writes" && this.#connected === null) await this.call(KV.Range, PROBE, "reads");
    try {
      return await this.client.call(method, request, { signal: AbortSignal.timeout(this.#timeoutMs) });
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      this.leave();
      const { code, message } = error;
      if (code === STATUS.invalidArgument || code === STATUS.internal) throw error;
      const hadNone = effect === "reads" || SERVER_ERROR.test(message) || message.includes("ECONNREFUSED");
      throw new RaftKvError(hadNone ? "UNAVAILABLE" : "OUTCOME_UNKNOWN", message);
    }
  }

  leave(): void {
    this.#connected?.client.close();
    this.#connected = null;
  }
}
