import { DEADLINE_MS_MAX, RaftKvError, TTL_MS_MAX } from "@raftkv/protocol";
import type { RouteChange } from "@raftkv/protocol";
import { toCredentials } from "../auth/credentials.js";
import type { Credentials, Password } from "../auth/credentials.js";
import { toBytes } from "../bytes.js";
import { OptionNames } from "./option-names.js";
import type { NamesOf } from "./option-names.js";
import { passOverOthers } from "./refusal.js";
import { toDialSettings } from "../transport/dial-options.js";
import type { SecureDial, TlsOptions } from "../transport/tls-options.js";

export interface ConnectOptions {
  /**
   * Client addresses of some nodes, `host:port` or `[ipv6]:port`. The others are found through them. With `https://` in front of one all
   * nodes are dialled over TLS. An entry may be a whole list, as `--endpoints` and RAFTKV_ENDPOINTS take it.
   */
  readonly endpoints: readonly string[];
  /** All nodes are dialled over TLS, with these certificates. A function is asked for each connection: it can give renewed ones. */
  readonly tls?: TlsOptions | (() => TlsOptions);
  /** Who the client logs in as. It may be given before the cluster has that user, or authentication on. */
  readonly user?: string;
  /** That user's password, or a function that gives it. */
  readonly password?: Password;
  /** Deadline of the connecting itself, and of every request that names none. 5,000 ms. */
  readonly timeoutMs?: number;
  /** Refuse nodes of any other cluster. Without it the endpoints must all be of one, which is the client's from then on. */
  readonly clusterId?: string;
  /**
   * Called when an endpoint turns out to be of another cluster after `connect` has resolved; once for each, and never with
   * `clusterId`. The client does not use that endpoint. Without it the process emits a warning.
   */
  readonly onMixedClusters?: (reason: RaftKvError) => void;
  /** Ends the connecting. It does not close a client that is connected. */
  readonly signal?: AbortSignal;
  /** How this client is called in the nodes' logs. */
  readonly clientName?: string;
  /** How long one attempt may take, from dialling to the node's welcome. 2,000 ms. */
  readonly connectTimeoutMs?: number;
  /**
   * How long one attempt is left alone before the next endpoint is tried beside it, and how long `connect` waits after
   * the first welcome for the other endpoints to name their cluster. 150 ms.
   */
  readonly headStartMs?: number;
  /** A connection on which nothing was heard for this long, pings included, is given up. 2,500 ms. */
  readonly silenceTimeoutMs?: number;
  /** Bytes of the largest message taken from a node. 64 MiB. */
  readonly maxFrameBytes?: number;
  /**
   * Bytes that may wait in one socket before further requests wait in the client, unsent; small ones then go before bulk data.
   * 1 MiB.
   */
  readonly maxBufferedBytes?: number;
  /**
   * Whether writes go in a session, in which each is carried out once however often it has to be sent (F3). Without, a
   * write whose answer is lost ends with OUTCOME_UNKNOWN. True.
   */
  readonly sessions?: boolean;
  /** How long the cluster remembers a session that it does not hear of. 60,000 ms. */
  readonly sessionTtlMs?: number;
}

export interface RequestOptions {
  /** Milliseconds after which the request ends, whatever came of it. */
  readonly timeoutMs?: number;
  /** Stops waiting. A write that was already sent may still be carried out: it ends with OUTCOME_UNKNOWN (C1). */
  readonly signal?: AbortSignal;
}

export interface GetOptions extends RequestOptions {
  /** `linearizable`, the default, sees every write that was acknowledged before; `serializable` may be stale. */
  readonly consistency?: "linearizable" | "serializable";
  /** The key as it stood at this revision; without it, or with 0, as it stands. */
  readonly revision?: number;
}

export interface DeleteOptions extends RequestOptions {
  /** Whether the result shall have what was deleted. */
  readonly previous?: boolean;
}

const CONNECT_OPTIONS = new OptionNames<GivenConnectOptions>({
  endpoints: true,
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

/** These options shape the answer of a range, and do not change which keys it has. */
export const OF_LISTINGS = ["order", "keysOnly", "pageSize"];
export const OF_WRITES = ["lease", "previous"];
/** These options take a lease, a lock or a leadership. The same object may be given to the call that ends it. */
export const OF_HOLDING = ["ttlSeconds", "marginPercent", "onLost", "wait"];

export const REQUEST_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES);
/** For the calls that end or look at something that is held. */
export const HOLDER_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES, {
  ignores: OF_HOLDING,
  mayBeCallback: true,
});

/** Options as they were checked, with every default filled in. */
export interface Settings {
  /** Without `https://`, as nodes name each other too. */
  readonly endpoints: readonly string[];
  /** What the next connection is made with; null: without TLS. */
  readonly secureDial: (() => SecureDial) | null;
  readonly credentials: Credentials | null;
  readonly timeoutMs: number;
  readonly clusterId: string | null;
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

/** `connect` also takes the endpoints as one string, the way a variable holds them. */
export type GivenConnectOptions = Omit<ConnectOptions, "endpoints"> & {
  readonly endpoints: ConnectOptions["endpoints"] | string;
};

/** @throws {RaftKvError} INVALID_ARGUMENT, saying what is wrong and what is allowed. */
export function toSettings(options: GivenConnectOptions): Settings {
  // JavaScript can call `connect()`, `connect("host:port")` or `connect([…])`. They get the message about endpoints.
  if (typeof options === "object" && options !== null && !Array.isArray(options))
    CONNECT_OPTIONS.check("connect", options);
  const given = options as GivenConnectOptions | null | undefined;
  const dial = toDialSettings(given?.endpoints, given?.tls ?? null);
  const { clusterId = null, clientName = `raftkv-client-${process.pid}` } = options;
  return {
    ...dial,
    credentials: toCredentials(options.user, options.password),
    timeoutMs: toMilliseconds("timeoutMs", options.timeoutMs, 5_000),
    clusterId: clusterId === null ? null : toText("clusterId", clusterId),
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

/** @throws {RaftKvError} INVALID_ARGUMENT. A timer of 2^31 ms or more would fire at once (J), so it is refused. */
export function toMilliseconds(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise;
  if (Number.isFinite(value) && value > 0 && value <= DEADLINE_MS_MAX) return Math.ceil(value);
  const allowed = `above 0 and up to ${DEADLINE_MS_MAX} milliseconds`;
  throw new RaftKvError("INVALID_ARGUMENT", `${name} is ${String(value)}: allowed is ${allowed}`);
}

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export function toSignal(signal: AbortSignal | null | undefined): AbortSignal | null {
  if (signal === undefined || signal === null) return null;
  if (typeof signal.addEventListener === "function" && typeof signal.aborted === "boolean") return signal;
  throw new RaftKvError("INVALID_ARGUMENT", `signal is ${typeof signal}: an AbortSignal is wanted`);
}

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export function toCallback<T>(name: string, callback: T | null | undefined): T | null {
  if (callback === undefined || callback === null) return null;
  if (typeof callback === "function") return callback;
  throw new RaftKvError("INVALID_ARGUMENT", `${name} is ${typeof callback}: a function is wanted`);
}

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export function toTtlMs(ttlSeconds: number): number {
  const ttlMs = Math.ceil(ttlSeconds * 1000);
  if (ttlMs >= 1 && ttlMs <= TTL_MS_MAX) return ttlMs;
  const allowed = `above 0 and up to ${TTL_MS_MAX / 1000} seconds`;
  throw new RaftKvError("INVALID_ARGUMENT", `ttlSeconds is ${String(ttlSeconds)}: allowed is ${allowed}`);
}

/** @throws {RaftKvError} INVALID_ARGUMENT, unless it is a whole number from 0 (J). */
export function toCount(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise;
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new RaftKvError("INVALID_ARGUMENT", `${name} is ${String(value)}: a whole number from 0 is wanted`);
}

/** @throws {RaftKvError} INVALID_ARGUMENT, unless it is a text that says something. */
export function toText(name: string, value: string | undefined): string {
  if (typeof value === "string" && value !== "") return value;
  throw new RaftKvError("INVALID_ARGUMENT", `${name} is ${JSON.stringify(value)}: a text is wanted`);
}

/** @throws {RaftKvError} INVALID_ARGUMENT: a part of a route is of the wrong kind. The cluster checks its values. */
export function toRoutes(routes: readonly RouteChange[]): readonly RouteChange[] {
  if (!Array.isArray(routes)) throw new RaftKvError("INVALID_ARGUMENT", "routes is no array");
  return (routes as readonly (RouteChange | undefined)[]).map((route) => {
    const checked = {
      routeId: toCount("routeId", route?.routeId ?? Number.NaN, 0),
      start: toBytes("key", route?.start),
      end: route?.end === null ? null : toBytes("key", route?.end),
      groupId: toCount("groupId", route?.groupId ?? Number.NaN, 0),
    };
    // A program changes routes that `catalog()` gave it, and those have a version.
    passOverOthers("a route", route ?? {}, [...Object.keys(checked), "version"]);
    return checked;
  });
}

/** Whether a read is linearizable. @throws {RaftKvError} INVALID_ARGUMENT. */
export function isLinearizable(consistency: GetOptions["consistency"] = "linearizable"): boolean {
  if (consistency === "linearizable") return true;
  if (consistency === "serializable") return false;
  const allowed = `"linearizable" and "serializable" are allowed`;
  throw new RaftKvError("INVALID_ARGUMENT", `consistency is ${JSON.stringify(consistency)}: ${allowed}`);
}

export function toSize(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise;
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new RaftKvError(
    "INVALID_ARGUMENT",
    `${name} is ${String(value)}: a whole number of bytes from 1 is wanted`,
  );
}
