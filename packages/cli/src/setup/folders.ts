// The contents of the folders that `raftkv setup` writes.
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { CLIENT_FILES } from "../connect/client-folder.js";
import type { Authority, Credentials } from "./authority.js";
import { addressOf, formatMachine, isLocal, peerEntry } from "./machines.js";
import type { Machine } from "./machines.js";
import type { Folder } from "./write-all.js";

export const SETTINGS_FILE = "raftkv.yaml";
/** `setup --embed` leaves this empty file, so that later commands suggest no installer. */
export const EMBEDDED = "embedded";
export const INSTALLER = "install.sh";
export const BACKUP_KEY = "backup.key";
export const VERIFY_EVERY = "1d";
const UNIT = "raftkv@.service";

export interface Backup {
  readonly location: string;
  /** The text of the key file, which is the same for all members. */
  readonly key: string;
}

/** Reads a file of contrib/systemd, which the build copies into the bundle's folder. */
function shipped(name: string): string {
  return readFileSync(new URL(`../bundle/${name}`, import.meta.url), "utf8");
}

export const installerFiles = () => ({ [INSTALLER]: shipped(INSTALLER), [UNIT]: shipped(UNIT) });

function certificateFiles(authority: Authority, { cert, key }: Credentials): Folder {
  return {
    [CLIENT_FILES.ca]: authority.credentials.cert,
    [CLIENT_FILES.cert]: cert,
    [CLIENT_FILES.key]: key,
  };
}

/** Names and addresses are quoted, because YAML gives `null` and `[::1]:7401` other meanings. */
function addressSettings(machine: Machine, side: "client" | "peer", port: number): string {
  const address = addressOf(machine.host, port);
  if (isIP(machine.host) !== 0 || isLocal(machine)) return `listen-${side}: "${address}"`;
  // Debian resolves a machine's own name to 127.0.1.1, so a node that listened on its name would be unreachable.
  return `listen-${side}: "0.0.0.0:${port}"\nadvertise-${side}: "${address}"`;
}

const INITIAL_AUTH = `# A new cluster begins with authentication on, and with the user root. An existing one stays as it is.
initial-auth: true

`;

/** `listed` is the first member list. A node that is missing from the list only joins, and never forms a cluster. */
function settingsOf(machine: Machine, listed: readonly Machine[]): string {
  const priority = machine.leaderPriority === undefined ? "" : `\nleader-priority: ${machine.leaderPriority}`;
  return `# The settings of one raftkv node. \`raftkv node start --help\` explains them.
name: "${machine.name}"${machine.witness ? "\nwitness: true" : ""}${priority}
data-dir: \${configDir}/data

# The node forms, joins or resumes the cluster as needed.
auto: true
initial-cluster:
${listed.map((member) => `  - "${peerEntry(member)}"`).join("\n")}

# The node notes its cluster here. If it then loses its data, it waits for that cluster, and forms no empty one.
cluster-file: \${configDir}/state/cluster.json

# Old versions of keys stay readable for this long.
history-keep-ms: 1h

# Snapshots are sent at full speed while no clients are active.
snapshot-bytes-per-second: auto

# Clients must present a certificate. Its common name is their user name.
${addressSettings(machine, "client", machine.clientPort)}
cert-file: \${configDir}/${CLIENT_FILES.cert}
key-file: \${configDir}/${CLIENT_FILES.key}
client-cert-auth: true
trusted-ca-file: \${configDir}/${CLIENT_FILES.ca}

${listed.includes(machine) ? INITIAL_AUTH : ""}# Members authenticate each other.
${addressSettings(machine, "peer", machine.peerPort)}
peer-cert-file: \${configDir}/${CLIENT_FILES.cert}
peer-key-file: \${configDir}/${CLIENT_FILES.key}
peer-trusted-ca-file: \${configDir}/${CLIENT_FILES.ca}
`;
}

function backupSettings({ location }: Backup): string {
  return `
# The leader copies its log here. With \`auto-restore: true\`, a cluster that loses all disks comes back by itself.
backup-to: ${JSON.stringify(location)}
backup-key-file: \${configDir}/${BACKUP_KEY}
backup-verify-ms: ${VERIFY_EVERY}
`;
}

export interface Issuing {
  readonly authority: Authority;
  readonly lifetimeMs: number;
  readonly members: readonly Machine[];
}

export async function nodeFolder(
  { authority, lifetimeMs, members }: Issuing,
  machine: Machine,
  extraHosts: readonly string[],
  backup: Backup | null,
): Promise<Folder> {
  const credentials = await authority.issueForMember(machine.name, [machine.host, ...extraHosts], lifetimeMs);
  return {
    ...certificateFiles(authority, credentials),
    ...installerFiles(),
    ...(backup === null ? {} : { [BACKUP_KEY]: backup.key }),
    [SETTINGS_FILE]: settingsOf(machine, members) + (backup === null ? "" : backupSettings(backup)),
  };
}

export async function clientFolder(
  { authority, lifetimeMs, members }: Issuing,
  user: string,
): Promise<Folder> {
  return {
    ...certificateFiles(authority, await authority.issueForClient(user, lifetimeMs)),
    [CLIENT_FILES.endpoints]: `${endpointsOf(members).join(",")}\n`,
  };
}

export function endpointsOf(members: readonly Machine[]): string[] {
  return members
    .filter(({ witness }) => !witness)
    .map(({ clientPort, host }) => `https://${addressOf(host, clientPort)}`);
}

/** A removed member stays as a comment, so that `member add` can bring it back. */
export const REMOVED = "# removed: ";

export function membersFile(members: readonly Machine[], removed: readonly Machine[] = []): string {
  const lines = [...members.map(formatMachine), ...removed.map((member) => REMOVED + formatMachine(member))];
  return lines.map((line) => `${line}\n`).join("");
}
