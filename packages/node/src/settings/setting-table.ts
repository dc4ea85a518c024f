import { HOST_PORT_ALLOWED } from "./host-port.js";
import { LOG_LEVELS } from "./log-levels.js";

/** A non-numeric setting. Like a knob, it can be given as a flag, a variable or a config file key. */
export interface Setting {
  readonly kind: "text" | "switch";
  /** The default value, or null if there is none. */
  readonly default: string | null;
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
  dataDir: text("where the node keeps everything"),
  init: onOff("an empty data directory begins a new cluster"),
  join: onOff("an empty data directory joins a cluster that is there"),
  initialCluster: text(
    "all members as they find each other: n1=HOST:PORT,n2=…; the same on all, with /witness behind a witness's address",
  ),
  witness: onOff("vote and store the log, without data; the list of members must say so too"),
  listenClient: address(`where clients and HTTP connect: ${HOST_PORT_ALLOWED}`),
  listenPeer: address("where the other nodes connect"),
  listenMetrics: address(
    "where /metrics and the probes are served too, over plain HTTP and without certificates",
  ),
  advertiseClient: address("what clients are told instead of --listen-client", {
    fallback: "--listen-client",
  }),
  advertisePeer: address("what the other nodes are told instead of --listen-peer", {
    fallback: "--listen-peer",
  }),
  insecure: { ...onOff("listen on more than loopback, without encryption"), isAddress: true },
  certFile: text("the client address speaks TLS and HTTPS, with this certificate (PEM)"),
  keyFile: text("its private key (PEM)"),
  clientCertAuth: onOff("clients must show a certificate of --trusted-ca-file, also for HTTP"),
  trustedCaFile: text("the CA of clients' certificates (PEM)"),
  peerCertFile: text("members talk over TLS, and this is the certificate that the node shows them (PEM)"),
  peerKeyFile: text("its private key (PEM)"),
  peerTrustedCaFile: text("the CA of all members' certificates (PEM)"),
  authWithoutPeerTls: onOff("authentication may be turned on though members talk over a network without TLS"),
  statusAccess: text("anybody, login or root: who gets /metrics and /v1/status while authentication is on", {
    fallback: "anybody",
  }),
  etcdApi: text("on or off: whether the client address also serves etcd's v3 API", { fallback: "on" }),
  fsmSyncMode: text("sync or nosync: whether each write of the store is synced; the log always is", {
    fallback: "nosync",
  }),
  logLevel: text(`one of ${LOG_LEVELS.join(", ")}`, { fallback: "info" }),
  logStyle: text("log lines as text or json; auto is text on a terminal, and json elsewhere", {
    fallback: "auto",
  }),
} as const satisfies Readonly<Record<string, Setting>>;

export type SettingName = keyof typeof SETTINGS;
