import { MEMBERS_MAX, isMemberName } from "@raftkv/protocol/member-name";
import { parseFsmSyncMode } from "@raftkv/store/sync-mode";
import { readBackupOptions } from "./backup/backup-options.js";
import { openConfigFile } from "./config-file.js";
import { directoryPath, filePath } from "./given-path.js";
import { holdsData } from "./holds-data.js";
import {
  HOST_PORT_ALLOWED,
  formatHostPort,
  isLoopback,
  isWildcard,
  parseHostNames,
  parseHostPort,
} from "./host-port.js";
import type { HostPort } from "./host-port.js";
import { allowedValues, parseNumeric } from "./numeric/numeric-setting.js";
import { AUTO_DEFAULTS, NUMERIC_SETTINGS } from "./numeric/table.js";
import { defaultOf } from "./limits/memory-limit.js";
import type { NumericName, NumericValues } from "./numeric/table.js";
import { LOG_LEVELS, LOG_STYLES } from "./log-levels.js";
import type { LogLevel, LogStyle } from "./log-levels.js";
import type { InitialMember, NodeOptions, TlsOptions } from "./node-options.js";
import { STATUS_ACCESSES } from "./node-options.js";
import { ConfigurationError, environmentNameOf, flagOf } from "./settings.js";
import type { Environment } from "./settings.js";
import { Settings } from "./sources.js";
import type { RawNodeOptions } from "./sources.js";
import { SETTING_NAMES, refuseUnknown } from "./unknown-settings.js";
import { readTlsOptions } from "./tls/tls-options.js";

const NAME_ALLOWED =
  "1 to 64 letters, digits, dots, dashes or underscores, beginning with a letter or a digit";
export const MEMBERS_ALLOWED =
  `NAME=HOST:PORT,… for at most ${MEMBERS_MAX} members with each name and each address once, none of them 0.0.0.0 or [::], as in n1=127.0.0.1:7501,n2=127.0.0.1:7502; ` +
  "NAME=HOST:PORT/witness for a witness, of which there are fewer than half";
const CLUSTER_ID_ALLOWED = "32 hexadecimal digits, the clusterId that `raftkv status --json` shows";
const WITNESS_SUFFIX = "/witness";

function parseName(text: string): string | null {
  const name = text.trim();
  return isMemberName(name) ? name : null;
}

/** Parses a member list as described by `MEMBERS_ALLOWED`, or returns null if it is invalid. */
export function parseMembers(text: string): readonly InitialMember[] | null {
  const members: InitialMember[] = [];
  const seen = new Set<string>();
  for (const part of text.split(",")) {
    const equalsAt = part.indexOf("=");
    const name = parseName(part.slice(0, Math.max(equalsAt, 0)));
    const addressText = part.slice(equalsAt + 1).trim();
    const witness = addressText.endsWith(WITNESS_SUFFIX);
    const address = parseHostPort(witness ? addressText.slice(0, -WITNESS_SUFFIX.length) : addressText);
    if (name === null || address === null || isWildcard(address.host)) return null;
    const formatted = formatHostPort(address);
    if (seen.has(name) || seen.has(formatted)) return null;
    seen.add(name).add(formatted);
    members.push({ name, witness, ...address });
  }
  if (members.length > MEMBERS_MAX) return null;
  // Witnesses must be a minority, so that every majority includes a member with data.
  return members.filter(({ witness }) => witness).length * 2 < members.length ? members : null;
}

function parseLogLevel(text: string): LogLevel | null {
  return LOG_LEVELS.find((level) => level === text.trim().toLowerCase()) ?? null;
}

function parseLogStyle(text: string): LogStyle | null {
  return LOG_STYLES.find((style) => style === text.trim().toLowerCase()) ?? null;
}

function parseStatusAccess(text: string): (typeof STATUS_ACCESSES)[number] | null {
  return STATUS_ACCESSES.find((access) => access === text.trim().toLowerCase()) ?? null;
}

function parseOnOff(text: string): "on" | "off" | null {
  const word = text.trim().toLowerCase();
  if (["on", "true", "1"].includes(word)) return "on";
  return ["off", "false", "0"].includes(word) ? "off" : null;
}

function parseConsole(text: string): "off" | "read-only" | "on" | null {
  return /^read-?only$/i.test(text.trim()) ? "read-only" : parseOnOff(text);
}

function readDataDir(settings: Settings): string {
  const given = settings.given("dataDir");
  if (given === null) throw new ConfigurationError(flagOf("dataDir"), null, "a directory");
  return directoryPath(given, { env: settings.environment });
}

function readNumbers(settings: Settings): NumericValues {
  const values: Partial<Record<NumericName, number>> = {};
  const defaults = settings.isOn("auto") ? AUTO_DEFAULTS : {};
  const givenValue = (name: NumericName): number | null =>
    settings.parsed(name, allowedValues(NUMERIC_SETTINGS[name]), (text) =>
      parseNumeric(NUMERIC_SETTINGS[name], text),
    );
  const memoryBytes = givenValue("memoryBytes") ?? 0;
  for (const name of Object.keys(NUMERIC_SETTINGS) as NumericName[])
    values[name] = givenValue(name) ?? defaults[name] ?? defaultOf(name, memoryBytes);
  return values as NumericValues;
}

/** Returns the smallest frame limit that fits the largest put plus overhead: 1/16 of the put, and at least 4 KiB. */
function leastFrameBytes({ maxKeyBytes, maxValueBytes }: NumericValues): number {
  const largestPut = maxKeyBytes + maxValueBytes;
  return largestPut + Math.max(4096, largestPut >> 4);
}

/** Checks the constraints between settings. Their individual ranges have already been checked. */
function checkNumbers(settings: Settings, numbers: NumericValues): void {
  const requireThat = (holds: boolean, name: NumericName, allowed: string): void => {
    if (!holds) throw new ConfigurationError(settings.nameOf(name), String(numbers[name]), allowed);
  };
  requireThat(numbers.heartbeatMs >= numbers.tickMs, "heartbeatMs", `at least --tick-ms (${numbers.tickMs})`);
  requireThat(
    // With fewer than three heartbeats per timeout, one lost heartbeat could start an election.
    numbers.electionTimeoutMs >= 3 * numbers.heartbeatMs,
    "electionTimeoutMs",
    `at least three times --heartbeat-ms (${numbers.heartbeatMs})`,
  );
  const largestPut = numbers.maxKeyBytes + numbers.maxValueBytes;
  requireThat(
    numbers.maxFrameBytes >= leastFrameBytes(numbers),
    "maxFrameBytes",
    `larger than --max-key-bytes plus --max-value-bytes (${largestPut}) by a sixteenth and 4096 at least`,
  );
  requireThat(
    numbers.maxTtlMs >= numbers.minTtlMs,
    "maxTtlMs",
    `at least --min-ttl-ms (${numbers.minTtlMs})`,
  );
}

/** Listening on a network without TLS exposes all data, so it requires --insecure (C9). */
function checkListenAddress(setting: string, address: HostPort, tlsFlags: string): void {
  if (isLoopback(address.host)) return;
  throw new ConfigurationError(
    setting,
    formatHostPort(address),
    `a loopback address (127.0.0.1, ::1, localhost), since nothing is encrypted there: ${tlsFlags} protect it. ` +
      "To listen on a network all the same, add --insecure",
  );
}

function readAddresses(settings: Settings, insecure: boolean, tls: TlsOptions) {
  const listen = (option: "listenClient" | "listenPeer"): HostPort => {
    const address = settings.required(option, HOST_PORT_ALLOWED, parseHostPort);
    const isClient = option === "listenClient";
    const certificates = isClient ? tls.clientCertificates : tls.peerCertificates;
    if (!insecure && certificates === null)
      checkListenAddress(
        settings.nameOf(option),
        address,
        isClient ? "--cert-file and --client-cert-auth" : "--peer-cert-file and its CA",
      );
    return address;
  };
  const advertise = (option: "advertiseClient" | "advertisePeer", fallback: HostPort): HostPort => {
    const address = settings.parsed(option, HOST_PORT_ALLOWED, parseHostPort) ?? fallback;
    if (!isWildcard(address.host)) return address;
    throw new ConfigurationError(
      settings.nameOf(option),
      formatHostPort(address),
      "an address that others can connect to",
    );
  };
  const listenClient = listen("listenClient");
  const listenPeer = listen("listenPeer");
  if (formatHostPort(listenClient) === formatHostPort(listenPeer)) {
    throw new ConfigurationError(
      settings.nameOf("listenPeer"),
      formatHostPort(listenPeer),
      "another address than --listen-client",
    );
  }
  // The metrics address gives no access to keys, so it may be on a network without TLS.
  const listenMetrics = settings.parsed("listenMetrics", HOST_PORT_ALLOWED, parseHostPort);
  return {
    ...(listenMetrics === null ? {} : { listenMetrics }),
    listenClient,
    listenPeer,
    advertiseClient: advertise("advertiseClient", listenClient),
    advertisePeer: advertise("advertisePeer", listenPeer),
  };
}

/** A node that has data still starts without certificates, but must then close no restored cluster (A12). */
function readInitialAuth(settings: Settings, tls: TlsOptions, dataDir: string): boolean {
  const isOn = settings.isOn("initialAuth");
  if (!isOn || (tls.clientCertificates?.ca && tls.peerCertificates)) return isOn;
  if (holdsData(dataDir)) return false;
  const allowed = "given with --client-cert-auth and --peer-cert-file, because root logs in by certificate";
  throw new ConfigurationError(settings.nameOf("initialAuth"), "true", allowed);
}

function readStart(settings: Settings): NodeOptions["start"] {
  const init = settings.isOn("init");
  const join = settings.isOn("join");
  if (init && join)
    throw new ConfigurationError(
      settings.nameOf("join"),
      "true",
      "given without --init: it is one or the other",
    );
  if (init) return "init";
  return join ? "join" : "resume";
}

function parseClusterId(text: string): string | null {
  const id = text.trim().replaceAll('"', "").toLowerCase();
  return /^[0-9a-f]{32}$/.test(id) ? id : null;
}

/** Reads how the node finds its cluster. With --auto, it may form one only if it is listed and has no cluster id. */
function readFormation(
  settings: Settings,
  name: string,
): Pick<NodeOptions, "start" | "auto" | "clusterId" | "initialCluster"> {
  const start = readStart(settings);
  const auto = settings.isOn("auto");
  const initialCluster = settings.parsed("initialCluster", MEMBERS_ALLOWED, parseMembers) ?? [];
  if ((auto || start === "init") && initialCluster.length === 0)
    throw new ConfigurationError("--initial-cluster", null, MEMBERS_ALLOWED);
  if (!auto) {
    // The client commands read RAFTKV_CLUSTER_ID too, so a node without --auto ignores that variable.
    const given = settings.given("clusterId");
    if (given === null || given.setting === environmentNameOf("clusterId")) return { start, initialCluster };
    throw new ConfigurationError(given.setting, given.text, "given together with --auto");
  }
  const clusterId = settings.parsed("clusterId", CLUSTER_ID_ALLOWED, parseClusterId);
  if (clusterId !== null) return { start: "join", auto, clusterId, initialCluster };
  const isListed = initialCluster.some((member) => member.name === name);
  // Here "resume" means that neither --init nor --join was given, so the member list decides.
  return { start: start === "resume" ? (isListed ? "init" : "join") : start, auto, initialCluster };
}

/** Checks that the member list has this node's advertised address, since the other members connect to it. */
function checkOwnEntry(
  settings: Settings,
  name: string,
  advertisePeer: HostPort,
  members: readonly InitialMember[],
): void {
  const ownEntry = members.find((member) => member.name === name);
  const expectedEntry = `${name}=${formatHostPort(advertisePeer)}`;
  if (ownEntry !== undefined && formatHostPort(ownEntry) === formatHostPort(advertisePeer)) return;
  const listText = members.map((member) => `${member.name}=${formatHostPort(member)}`).join(",");
  throw new ConfigurationError(
    settings.nameOf("initialCluster"),
    listText,
    `a list with this node as it advertises itself, ${expectedEntry}`,
  );
}

function checkWitness(
  settings: Settings,
  name: string,
  witness: boolean,
  members: readonly InitialMember[],
): void {
  const ownEntry = members.find((member) => member.name === name);
  if (ownEntry === undefined || ownEntry.witness === witness) return;
  throw new ConfigurationError(
    settings.nameOf("witness"),
    String(witness),
    `${ownEntry.witness}, as in the entry of ${name} in --initial-cluster, which ${ownEntry.witness ? "ends" : "does not end"} with ${WITNESS_SUFFIX}`,
  );
}

/**
 * Reads and validates the settings. `raw` overrides the environment, which overrides the config file.
 * @throws {ConfigurationError} with the flag, variable or file location, its value, and the allowed values.
 * @throws {BadFsmSyncModeError} if `FSM_SYNC_MODE` is neither `sync` nor `nosync`.
 */
export function parseNodeOptions(raw: RawNodeOptions, environment: Environment): NodeOptions {
  refuseUnknown("parseNodeOptions()", raw, SETTING_NAMES);
  const file = openConfigFile(raw.config, environment["RAFTKV_CONFIG"]);
  return readNodeOptions(new Settings(raw, environment, file));
}

export function readNodeOptions(settings: Settings): NodeOptions {
  const givenMode = settings.given("fsmSyncMode");
  const fsmSyncMode = parseFsmSyncMode(givenMode?.text, givenMode?.setting);
  const insecure = settings.isOn("insecure");
  const numbers = readNumbers(settings);
  checkNumbers(settings, numbers);
  const name = settings.required("name", NAME_ALLOWED, parseName);
  const dataDir = readDataDir(settings);
  const tls = readTlsOptions(settings);
  const addresses = readAddresses(settings, insecure, tls);
  const formation = readFormation(settings, name);
  const { initialCluster, start } = formation;
  const witness = settings.isOn("witness");
  checkWitness(settings, name, witness, initialCluster);
  if (start === "init") checkOwnEntry(settings, name, addresses.advertisePeer, initialCluster);
  const logLevel = settings.parsed("logLevel", LOG_LEVELS.join(", "), parseLogLevel) ?? "info";
  const clusterFile = settings.given("clusterFile");
  return {
    name,
    dataDir,
    ...(clusterFile === null ? {} : { clusterFile: filePath(clusterFile) }),
    ...formation,
    ...addresses,
    ...tls,
    ...readBackupOptions(settings, formation, dataDir),
    witness,
    fsmSyncMode,
    insecure,
    logLevel,
    logStyle: settings.parsed("logStyle", LOG_STYLES.join(", "), parseLogStyle) ?? "auto",
    etcdApi: settings.parsed("etcdApi", "on or off", parseOnOff) ?? "on",
    kvApi: settings.parsed("kvApi", "on or off", parseOnOff) ?? "on",
    console: settings.parsed("console", "off, read-only or on", parseConsole),
    consoleHosts: settings.parsed("consoleHosts", "host names, separated by commas", parseHostNames) ?? [],
    statusAccess: settings.parsed("statusAccess", STATUS_ACCESSES.join(", "), parseStatusAccess) ?? "anybody",
    initialAuth: readInitialAuth(settings, tls, dataDir),
    authWithoutPeerTls: settings.isOn("authWithoutPeerTls"),
    isHeartbeatGiven: settings.given("heartbeatMs") !== null,
    isBackupKeepGiven: settings.given("backupKeepMs") !== null,
    ...numbers,
    hasDefaultBandwidth: settings.given("snapshotBytesPerSecond") === null,
    unsetLogTail: (["logKeepBytes", "logKeepEntries"] as const).filter((one) => settings.given(one) === null),
  };
}
