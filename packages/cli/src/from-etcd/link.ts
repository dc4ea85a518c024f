import { setTimeout as delay } from "node:timers/promises";
import { Auth, GrpcClient, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { CallOptions, Id, Init, Method } from "@raftkv/etcd";
import type { Tls } from "../connect/tls.js";
import { CliError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import type { EtcdRange } from "./all-keys.js";

const RETRY_MS = 250;
/** A page of a large range may take this long. */
const CALL_MS = 60_000;
/** A member that is silent for so long to a small request is left for another. */
const SMALL_CALL_MS = 10_000;
/** Another member, another moment or a new token may do better. */
const PASSING =
  /too many requests|invalid auth token|revision of auth store is old|not supported for learner/;

export interface User {
  readonly name: string;
  readonly password: string;
}

export interface LinkOptions {
  /** How messages name the other side. */
  readonly name: string;
  readonly addresses: readonly string[];
  readonly range: EtcdRange;
  /** These two are asked for each connection, since an import may outlast a certificate or a password. */
  readonly tls: () => Tls | null;
  readonly user: () => Promise<User | null>;
  /** Waits for the password that follows a refused one; false when none comes. */
  readonly awaitNewPassword?: (refused: User, closed: AbortSignal) => Promise<boolean>;
  /** Members of other clusters are passed over. Null takes the cluster that answers first. */
  readonly clusterId: Id | null;
  readonly warn: (text: string) => void;
}

interface Connected {
  readonly client: GrpcClient;
  readonly metadata: Readonly<Record<string, string>>;
}

/** The way to a cluster through etcd's API. It stays with one member until that fails, and then goes on to the next. */
export class Link {
  /** How long a call is tried, from its beginning. A change also holds for calls that are under way. */
  patienceMs: number;
  readonly name: string;
  /** The user may have no permission for any key outside it. */
  readonly range: EtcdRange;
  readonly #options: LinkOptions;
  readonly #closed = new AbortController();
  #clusterId: Id | null;
  #connected: Promise<Connected> | null = null;
  #client: GrpcClient | null = null;
  #turn = 0;
  #hasWorked = false;
  #isLost = false;

  constructor(options: LinkOptions, patienceMs: number) {
    this.#options = options;
    this.name = options.name;
    this.range = options.range;
    this.#clusterId = options.clusterId;
    this.patienceMs = patienceMs;
  }

  get clusterId(): Id | null {
    return this.#clusterId;
  }

  /** The request may arrive more than once. @throws as `attempt`. */
  call<Request, Response>(
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
    limitMs = CALL_MS,
  ): Promise<Response> {
    return this.attempt((client, options) => client.call(method, request, options), limitMs);
  }

  /** The cluster's latest revision. */
  async revision(): Promise<number> {
    const { header } = await this.call(KV.Range, { key: this.range.key, count_only: true }, SMALL_CALL_MS);
    return header?.revision ?? 0;
  }

  /**
   * Repeats `act` while its failures may pass.
   * @throws {StatusError} a refusal.
   * @throws {CliError} UNAVAILABLE: the patience is over.
   */
  async attempt<T>(
    act: (client: GrpcClient, options: CallOptions) => Promise<T>,
    limitMs = CALL_MS,
  ): Promise<T> {
    const { addresses, name, warn } = this.#options;
    const startMs = performance.now();
    for (let failures = 1; ; failures += 1) {
      const turn = this.#turn;
      try {
        const { client, metadata } = await (this.#connected ??= this.#connect());
        const answer = await act(client, { metadata, signal: AbortSignal.timeout(limitMs) });
        if (this.#isLost) warn(`${name} answers again`);
        this.#isLost = false;
        this.#hasWorked = true;
        return answer;
      } catch (error) {
        if (!mayPass(error) || this.#closed.signal.aborted) throw error;
        if (turn === this.#turn) this.moveOn();
        if (failures % addresses.length !== 0) continue;
        const cause = /\(caused by: (.*)\)$/s.exec(error.message)?.[1] ?? error.message;
        const text = `${name} does not answer at ${addresses.join(",")}: ${cause}`;
        if (performance.now() - startMs >= this.patienceMs)
          throw new CliError("UNAVAILABLE", EXIT.unavailable, text);
        // One failure at one address is a connection that broke, which a new one mends.
        if (!this.#isLost && failures > 1 && this.patienceMs === Infinity) {
          this.#isLost = true;
          warn(`${text}; trying on`);
        }
        await delay(RETRY_MS);
      }
    }
  }

  /** Ends what is under way. The next call goes to the next member. */
  moveOn(): void {
    this.#client?.close();
    this.#connected = null;
    this.#turn += 1;
  }

  close(): void {
    this.#closed.abort();
    this.moveOn();
  }

  async #connect(): Promise<Connected> {
    if (this.#closed.signal.aborted)
      throw new StatusError({ code: STATUS.canceled, message: "the import has ended" });
    const { addresses } = this.#options;
    const tls = this.#options.tls();
    const address = addresses[this.#turn % addresses.length] as string;
    const client = new GrpcClient(`${tls === null ? "http" : "https"}://${address}`, tls ?? {});
    this.#client = client;
    const metadata = { hasleader: "true", ...(await this.#tokenOf(client)) };
    const signal = AbortSignal.timeout(SMALL_CALL_MS);
    const probe = { key: this.range.key, count_only: true, serializable: true };
    const { header } = await client.call(KV.Range, probe, { metadata, signal });
    this.#clusterId ??= header?.cluster_id ?? 0;
    if (header?.cluster_id === this.#clusterId) return { client, metadata };
    throw new StatusError({ code: STATUS.unavailable, message: `${address} is of another cluster` });
  }

  async #tokenOf(client: GrpcClient): Promise<{ readonly token?: string }> {
    const user = await this.#options.user();
    if (user === null) return {};
    const signal = AbortSignal.timeout(SMALL_CALL_MS);
    try {
      return { token: (await client.call(Auth.Authenticate, user, { signal })).token };
    } catch (error) {
      if (says(error, "authentication is not enabled")) return {};
      const isChanged = this.#hasWorked && says(error, "invalid user ID or password");
      if (isChanged && (await this.#options.awaitNewPassword?.(user, this.#closed.signal)) === true)
        return this.#tokenOf(client);
      throw error;
    }
  }
}

/** Whether it is the error of etcd that ends with this text. */
export function says(error: unknown, text: string): boolean {
  return error instanceof StatusError && error.message.endsWith(text);
}

export function mayPass(error: unknown): error is StatusError {
  if (!(error instanceof StatusError)) return false;
  const passing: readonly number[] = [STATUS.unavailable, STATUS.canceled, STATUS.deadlineExceeded];
  return passing.includes(error.code) || PASSING.test(error.message);
}
