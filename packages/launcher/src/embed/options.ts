import { isIP } from "node:net";
import { resolve } from "node:path";
import { NUMERIC_SETTINGS, environmentNameOf, flagOf, parseNodeOptions } from "@raftkv/node/configuration";
import type { NumericName, RawNodeOptions } from "@raftkv/node/configuration";
import { isLoopback, splitAddress } from "../base/address.js";
import type { Environment } from "../cluster/node-environment.js";
import { EmbedError } from "./errors.js";
import type { EmbedOptions, EmbedSettings } from "./types.js";

const OPTIONS = ["name", "dataDir", "members", "tls", "logger", "onState", "settings"];
const TLS_FILES = ["caFile", "certFile", "keyFile"] as const;
const LOG_METHODS = ["debug", "info", "warn", "error"] as const;
/** The names allowed in `settings`. They are written as an object, so that the compiler notices a missing one. */
const SETTINGS = Object.keys({
  join: true,
  clusterId: true,
  listenClient: true,
  listenPeer: true,
  listenMetrics: true,
  insecure: true,
  clientCertAuth: true,
  initialAuth: true,
  authWithoutPeerTls: true,
  statusAccess: true,
  etcdApi: true,
  kvApi: true,
  console: true,
  consoleHosts: true,
  fsmSyncMode: true,
  logLevel: true,
} satisfies Record<Exclude<keyof EmbedSettings, NumericName>, true>).concat(Object.keys(NUMERIC_SETTINGS));

/** Maps the flags in the node's error messages to the options that the service has written. */
const OPTION_OF_FLAG = new Map([
  ...SETTINGS.map((name) => [flagOf(name), `settings.${name}`] as const),
  ["--name", "name"],
  ["--data-dir", "dataDir"],
  ["--initial-cluster", "members"],
  ["--advertise-client", "the client address in members"],
  ["--advertise-peer", "the peer address in members"],
  ["--cert-file", "tls.certFile"],
  ["--peer-cert-file", "tls.certFile"],
  ["--key-file", "tls.keyFile"],
  ["--peer-key-file", "tls.keyFile"],
  ["--trusted-ca-file", "tls.caFile"],
  ["--peer-trusted-ca-file", "tls.caFile"],
]);

/** The validated options. All paths are absolute, because the service may change its working directory. */
export interface Plan {
  readonly name: string;
  readonly dataDir: string;
  /** The members' client addresses, this member's first. */
  readonly endpoints: readonly [string, ...string[]];
  readonly tls: NonNullable<EmbedOptions["tls"]> | null;
  /** The node's settings, as environment variables. */
  readonly variables: Environment;
}

function requireThat(holds: boolean, message: string): asserts holds {
  if (!holds) throw new EmbedError("BAD_CONFIGURATION", message);
}

const isObject = (given: unknown): given is object =>
  typeof given === "object" && given !== null && !Array.isArray(given);

function checkFields(
  owner: string,
  given: unknown,
  names: readonly string[],
  allowed = names.join(", "),
): void {
  requireThat(isObject(given), `${owner} must be an object with ${allowed}`);
  for (const field of Object.keys(given))
    requireThat(names.includes(field), `"${field}" is unknown in ${owner}, which takes ${allowed}`);
}

/** Checks what the compiler checks for a service in TypeScript. The node's own parser checks the values. */
function checkShape(options: EmbedOptions): void {
  checkFields("the options of embedNode", options, OPTIONS);
  const { dataDir, logger, members, onState, settings = {}, tls } = options;
  requireThat(typeof dataDir === "string", "dataDir must be the path of a directory");
  requireThat(
    isObject(members),
    'members must be an object, as in { a: { peer: "a:7501", client: "a:7401" }, … }',
  );
  for (const [name, member] of Object.entries(members)) {
    checkFields(`members.${name}`, member, ["peer", "client"]);
    for (const kind of ["peer", "client"] as const) {
      const isAddress =
        typeof member[kind] === "string" &&
        !member[kind].includes("%") &&
        splitAddress(member[kind]) !== null;
      requireThat(
        isAddress,
        `members.${name}.${kind} is ${JSON.stringify(member[kind])}, but must be HOST:PORT`,
      );
    }
  }
  if (tls !== undefined) {
    checkFields("tls", tls, TLS_FILES);
    for (const file of TLS_FILES) {
      const isPath = typeof tls[file] === "string" && !tls[file].includes("-----BEGIN ");
      requireThat(isPath, `tls.${file} must be the path of a PEM file`);
    }
  }
  const isLogger =
    logger === undefined || LOG_METHODS.every((level) => typeof logger?.[level] === "function");
  requireThat(isLogger, `logger must have the methods ${LOG_METHODS.join(", ")}`);
  requireThat(onState === undefined || typeof onState === "function", "onState must be a function");
  checkFields("settings", settings, SETTINGS, "the settings that docs/reference/embed.md lists");
}

function tlsSettings({ caFile, certFile, keyFile }: NonNullable<Plan["tls"]>): RawNodeOptions {
  const peers = { peerCertFile: certFile, peerKeyFile: keyFile, peerTrustedCaFile: caFile };
  return { certFile, keyFile, trustedCaFile: caFile, clientCertAuth: true, ...peers };
}

/** Debian resolves a machine's own name to 127.0.1.1, so a node that listened on its name would be unreachable. */
function listeningOn(address: string): string {
  const parts = splitAddress(address);
  return parts === null || isIP(parts.host) !== 0 || isLoopback(address) ? address : `0.0.0.0:${parts.port}`;
}

/** @throws {EmbedError} BAD_CONFIGURATION if an option is unknown or invalid, or a certificate is unusable. */
export function readOptions(options: EmbedOptions, env: Environment): Plan {
  checkShape(options);
  const { members, name, settings = {}, tls: files } = options;
  const thisMember = Object.hasOwn(members, name) ? members[name] : undefined;
  requireThat(
    thisMember !== undefined,
    `name is ${JSON.stringify(name)}, but must be one of the members: ${Object.keys(members).join(", ")}. ` +
      "Any further copy of the service only calls connect()",
  );
  const tls =
    files === undefined
      ? null
      : { caFile: resolve(files.caFile), certFile: resolve(files.certFile), keyFile: resolve(files.keyFile) };
  // Later entries win: the service's `settings` override the defaults above them, but not the entries below.
  const raw: RawNodeOptions = {
    listenClient: tls === null ? thisMember.client : listeningOn(thisMember.client),
    listenPeer: tls === null ? thisMember.peer : listeningOn(thisMember.peer),
    ...(tls === null ? {} : tlsSettings(tls)),
    initialAuth: tls !== null && settings.clientCertAuth !== false,
    ...Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined)),
    name,
    auto: true,
    initialCluster: Object.entries(members)
      .map(([member, { peer }]) => `${member}=${peer}`)
      .join(","),
    advertiseClient: thisMember.client,
    advertisePeer: thisMember.peer,
    logStyle: "json",
  };
  const otherMembers = Object.values(members).filter((member) => member !== thisMember);
  return {
    name,
    dataDir: parse({ ...raw, dataDir: options.dataDir }, env).dataDir,
    endpoints: [thisMember.client, ...otherMembers.map(({ client }) => client)],
    tls,
    variables: Object.fromEntries(
      Object.entries(raw).map(([setting, value]) => [environmentNameOf(setting), String(value)]),
    ),
  };
}

function parse(raw: RawNodeOptions, env: Environment): { readonly dataDir: string } {
  try {
    return parseNodeOptions(raw, env);
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error)) throw error;
    const message = error.message.replaceAll(/--[a-z-]+/g, (flag) => OPTION_OF_FLAG.get(flag) ?? flag);
    throw new EmbedError("BAD_CONFIGURATION", message);
  }
}
