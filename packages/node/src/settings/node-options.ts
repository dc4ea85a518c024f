import type { CertificateFiles } from "./tls/certificates.js";
import type { HostPort } from "./host-port.js";
import type { NumericValues } from "./numeric/table.js";
import type { LogLevel, LogStyle } from "./log-levels.js";

export const STATUS_ACCESSES = ["anybody", "login", "root"] as const;

/** A member of a new cluster, with its peer address. */
export interface InitialMember extends HostPort {
  readonly name: string;
  /** A witness votes and stores the log, but has no data (R24). */
  readonly witness: boolean;
}

/** A node's validated options. Times are in milliseconds, and sizes in bytes. */
export interface NodeOptions extends NumericValues, TlsOptions, BackupOptions {
  readonly name: string;
  /** An absolute path. */
  readonly dataDir: string;
  /** The action to take if the data directory is empty (R25). A node whose directory has data always resumes. */
  readonly start: "init" | "join" | "resume";
  /** Whether an empty node joins a cluster that exists, and a leader replaces members that have lost their data. */
  readonly auto?: boolean;
  /** The only cluster to which this node may belong. It needs `auto`, and keeps the node from forming a cluster. */
  readonly clusterId?: string;
  /** An absolute path, at which the node notes its cluster. While that file exists, an empty node forms no cluster. */
  readonly clusterFile?: string;
  readonly listenClient: HostPort;
  readonly listenPeer: HostPort;
  readonly advertiseClient: HostPort;
  readonly advertisePeer: HostPort;
  readonly initialCluster: readonly InitialMember[];
  /** This node votes and stores the log, and has no data (R24). */
  readonly witness: boolean;
  readonly fsmSyncMode: "sync" | "nosync";
  /** Whether the node may listen on non-loopback addresses without TLS (C9). */
  readonly insecure: boolean;
  readonly logLevel: LogLevel;
  /** Defaults to `auto`. */
  readonly logStyle?: LogStyle;
  /** Defaults to `on`. */
  readonly etcdApi?: "on" | "off";
  /** Defaults to `on`. */
  readonly kvApi?: "on" | "off";
  /** By default the console is read-only if the address is not loopback and users are off, and otherwise on. */
  readonly console?: "off" | "read-only" | "on" | null;
  /** Further host names under which browsers may reach the node. */
  readonly consoleHosts?: readonly string[];
  /** Defaults to `anybody`. */
  readonly statusAccess?: (typeof STATUS_ACCESSES)[number];
  readonly authWithoutPeerTls?: boolean;
  /** Whether a cluster that this node founds begins with authentication on. */
  readonly initialAuth?: boolean;
  /** @internal Whether the operator chose `heartbeatMs`. An idle leader then keeps to it, even if it is the default. */
  readonly isHeartbeatGiven?: boolean;
  /** @internal Whether the operator chose `backupKeepMs`, which may then shorten the retention to the default. */
  readonly isBackupKeepGiven?: boolean;
  /** An extra address that serves the metrics and health probes without TLS. */
  readonly listenMetrics?: HostPort;
  /** Whether `snapshotBytesPerSecond` was not given. A save may then ask for `auto`. */
  readonly hasDefaultBandwidth?: boolean;
  /** @internal Names those of `logKeepBytes` and `logKeepEntries` that were not given. */
  readonly unsetLogTail?: readonly string[];
}

/** The certificates of the node's two addresses. An address without certificates does not use TLS. */
export interface TlsOptions {
  readonly clientCertificates: CertificateFiles | null;
  /** Used for outgoing connections too, because members always authenticate each other. */
  readonly peerCertificates: CertificateFiles | null;
}

export type TlsFileName =
  | "certFile"
  | "keyFile"
  | "trustedCaFile"
  | "peerCertFile"
  | "peerKeyFile"
  | "peerTrustedCaFile";

export interface BackupOptions {
  /** The directory or `s3://` URL to which the leader copies the log and snapshots. */
  readonly backupTo?: string;
  /** The absolute path of the keys that encrypt the backup. `backupTo` needs it. */
  readonly backupKeyFile?: string;
  /** Whether founding members without data restore the backup at `backupTo` by themselves. It needs `auto`. */
  readonly autoRestore?: boolean;
}
