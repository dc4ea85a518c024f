import type { RaftKvError, RouteChange, Welcome } from "@raftkv/protocol";
import { DEADLINE_MS_MAX, TTL_MS_MAX } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toCredentials } from "./credentials.js";
import type { Credentials, Password } from "./credentials.js";
import { toBytes } from "../base/bytes.js";
import { OptionNames, refuseUnknownFields } from "./option-names.js";
import type { NamesOf } from "./option-names.js";
import { toDialSettings } from "./dial-options.js";
import { withClientDir } from "./tls-options.js";
import type { SecureDial, TlsOptions } from "./tls-options.js";

/** The options of {@link connect}. To leave `endpoints` to `clientDir`, use {@link GivenConnectOptions}. */
export interface ConnectOptions {
  /**
   * The client addresses of one or more nodes, as `host:port`, `[ipv6]:port` or `[ipv6%zone]:port`. The client
   * discovers the other nodes. An `https://` prefix on any address enables TLS for all nodes, and `http://` forbids it.
   * An entry may also be a list with commas or spaces, as in `--endpoints` and RAFTKV_ENDPOINTS.
   */
  readonly endpoints: readonly string[];
  /**
   * A client's folder from `raftkv setup`. It supplies `endpoints` and the fields of `tls`, unless you give those. Each
   * new connection reads the certificates again, so renewed ones are picked up.
   */
  readonly clientDir?: string | undefined;
  /**
   * Enables TLS for all nodes. A function is called for each new connection, which allows rotating certificates. If it
   * then throws, the client reuses its last good result and emits the process warning `RAFTKV_TLS_NOT_RENEWED`.
   */
  readonly tls?: TlsOptions | (() => TlsOptions) | undefined;
  /** The user to log in as. It may be set before the user exists or authentication is enabled. */
  readonly user?: string | undefined;
  /** The user's password, or a function that returns it. */
  readonly password?: Password | undefined;
  /** The timeout of `connect`, and the default timeout of requests. Defaults to 5,000 ms. */
  readonly timeoutMs?: number | undefined;
  /** Rejects nodes of any other cluster. If omitted, the client stays with the cluster that its endpoints report. */
  readonly clusterId?: string | undefined;
  /**
   * Called once for each endpoint that turns out to belong to another cluster after `connect` has resolved. The client
   * ignores that endpoint. The callback is unused if `clusterId` is set. The default emits a process warning.
   */
  readonly onMixedClusters?: ((reason: RaftKvError) => void) | undefined;
  /** Aborts `connect`. It has no effect once the client is connected. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The name of this client in the nodes' logs and in the history, cut to 64 bytes. Defaults to `raftkv-client-PID`, of
   * which the history leaves out the `-PID`.
   */
  readonly clientName?: string | undefined;
  /** The timeout of one connection attempt, including the handshake. Defaults to 2,000 ms. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * How long a connection attempt runs before the next endpoint is tried in parallel. It is also how long `connect`
   * waits, after the first handshake, for the other endpoints to report their cluster. Defaults to 150 ms.
   */
  readonly headStartMs?: number | undefined;
  /**
   * Drops a connection that has received nothing, not even a ping reply, for this long. Defaults to 2,500 ms. An idle
   * client waits longer.
   */
  readonly silenceTimeoutMs?: number | undefined;
  /** The size of the largest message accepted from a node. Defaults to 64 MiB. */
  readonly maxFrameBytes?: number | undefined;
  /**
   * The number of bytes that may be buffered in one socket. Further requests queue in the client, where small ones take
   * priority over bulk data. Defaults to 1 MiB.
   */
  readonly maxBufferedBytes?: number | undefined;
  // Upholds F3.
  /**
   * Sends writes in a session, so that each is applied once however often it is retried. Without a session, a write
   * whose reply is lost fails with OUTCOME_UNKNOWN. Defaults to true.
   */
  readonly sessions?: boolean | undefined;
  /** How long the cluster keeps an inactive session. Defaults to 60,000 ms. */
  readonly sessionTtlMs?: number | undefined;
}

/** The options that every request takes. */
export interface RequestOptions {
  /**
   * The timeout of the request in milliseconds, including retries. Defaults to the `timeoutMs` of `connect`, unless the
   * method says otherwise.
   */
  readonly timeoutMs?: number | undefined;
  // Upholds C1.
  /** Aborts the wait. A write that was already sent may still be applied, so it fails with OUTCOME_UNKNOWN. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `client.get`, which other reads share. */
export interface GetOptions extends RequestOptions {
  /** `linearizable` (the default) sees every write acknowledged before the call. `serializable` may be stale. */
  readonly consistency?: "linearizable" | "serializable" | undefined;
  /** Reads at this past revision. If omitted or 0, the latest revision is read. */
  readonly revision?: number | undefined;
}

/** The options of `client.delete`. */
export interface DeleteOptions extends RequestOptions {
  /** Includes the deleted entries in the result. */
  readonly previous?: boolean | undefined;
}

const CONNECT_OPTIONS = new OptionNames<GivenConnectOptions>({
  endpoints: true,
  clientDir: true,
  tls: true,
  user: true,
  password: true,
  timeoutMs: true,
  clusterId: true,
  onMixedClusters: true,
  signal: true,
  clientName: true,
  connectTimeoutMs: true,
  headStartMs: true,
  silenceTimeoutMs: true,
  maxFrameBytes: true,
  maxBufferedBytes: true,
  sessions: true,
  sessionTtlMs: true,
});

export const REQUEST_NAMES: NamesOf<RequestOptions> = { timeoutMs: true, signal: true };
export const GET_NAMES: NamesOf<GetOptions> = { ...REQUEST_NAMES, consistency: true, revision: true };

/** Options that shape the result of a range read without changing which keys match. */
export const LISTING_NAMES = ["order", "keysOnly", "pageSize"];
export const WRITE_NAMES = ["lease", "previous"];
/** Options for acquiring a lease, lock or leadership. The same object may be passed to the call that releases it. */
export const ACQUIRE_NAMES = ["ttlSeconds", "marginPercent", "onLost", "wait", "holders"];

export const REQUEST_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES);
/** The options of calls that release or inspect a lease, lock or leadership. */
export const HOLDER_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES, {
  ignores: ACQUIRE_NAMES,
  mayBeCallback: true,
});

export interface Settings {
  /** The addresses without `https://`, which is also the form in which nodes report each other. */
  readonly endpoints: readonly string[];
  /** Returns the TLS settings for the next connection. It is null if TLS is off. */
  readonly secureDial: (() => SecureDial) | null;
  readonly credentials: Credentials | null;
  readonly timeoutMs: number;
  readonly clusterId: string | null;
  /** Returns why a node must not be used for now, or null. It is not called for a node with the client's cluster id. */
  readonly whyForeign: (welcome: Welcome) => string | null;
  /** Whether the client's certificate is that of an embedded member (A13). */
  readonly isMember: boolean;
  readonly onMixedClusters: (reason: RaftKvError) => void;
  readonly clientName: string;
  readonly connectTimeoutMs: number;
  readonly headStartMs: number;
  readonly silenceTimeoutMs: number;
  readonly maxFrameBytes: number;
  readonly maxBufferedBytes: number;
  readonly sessions: boolean;
  readonly sessionTtlMs: number;
}

/**
 * What {@link connect} takes: the {@link ConnectOptions}, in which `endpoints` may also be one string, as read from an
 * environment variable, or be left to `clientDir`.
 */
export type GivenConnectOptions = Omit<ConnectOptions, "endpoints"> & {
  readonly endpoints?: ConnectOptions["endpoints"] | string | undefined;
};

export function toSettings(options: GivenConnectOptions): Settings {
  // Skip the option check for `connect()`, `connect("host:port")` and `connect([…])`. For these mistakes,
  // `toDialSettings` below throws a more helpful error about the endpoints.
  if (typeof options === "object" && options !== null && !Array.isArray(options))
    CONNECT_OPTIONS.check("connect", options);
  const given = options as GivenConnectOptions | null | undefined;
  const clientDir = given?.clientDir ?? null;
  const target = clientDir === null ? given : withClientDir(toText("clientDir", clientDir), options);
  const dial = toDialSettings(target?.endpoints, target?.tls ?? null);
  const { clusterId = null, clientName = `raftkv-client-${process.pid}` } = options;
  return {
    ...dial,
    credentials: toCredentials(options.user, options.password),
    timeoutMs: toMilliseconds("timeoutMs", options.timeoutMs, 5_000),
    clusterId: clusterId === null ? null : toText("clusterId", clusterId),
    whyForeign: () => null,
    isMember: false,
    onMixedClusters: toCallback("onMixedClusters", options.onMixedClusters) ?? warn,
    clientName: toText("clientName", clientName),
    connectTimeoutMs: toMilliseconds("connectTimeoutMs", options.connectTimeoutMs, 2_000),
    headStartMs: toMilliseconds("headStartMs", options.headStartMs, 150),
    silenceTimeoutMs: toMilliseconds("silenceTimeoutMs", options.silenceTimeoutMs, 2_500),
    maxFrameBytes: toSize("maxFrameBytes", options.maxFrameBytes, 64 * 1024 * 1024),
    maxBufferedBytes: toSize("maxBufferedBytes", options.maxBufferedBytes, 1024 * 1024),
    sessions: options.sessions ?? true,
    sessionTtlMs: toMilliseconds("sessionTtlMs", options.sessionTtlMs, 60_000),
  };
}

function warn({ code, message }: RaftKvError): void {
  process.emitWarning(message, { type: "RaftKvWarning", code });
}

/** Rejects durations of 2^31 ms or more, because such a timer would fire immediately (J). */
export function toMilliseconds(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise;
  if (Number.isFinite(value) && value > 0 && value <= DEADLINE_MS_MAX) return Math.ceil(value);
  const allowed = `above 0 and up to ${DEADLINE_MS_MAX} milliseconds`;
  throw invalid(`${name} is ${String(value)}: allowed is ${allowed}`);
}

export function toSignal(signal: AbortSignal | null | undefined): AbortSignal | null {
  if (signal === undefined || signal === null) return null;
  if (typeof signal.addEventListener === "function" && typeof signal.aborted === "boolean") return signal;
  throw invalid(`signal is ${typeof signal}: an AbortSignal is expected`);
}

export function toCallback<T>(name: string, callback: T | null | undefined): T | null {
  return callback === undefined || callback === null ? null : toFunction(name, callback);
}

/** Refuses a generator too, because a call of one succeeds without running its body. */
export function toFunction<T>(name: string, given: T): T {
  if (typeof given !== "function") throw invalid(`${name} is ${typeof given}: a function is expected`);
  refuseGenerator(name, given);
  return given;
}

/** Recognizes both a generator function and what it returns. */
export function refuseGenerator(name: string, given: unknown): void {
  const tag = (given as { [Symbol.toStringTag]?: unknown } | null | undefined)?.[Symbol.toStringTag];
  if (typeof tag === "string" && /^(?:Async)?Generator(?:Function)?$/.test(tag))
    throw invalid(`${name} is a generator, whose body would never run: remove the *`);
}

export function toTtlMs(ttlSeconds: number): number {
  const ttlMs = Math.ceil(ttlSeconds * 1000);
  if (ttlMs >= 1 && ttlMs <= TTL_MS_MAX) return ttlMs;
  const allowed = `above 0 and up to ${TTL_MS_MAX / 1000} seconds`;
  throw invalid(`ttlSeconds is ${String(ttlSeconds)}: allowed is ${allowed}`);
}

/** Throws unless the value is a non-negative safe integer (J). */
export function toCount(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise;
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw invalid(`${name} is ${String(value)}: a whole number from 0 is expected`);
}

export function toText(name: string, value: string | undefined): string {
  if (typeof value === "string" && value !== "") return value;
  throw invalid(`${name} is ${JSON.stringify(value)}: a text is expected`);
}

/** Checks only the types of the routes' fields. The cluster validates their values. */
export function toRoutes(routes: readonly RouteChange[]): readonly RouteChange[] {
  if (!Array.isArray(routes)) throw invalid("routes is no array");
  return (routes as readonly (RouteChange | undefined)[]).map((route) => {
    const checked = {
      routeId: toCount("routeId", route?.routeId ?? Number.NaN, 0),
      start: toBytes("key", route?.start),
      end: route?.end === null ? null : toBytes("key", route?.end),
      groupId: toCount("groupId", route?.groupId ?? Number.NaN, 0),
    };
    // Routes that came from `catalog()` also have a `version` field.
    refuseUnknownFields("a route", route ?? {}, [...Object.keys(checked), "version"]);
    return checked;
  });
}

export function isLinearizable(consistency: GetOptions["consistency"] = "linearizable"): boolean {
  if (consistency === "linearizable") return true;
  if (consistency === "serializable") return false;
  const allowed = `"linearizable" and "serializable" are allowed`;
  throw invalid(`consistency is ${JSON.stringify(consistency)}: ${allowed}`);
}

export function toSize(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise;
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw invalid(`${name} is ${String(value)}: a whole number of bytes from 1 is expected`);
}
