import { RaftKvError } from "@raftkv/client";
import { GrpcClient, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { Init, Method } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import { TIMEOUT_MS } from "../load.js";
import type { Load } from "../load.js";

/** docs/etcd.md promises that a write had no effect after any server error except a timeout. */
const SERVER_ERROR = /^(?:etcdserver|raftkv): (?!request timed out)/;
/** The probability that a call first switches to another member. */
const MOVES = 0.05;
const PROBE = { key: Uint8Array.of(0), serializable: true } as const;

/** An etcd client that talks to one member at a time. It switches after an error, and occasionally at random. */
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

  /** @throws {RaftKvError} with a code that indicates whether the call may have had an effect. */
  async call<Request, Response>(
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
    effect: "reads" | "writes",
  ): Promise<Response> {
    if (this.#random.chance(MOVES)) this.leave();
    // Probe first. Writes to a dead member would have unknown outcomes, and too many of those weaken the check.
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
