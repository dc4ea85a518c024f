// Brings the folders of a setup directory in line with the members of its running cluster.
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { MemberInfo } from "@raftkv/client";
import { parseMembers } from "@raftkv/node/configuration";
import { changedSettings, openConfigFile } from "@raftkv/node/internal/light";
import { CLIENT_FILES, readEndpoints } from "../connect/client-folder.js";
import { SETTINGS_FILE, endpointsOf, membersFile } from "./folders.js";
import { addressOf, peerEntry, wordsOf } from "./machines.js";
import type { Machine } from "./machines.js";
import { MEMBERS, readMembers, readRemoved } from "./setup-directory.js";
import { writeAll } from "./write-all.js";

export interface Refreshed {
  /** The paths of the files that were changed. */
  readonly changed: readonly string[];
  /** The differences that need the operator. */
  readonly notes: readonly string[];
}

function settingsPath(directory: string, { name }: Machine): string {
  return join(directory, "nodes", name, SETTINGS_FILE);
}

/** `setup member` writes a list without the new node, so a node that lists itself has been a member. */
function hasBeenMember(directory: string, machine: Machine): boolean {
  const path = settingsPath(directory, machine);
  if (!existsSync(path)) return true;
  const listed = parseMembers(openConfigFile(path, undefined)?.given("initialCluster")?.text ?? "");
  return listed?.some(({ name }) => name === machine.name) === true;
}

/** Whether no node's folder has `join` yet. It is false if they cannot be read, as for an application's user. */
export function mayFound(directory: string): boolean {
  const nodes = join(directory, "nodes");
  try {
    const paths = readdirSync(nodes).map((name) => join(nodes, name, SETTINGS_FILE));
    return paths.filter(existsSync).every((path) => openConfigFile(path, undefined)?.given("join") === null);
  } catch {
    return false;
  }
}

/** Returns a node's new settings. `join` keeps a machine that is installed anew from forming a second cluster (R33). */
function settingsFor(path: string, machine: Machine, members: readonly MemberInfo[]): string {
  // A node refuses a list whose entry for itself contradicts its other settings.
  const list = members.map(({ name, peer, witness }) =>
    name === machine.name ? peerEntry(machine) : `${name}=${peer}${witness ? "/witness" : ""}`,
  );
  // In the middle of a change, half of the members can be witnesses, which no list may have.
  const listed = parseMembers(list.join()) === null ? {} : { "initial-cluster": list };
  return changedSettings(path, { ...listed, init: undefined, join: true });
}

/**
 * Rewrites the member list, the nodes' settings and the clients' endpoints.
 * @returns null if the directory describes none of these members, as when it only issued certificates for them.
 */
export async function refreshSetup(
  directory: string,
  members: readonly MemberInfo[],
): Promise<Refreshed | null> {
  const listed = await readMembers(directory);
  const removed = readRemoved(directory);
  const machines = [...listed, ...removed];
  const inCluster = machines.filter(({ name }) => members.some((member) => member.name === name));
  if (inCluster.length === 0) return null;
  const yetToJoin = listed.filter(
    (machine) => !inCluster.includes(machine) && !hasBeenMember(directory, machine),
  );
  const formerMembers = machines.filter(
    (machine) => !inCluster.includes(machine) && !yetToJoin.includes(machine),
  );
  const files = new Map([
    [join(directory, MEMBERS), membersFile([...inCluster, ...yetToJoin], formerMembers)],
  ]);
  for (const machine of machines) {
    const path = settingsPath(directory, machine);
    if (existsSync(path)) files.set(path, settingsFor(path, machine, members));
  }
  const machineEndpoints = endpointsOf(machines);
  const endpoints = endpointsOf(inCluster);
  const clients = join(directory, "clients");
  for (const user of existsSync(clients) && endpoints.length > 0 ? readdirSync(clients) : []) {
    const path = join(clients, user, CLIENT_FILES.endpoints);
    // A file without any member's address names a load balancer.
    if (
      existsSync(path) &&
      wordsOf(readEndpoints(path)).some((endpoint) => machineEndpoints.includes(endpoint))
    )
      files.set(path, `${endpoints.join(",")}\n`);
  }
  for (const [path, text] of files) if (readFileSync(path, "utf8") === text) files.delete(path);
  writeAll(files);
  return { changed: [...files.keys()], notes: members.flatMap((member) => noteOn(member, machines)) };
}

function noteOn({ name, peer }: MemberInfo, machines: readonly Machine[]): string[] {
  const machine = machines.find((one) => one.name === name);
  const command = `\`raftkv setup member ${name}=HOST\``;
  if (machine === undefined)
    return [`${name} has no folder, so no client folder lists it: ${command} writes one`];
  const folderPeer = addressOf(machine.host, machine.peerPort);
  return folderPeer === peer
    ? []
    : [
        `the cluster looks for ${name} at ${peer}, but its folder has ${folderPeer}: correct the cluster with ` +
          `\`raftkv member update ${name} --peer ${folderPeer}\`, or move the folder away and run ${command}`,
      ];
}
