import { LOG_LEVELS } from "./log-levels.js";

/** A non-numeric setting. It can be given as a flag, an environment variable or a config file key. */
export interface Setting {
  readonly kind: "text" | "switch";
  /** The default value, or null if there is none. */
  readonly default: string | null;
  /** Whether the setting concerns the node's addresses. raftkv does not read it, but it is part of the public type. */
  readonly isAddress: boolean;
  readonly description: string;
}

function text(description: string, { fallback = null }: { readonly fallback?: string | null } = {}): Setting {
  return { kind: "text", default: fallback, isAddress: false, description };
}

function address(
  description: string,
  { fallback = null }: { readonly fallback?: string | null } = {},
): Setting {
  return { kind: "text", default: fallback, isAddress: true, description };
}

function onOff(description: string): Setting {
  return { kind: "switch", default: "false", isAddress: false, description };
}

/** All non-numeric settings, keyed by their names in `RawNodeOptions`. */
export const SETTINGS = {
  name: text("the node's name, unique in the cluster"),
  dataDir: text("the directory for the node's log and data"),
  auto: onOff("form, join or resume the cluster as needed, and replace members that have lost their data"),
  clusterId: text("with --auto: never form a cluster, and join only the one with this id"),
  clusterFile: text(
    "a file outside the data directory, in which the node notes its cluster; while it exists, an empty node forms none",
  ),
  init: onOff("create a new cluster if the data directory is empty"),
  join: onOff("join an existing cluster if the data directory is empty"),
  initialCluster: text(
    "the peer addresses of a new cluster, identical on every node: n1=HOST:PORT,n2=…; append /witness for a witness",
  ),
  witness: onOff("vote and store the log but no data; the member list must agree"),
  listenClient: address("the HOST:PORT for clients and HTTP"),
  listenPeer: address("the HOST:PORT for the other members"),
  listenMetrics: address("an extra HOST:PORT for /metrics and the health probes, over plain HTTP"),
  advertiseClient: address("the address that clients should connect to", {
    fallback: "--listen-client",
  }),
  advertisePeer: address("the address that the other members should connect to", {
    fallback: "--listen-peer",
  }),
  insecure: { ...onOff("allow listening on a network without TLS"), isAddress: true },
  certFile: text("serve clients over TLS with this certificate (PEM)"),
  keyFile: text("the private key of --cert-file (PEM)"),
  clientCertAuth: onOff("require a client certificate, including for HTTP"),
  trustedCaFile: text("the CA that signs client certificates (PEM)"),
  peerCertFile: text("use mutual TLS between members with this certificate (PEM)"),
  peerKeyFile: text("the private key of --peer-cert-file (PEM)"),
  peerTrustedCaFile: text("the CA that signs the members' certificates (PEM)"),
  backupTo: text("back up continuously to this shared directory, or to s3://BUCKET/PREFIX"),
  backupKeyFile: text("the keys that encrypt the backup: lines of 64 hexadecimal digits, the newest first"),
  autoRestore: onOff("with --auto: restore the backup when all founders have lost their data"),
  initialAuth: onOff("found a new cluster with authentication on, and a root who logs in by certificate"),
  authWithoutPeerTls: onOff("allow enabling authentication without TLS between members"),
  statusAccess: text(
    "who may read /metrics and /v1/status while authentication is on: anybody, login or root",
    {
      fallback: "anybody",
    },
  ),
  etcdApi: text("serve etcd's v3 API on the client address: on or off", { fallback: "on" }),
  kvApi: text("serve keys over plain HTTP, under /kv: on or off", { fallback: "on" }),
  console: text(
    "serve the web console: off, read-only or on; the default is read-only if the address is not loopback and users are off, otherwise on",
  ),
  consoleHosts: text(
    "further names under which browsers reach this node; all routes then refuse others: NAME,…",
  ),
  fsmSyncMode: text("sync or nosync: whether to fsync each write to the store; the log is always synced", {
    fallback: "nosync",
  }),
  logLevel: text(`one of ${LOG_LEVELS.join(", ")}`, { fallback: "info" }),
  logStyle: text("text, json or auto (text on a terminal, otherwise json)", {
    fallback: "auto",
  }),
} as const satisfies Readonly<Record<string, Setting>>;
