import type { CertificateFiles } from "./tls/certificates.js";
import type { HostPort } from "./host-port.js";
import type { NumericValues } from "./numeric/table.js";
import type { LogLevel, LogStyle } from "./log-levels.js";

export const STATUS_ACCESSES = ["anybody", "login", "root"] as const;

/** A member of a new cluster, with its peer address. */
export interface InitialMember extends HostPort {
  /** The member's name. */
  readonly name: string;
  // Upholds R24.
  /** A witness votes and stores the log, but has no data. */
  readonly witness: boolean;
}

/** A node's validated options. Times are in milliseconds, and sizes in bytes. */
export interface NodeOptions extends NumericValues, TlsOptions, BackupOptions {
  /** The node's name as a member. */
  readonly name: string;
  /** The absolute path of the node's data directory. */
  readonly dataDir: string;
  // Upholds R25.
  /** The action to take if the data directory is empty. A node whose directory has data always resumes. */
  readonly start: "init" | "join" | "resume";
  /** Whether an empty node joins a cluster that exists, and a leader replaces members that have lost their data. */
  readonly auto?: boolean;
  /** The only cluster to which this node may belong. It needs `auto`, and keeps the node from forming a cluster. */
  readonly clusterId?: string;
  /** An absolute path, at which the node notes its cluster. While that file exists, an empty node forms no cluster. */
  readonly clusterFile?: string;
  /** The address on which the node accepts clients and HTTP requests. */
  readonly listenClient: HostPort;
  /** The address on which the node accepts the other members. */
  readonly listenPeer: HostPort;
  /** The address at which clients are told to reach the node. */
  readonly advertiseClient: HostPort;
  /** The address at which the other members reach the node. */
  readonly advertisePeer: HostPort;
  /** The founding members of a new cluster. */
  readonly initialCluster: readonly InitialMember[];
  // Upholds R24.
  /** This node votes and stores the log, and has no data. */
  readonly witness: boolean;
  /** Whether the store syncs each of its writes to disk, or only its checkpoints. The log is synced either way. */
  readonly fsmSyncMode: "sync" | "nosync";
  // Upholds C9.
  /** Whether the node may listen on non-loopback addresses without TLS. */
  readonly insecure: boolean;
  /** The least severe level that is logged. */
  readonly logLevel: LogLevel;
  /** The format of the log. Defaults to `auto`. */
  readonly logStyle?: LogStyle;
  /** Whether the node serves etcd's API. Defaults to `on`. */
  readonly etcdApi?: "on" | "off";
  /** Whether the node serves keys over HTTP at `/kv`. Defaults to `on`. */
  readonly kvApi?: "on" | "off";
  /** By default the console is read-only if the address is not loopback and users are off, and otherwise on. */
  readonly console?: "off" | "read-only" | "on" | null;
  /** Further host names under which browsers may reach the node. */
  readonly consoleHosts?: readonly string[];
  /** Who may read the node's status. Defaults to `anybody`. */
  readonly statusAccess?: "anybody" | "login" | "root";
  /** Allows authentication although the members communicate over a network without TLS. */
  readonly authWithoutPeerTls?: boolean;
  /** Whether a cluster that this node founds begins with authentication on. */
  readonly initialAuth?: boolean;
  /** @internal Whether the operator chose `heartbeatMs`. An idle leader then keeps to it, even if it is the default. */
  readonly isHeartbeatGiven?: boolean;
  /** @internal Whether the operator chose `backupKeepMs`, which may then shorten the retention to the default. */
  readonly isBackupKeepGiven?: boolean;
  /** An extra address that serves the metrics and health probes without TLS. */
  readonly listenMetrics?: HostPort;
  /** @internal Whether `snapshotBytesPerSecond` was not given. A save may then ask for `auto`. */
  readonly hasDefaultBandwidth?: boolean;
  /** @internal Names those of `logKeepBytes` and `logKeepEntries` that were not given. */
  readonly unsetLogTail?: readonly string[];
}

/** The certificates of the node's two addresses. An address without certificates does not use TLS. */
export interface TlsOptions {
  /** The certificates of the client address. */
  readonly clientCertificates: CertificateFiles | null;
  /**
   * The certificates of the peer address. They are used for outgoing connections too, because members always
   * authenticate each other.
   */
  readonly peerCertificates: CertificateFiles | null;
}

/** The names of the settings that give a TLS file. */
export type TlsFileName =
  | "certFile"
  | "keyFile"
  | "trustedCaFile"
  | "peerCertFile"
  | "peerKeyFile"
  | "peerTrustedCaFile";

/** The settings of a node's continuous backup. */
export interface BackupOptions {
  /** The directory or `s3://` URL to which the leader copies the log and snapshots. */
  readonly backupTo?: string;
  /** The absolute path of the keys that encrypt the backup. `backupTo` needs it. */
  readonly backupKeyFile?: string;
  /** Whether founding members without data restore the backup at `backupTo` by themselves. It needs `auto`. */
  readonly autoRestore?: boolean;
}
