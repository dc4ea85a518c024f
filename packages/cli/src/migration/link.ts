import { setTimeout as delay } from "node:timers/promises";
import { Auth, GrpcClient, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { CallOptions, Id, Init, Method } from "@raftkv/etcd";
import { trusting } from "@raftkv/node/files";
import { NAMES, splitAddress } from "@raftkv/launcher";
import type { Tls } from "@raftkv/launcher";
import { CliError, EXIT } from "@raftkv/base/command";

/** The keys to copy, as a range in etcd's API. */
export interface EtcdRange {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

const RETRY_MS = 250;
/** How long a cluster may be unreachable before the copy fails. */
export const RETRY_FOR_MS = 60_000;
/** The default timeout for a call. It is long enough to read one page of a large range. */
const CALL_MS = 60_000;
/** The timeout for a small request, after which the link tries another member. */
export const SMALL_CALL_MS = 10_000;
/** Matches the errors that a retry may fix. A retry logs in again, and uses the next member if there is one. */
const TRANSIENT_MESSAGE =
  /too many requests|invalid auth token|revision of auth store is old|not supported for learner/;

export interface User {
  readonly name: string;
  readonly password: string;
}

export interface LinkOptions {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly range: EtcdRange;
  /** `tls` and `user` are called for each connection, since an import may outlive a certificate or a password. */
  readonly tls: () => Tls | null;
  readonly user: () => Promise<User | null>;
  /** Waits for a new password after a rejection. Returns false if none arrives. */
  readonly awaitNewPassword?: (refused: User, closed: AbortSignal) => Promise<boolean>;
  /** Members of other clusters are skipped. Null accepts the first cluster that answers. */
  readonly clusterId: Id | null;
  readonly warn: (text: string) => void;
}

interface Connection {
  readonly client: GrpcClient;
  readonly metadata: Readonly<Record<string, string>>;
}

/** A connection to a cluster through etcd's API. It uses one member until that member fails, then the next. */
export class Link {
  /** How long a call is retried, measured from the call's start. A new value also applies to calls in progress. */
  retryForMs: number;
  /** Checks each new connection before any call uses it. */
  onConnected: ((client: GrpcClient, options: CallOptions) => Promise<unknown>) | null = null;
  /** These two tell whether the latest connection has a login token, and a client certificate. */
  hasToken = false;
  hasCertificate = false;
  /** The last error that was not retried. */
  refusal: unknown = null;
  readonly name: string;
  /** All requests stay within this range, because the logged-in user may have no permission outside it. */
  readonly range: EtcdRange;
  readonly #options: LinkOptions;
  readonly #closed = new AbortController();
  #clusterId: Id | null;
  /** The connection that all calls share. Null means that the next call opens one. */
  #connection: Promise<Connection> | null = null;
  /** The connection's client. It is kept separately, so that `moveOn` can close it while it is still connecting. */
  #client: GrpcClient | null = null;
  /** Counts the switches between members, and selects the current address. */
  #switchCount = 0;
  #hasWorked = false;
  /** Whether the user has been warned that the cluster does not answer. */
  #hasWarnedOfOutage = false;
  /** When the first request since the last answer was made, or null if there has been none. */
  #waitingSinceMs: number | null = null;

  constructor(options: LinkOptions, retryForMs: number) {
    this.#options = options;
    this.name = options.name;
    this.range = options.range;
    this.#clusterId = options.clusterId;
    this.retryForMs = retryForMs;
  }

  get clusterId(): Id | null {
    return this.#clusterId;
  }

  /** How long the calls have been waiting for any answer. */
  get silentMs(): number {
    return this.#waitingSinceMs === null ? 0 : performance.now() - this.#waitingSinceMs;
  }

  /** Makes a unary call with retries, so the request may arrive more than once. See `attempt` for the errors. */
  call<Request, Response>(
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
    limitMs = CALL_MS,
  ): Promise<Response> {
    return this.attempt((client, options) => client.call(method, request, options), limitMs);
  }

  async revision(): Promise<number> {
    const { header } = await this.call(KV.Range, { key: this.range.key, count_only: true }, SMALL_CALL_MS);
    return header?.revision ?? 0;
  }

  /** Runs `act` and retries transient failures. Throws UNAVAILABLE when time runs out, or the server's StatusError. */
  async attempt<T>(
    act: (client: GrpcClient, options: CallOptions) => Promise<T>,
    limitMs = CALL_MS,
  ): Promise<T> {
    const startMs = performance.now();
    for (let failures = 1; ; failures += 1) {
      const switchCountAtStart = this.#switchCount;
      this.#waitingSinceMs ??= performance.now();
      try {
        this.#connection ??= this.#connect();
        const { client, metadata } = await this.#connection;
        const answer = await act(client, { metadata, signal: AbortSignal.timeout(limitMs) });
        this.#noteAnswer();
        return answer;
      } catch (error) {
        if (!this.#mayRetry(error) || this.#closed.signal.aborted) {
          this.refusal = error;
          this.#waitingSinceMs = null;
          throw error;
        }
        // Concurrent calls fail together, and only the first of them switches to the next member.
        if (switchCountAtStart === this.#switchCount) this.moveOn();
        // Every address is tried once before the call pauses or gives up.
        if (failures % this.#options.addresses.length !== 0) continue;
        if (performance.now() - startMs >= this.retryForMs)
          throw new CliError("UNAVAILABLE", EXIT.unavailable, this.#outageText(error));
        // A single failure is not worth a warning, because reconnecting usually fixes it.
        if (failures > 1 && this.retryForMs === Infinity) this.#warnOnceOfOutage(error);
        await delay(RETRY_MS);
      }
    }
  }

  /** A write that was admitted just before its password changed is refused as if it had no token. */
  #mayRetry(error: unknown): error is StatusError {
    return isTransient(error) || (this.hasToken && isEtcdError(error, "user name is empty"));
  }

  /** Aborts the calls in progress and switches to the next member. */
  moveOn(): void {
    this.#client?.close();
    this.#connection = null;
    this.#switchCount += 1;
  }

  close(): void {
    this.#closed.abort();
    this.moveOn();
  }

  #noteAnswer(): void {
    const { name, warn } = this.#options;
    if (this.#hasWarnedOfOutage) warn(`${name} answers again`);
    this.#hasWarnedOfOutage = false;
    this.#hasWorked = true;
    this.#waitingSinceMs = null;
  }

  #warnOnceOfOutage(error: StatusError): void {
    if (this.#hasWarnedOfOutage) return;
    this.#hasWarnedOfOutage = true;
    this.#options.warn(`${this.#outageText(error)}; still trying`);
  }

  #outageText({ message }: StatusError): string {
    const { addresses, name } = this.#options;
    const cause = /\(caused by: (.*)\)$/s.exec(message)?.[1] ?? message;
    return `${name} does not answer at ${addresses.join(",")}: ${cause}`;
  }

  async #connect(): Promise<Connection> {
    if (this.#closed.signal.aborted)
      throw new StatusError({ code: STATUS.canceled, message: "the import has ended" });
    const { addresses } = this.#options;
    const tls = this.#options.tls();
    const address = addresses[this.#switchCount % addresses.length] as string;
    // A URL cannot have the zone of an IPv6 address, so only the socket gets it.
    const client = new GrpcClient(`${tls === null ? "http" : "https"}://${address.replace(/%.*\]/, "]")}`, {
      ...tls,
      ...(tls?.ca && trusting(tls.ca)),
      ...(address.includes("%") ? splitAddress(address) : {}),
      lookup: NAMES.lookup,
    });
    this.#client = client;
    const probe = { key: this.range.key, count_only: true, serializable: true };
    // A password goes unencrypted only to an address that has answered unencrypted.
    if (tls === null && (await this.#options.user()) !== null)
      await client
        .call(KV.Range, probe, { signal: AbortSignal.timeout(SMALL_CALL_MS) })
        .catch((error: unknown) => {
          if (!isEtcdError(error, "user name is empty")) throw error;
        });
    const metadata = { hasleader: "true", ...(await this.#tokenOf(client)) };
    const signal = AbortSignal.timeout(SMALL_CALL_MS);
    const { header } = await client.call(KV.Range, probe, { metadata, signal });
    this.#clusterId ??= header?.cluster_id ?? 0;
    if (header?.cluster_id !== this.#clusterId)
      throw new StatusError({ code: STATUS.unavailable, message: `${address} belongs to another cluster` });
    this.hasToken = "token" in metadata;
    this.hasCertificate = tls?.cert !== undefined;
    await this.onConnected?.(client, { metadata, signal });
    return { client, metadata };
  }

  async #tokenOf(client: GrpcClient): Promise<{ readonly token?: string }> {
    const user = await this.#options.user();
    if (user === null) return {};
    const signal = AbortSignal.timeout(SMALL_CALL_MS);
    try {
      return { token: (await client.call(Auth.Authenticate, user, { signal })).token };
    } catch (error) {
      if (isEtcdError(error, "authentication is not enabled")) return {};
      const wasPasswordChanged = this.#hasWorked && isEtcdError(error, "invalid user ID or password");
      if (wasPasswordChanged && (await this.#options.awaitNewPassword?.(user, this.#closed.signal)) === true)
        return this.#tokenOf(client);
      throw error;
    }
  }
}

export function isEtcdError(error: unknown, text: string): boolean {
  return error instanceof StatusError && error.message.endsWith(text);
}

export const isCompacted = (error: unknown): boolean =>
  isEtcdError(error, "required revision has been compacted");

export function isTransient(error: unknown): error is StatusError {
  if (!(error instanceof StatusError)) return false;
  const transientCodes: readonly number[] = [STATUS.unavailable, STATUS.canceled, STATUS.deadlineExceeded];
  return transientCodes.includes(error.code) || TRANSIENT_MESSAGE.test(error.message);
}
