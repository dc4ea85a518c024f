import type { Client, ConnectOptions, RequestOptions } from "@raftkv/client";
import type { NumericName, RawNodeOptions } from "@raftkv/node/configuration";

/** The options of `embedNode`. */
export interface EmbedOptions {
  /** The name of this copy of the service. It must be a key of `members`. */
  readonly name: string;
  /** A directory that survives restarts and deployments. It is created if it is missing. */
  readonly dataDir: string;
  /**
   * The `HOST:PORT` addresses of each member, by name. Every copy passes the same list. The node listens on its own two
   * addresses, or on `0.0.0.0` if it has `tls` and they are host names. `settings` may name others.
   */
  readonly members: Readonly<Record<string, { readonly peer: string; readonly client: string }>>;
  /** The paths of PEM files. They secure both addresses, and identify the clients that `client()` returns. */
  readonly tls?: { readonly caFile: string; readonly certFile: string; readonly keyFile: string } | undefined;
  /** Receives the node's whole log, as `(fields, message)`. By default, warnings and errors go to standard error. */
  readonly logger?: EmbedLogger | undefined;
  /** Called after each change of `state`. `error` is null unless the state is "failed". */
  readonly onState?: ((state: EmbedState, error: Error | null) => void) | undefined;
  /** Further flags of `raftkv node start`, in camel case. */
  readonly settings?: EmbedSettings | undefined;
}

/**
 * The flags of `raftkv node start` that an embedded node takes, in camel case: every numeric one, and those named here.
 */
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
 * The state of an embedded node.
 * - `starting`: the node's process has been spawned, and does not listen yet.
 * - `running`: the node listens. It may still be waiting for the other members: `ready()` tells whether it serves.
 * - `standby`: another process of the service holds the lock on `embed.lock` in the data directory and runs the node.
 *   This one takes over when that node ends.
 * - `restarting`: the node has ended by itself, and will be started again. The pause doubles from 0.25 to 30 seconds,
 *   and starts over after a run of a minute.
 * - `failed`: the node has exited with the code 2, 76 or 77, or another member runs in `dataDir`. It is not started
 *   again, and clients continue with the other members.
 * - `closed`: `close()` has finished.
 */
export type EmbedState = "starting" | "running" | "standby" | "restarting" | "failed" | "closed";

/**
 * A member of the cluster that runs as a child process of this service. Until `close()`, it keeps the service's process
 * alive, as a server does.
 */
export interface EmbeddedNode {
  /** What the node is doing now. */
  readonly state: EmbedState;
  /**
   * Connects a new client to the cluster, as `connect` does. It needs neither a leader nor the other members. It speaks
   * only to the cluster of this copy's node.
   *
   * With `tls`, it presents the member's certificate, and is `root` unless that certificate's common name is another
   * user's. To act as another user, pass `user` and `password`, or a `tls` with the user's certificate.
   */
  client(options?: Omit<ConnectOptions, "endpoints">): Promise<Client>;
  /**
   * Resolves once this member serves and votes. Without `timeoutMs` it waits indefinitely.
   * @throws an error whose `code` is TIMEOUT, NODE_FAILED or CLOSED. On abort, the signal's reason.
   */
  ready(options?: RequestOptions): Promise<void>;
  /**
   * Closes the clients that `client()` returned, hands leadership over, and stops the node. Idempotent. A node that has
   * not stopped after 25 seconds is killed.
   */
  close(): Promise<void>;
}
