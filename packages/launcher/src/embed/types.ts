import type { Client, ConnectOptions, RequestOptions } from "@raftkv/client";
import type { NumericName, RawNodeOptions } from "@raftkv/node/configuration";

export interface EmbedOptions {
  /** The name of this copy of the service. It must be a key of `members`. */
  readonly name: string;
  /** A directory that survives restarts and deployments. */
  readonly dataDir: string;
  /** The `HOST:PORT` addresses of each member, by name. Every copy passes the same list. */
  readonly members: Readonly<Record<string, { readonly peer: string; readonly client: string }>>;
  /** The paths of PEM files. They secure both addresses, and identify the clients that `client()` returns. */
  readonly tls?: { readonly caFile: string; readonly certFile: string; readonly keyFile: string } | undefined;
  /** Receives the node's log. By default, warnings and errors go to standard error. */
  readonly logger?: EmbedLogger | undefined;
  /** Called after each change of `state`. `error` is null unless the state is "failed". */
  readonly onState?: ((state: EmbedState, error: Error | null) => void) | undefined;
  /** Further flags of `raftkv node start`, in camel case. */
  readonly settings?: EmbedSettings | undefined;
}

export type EmbedSettings = Pick<
  RawNodeOptions,
  | NumericName
  | "join"
  | "clusterId"
  | "listenClient"
  | "listenPeer"
  | "listenMetrics"
  | "insecure"
  | "clientCertAuth"
  | "initialAuth"
  | "authWithoutPeerTls"
  | "statusAccess"
  | "etcdApi"
  | "kvApi"
  | "console"
  | "consoleHosts"
  | "fsmSyncMode"
  | "logLevel"
>;

/** The methods that pino, bunyan and `console` have in common. */
export type EmbedLogger = {
  readonly [level in "debug" | "info" | "warn" | "error"]: (fields: object, message: string) => void;
};

/**
 * - `starting`: the node's process has been spawned, and does not listen yet.
 * - `running`: the node listens. `ready()` tells whether it also serves.
 * - `standby`: another process of the service runs the node, and this one takes over when that node ends.
 * - `restarting`: the node has ended by itself, and will be started again.
 * - `failed`: the node has ended for a reason that a restart cannot mend. Clients go on with the other members.
 * - `closed`: `close()` has finished.
 */
export type EmbedState = "starting" | "running" | "standby" | "restarting" | "failed" | "closed";

export interface EmbeddedNode {
  readonly state: EmbedState;
  /** Connects a new client to the cluster, as `connect` does. It needs neither a leader nor the other members. */
  client(options?: Omit<ConnectOptions, "endpoints">): Promise<Client>;
  /**
   * Resolves once this member serves and votes. Without `timeoutMs` it waits indefinitely.
   * @throws an error whose `code` is TIMEOUT, NODE_FAILED or CLOSED. On abort, the signal's reason.
   */
  ready(options?: RequestOptions): Promise<void>;
  /** Closes the clients that `client()` returned, hands leadership over, and stops the node. Idempotent. */
  close(): Promise<void>;
}
