// Creates, reads and checks `node.json`, which says who this server is and to which cluster it belongs.
import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { checkedJson, parseCheckedJson } from "./records/checked-json.js";
import { replaceFileDurably, syncDirectory } from "./records/durable-file.js";
import { StaleDiskError } from "./stale-disk.js";
import { readRecovered, RecoveredError } from "./records/recovered-file.js";
import { DataDirectoryError } from "../base/errors.js";
import { whyNotFound } from "../settings/founding.js";
import { holdsStore } from "../settings/holds-data.js";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember, NodeOptions } from "../settings/node-options.js";
import { ConfigurationError } from "../settings/settings.js";
import type { MemberRecord, NodeRecord } from "./records/node-record.js";

const FORMAT = 1;
/** The format until a restored node has founded its cluster. Versions that would skip the jump refuse it (B9). */
const FORMAT_BEFORE_JUMP = 2;

type OlderMemberRecord = Omit<MemberRecord, "witness"> & { readonly witness?: boolean };

export function recordPath(dataDir: string): string {
  return join(dataDir, "node.json");
}

/**
 * Checks that the directory can be used with these options, without writing anything (R25).
 * @throws {DataDirectoryError} if the directory is unusable, or is empty and neither --init nor --join was given.
 */
export function checkDataDirectory(options: NodeOptions): void {
  const { dataDir, start } = options;
  if (existsSync(recordPath(dataDir))) {
    checkRecord(withOptions(readRecord(dataDir), options), options);
    return;
  }
  if (holdsStore(dataDir)) throw missingRecord(dataDir);
  if (start === "resume") {
    throw new DataDirectoryError(
      "NO_DATA",
      `${dataDir} holds no node: give --init to start a new cluster, or --join to join an existing one, or --auto for either`,
    );
  }
  const refusal = start === "init" && options.auto !== true ? whyNotFound(options) : null;
  if (refusal !== null) throw refusal;
}

function checkRecord(record: NodeRecord, options: NodeOptions): void {
  const { dataDir, name } = options;
  if (record.name !== name)
    throw new ConfigurationError("--name", name, `"${record.name}", whose data ${dataDir} holds`);
  if (record.removed) throw removedError(name);
  const recoveredAs = readRecovered(dataDir, record);
  if (recoveredAs !== null) throw new RecoveredError(options, recoveredAs);
  const wantedClusterId = options.clusterId ?? null;
  if (record.clusterId !== null && wantedClusterId !== null && record.clusterId !== wantedClusterId) {
    const allowed = `${record.clusterId}, the cluster whose data ${dataDir} holds`;
    throw new ConfigurationError("--cluster-id", wantedClusterId, allowed);
  }
  if (record.unfinished) throw unfinishedError(dataDir);
  if (record.olderCopy !== undefined) throw new StaleDiskError(dataDir, record, record.olderCopy);
  if (options.witness && !isWitness(record))
    throw new ConfigurationError("--witness", "true", `left out: ${dataDir} holds a member with data`);
}

/** A removed server may not restart, because it has missed the cluster's decisions since its removal (R25). */
export function removedError(name: string): DataDirectoryError {
  return new DataDirectoryError(
    "REMOVED",
    `${name} was removed from its cluster, and must not serve any more; its data directory may be deleted. ` +
      "To bring it back, add it again with `raftkv member add`, and start it with an empty directory and --join",
  );
}

function unfinishedError(dataDir: string): DataDirectoryError {
  return new DataDirectoryError(
    "UNFINISHED",
    `\`raftkv admin force-new-cluster\` was interrupted in ${dataDir}: run \`raftkv recover\` in its place`,
  );
}

function missingRecord(dataDir: string): DataDirectoryError {
  return new DataDirectoryError("DAMAGED", `${dataDir} holds data of a node, but its node.json is missing`);
}

/**
 * Creates a directory and its parents durably. Existing directories are synced too, because the process that created
 * them (`cluster start`, or a node that was killed) may not have synced them (W11).
 * @returns the outermost directory created, or null if all existed.
 */
export function createDirectory(path: string): string | null {
  const outermostCreated = mkdirSync(path, { recursive: true, mode: 0o700 }) ?? null;
  for (let at = path; dirname(at) !== at; at = dirname(at)) {
    try {
      syncDirectory(dirname(at));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // If an ancestor cannot be read or synced, this node did not create it, so stop there.
      if (code === "EACCES" || code === "EPERM" || code === "EINVAL" || code === "EROFS") break;
      throw error;
    }
  }
  return outermostCreated;
}

/**
 * Reads the node's record, or creates one with a random server id, so that a wiped node gets a new identity (R25). The
 * caller must hold the directory lock.
 * @param logHoldsData whether the log contains a group, in which case the record must exist.
 */
export function openRecord(options: NodeOptions, logHoldsData: boolean): NodeRecord {
  const { dataDir, name } = options;
  const recordExists = existsSync(recordPath(dataDir));
  // The previous process may have been killed between renaming the file and syncing the directory (W11).
  if (recordExists) syncDirectory(dataDir);
  else if (logHoldsData) throw missingRecord(dataDir);
  const start = options.start === "join" ? "join" : "init";
  const baseRecord = recordExists ? readRecord(dataDir) : newRecord(name, membersAtStart(options), { start });
  const record = withOptions(baseRecord, options);
  // The founding members are stored before they are sent to any peer.
  if (record.clusterId === null) saveRecord(dataDir, record);
  // A new client address is saved too, so that a later drill can avoid it (R40).
  else if (!readFields(recordPath(dataDir)).isChecked || ownClientOf(record) !== ownClientOf(baseRecord))
    saveUnlessFull(dataDir, record);
  return record;
}

export function ownClientOf({ members, name }: NodeRecord): string | null {
  return members.find((member) => member.name === name)?.client ?? null;
}

/** Adds a checksum or a new client address. If the disk is full, the node starts anyway and retries next time. */
function saveUnlessFull(dataDir: string, record: NodeRecord): void {
  try {
    saveRecord(dataDir, record);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOSPC" && code !== "EDQUOT") throw error;
  }
}

function newServerId(): string {
  return randomBytes(8).toString("hex");
}

/** Reads the record of an existing node. @throws {DataDirectoryError} NO_DATA, DAMAGED or FOREIGN_DATA. */
export function openRecordOf(dataDir: string): NodeRecord {
  if (existsSync(recordPath(dataDir))) return readRecord(dataDir);
  throw new DataDirectoryError("NO_DATA", `${dataDir} holds no node`);
}

export function newRecord(
  name: string,
  members: readonly InitialMember[],
  { start = "init", restored = null }: Partial<Pick<NodeRecord, "start" | "restored">>,
): NodeRecord {
  const serverId = newServerId();
  return {
    format: FORMAT,
    name,
    serverId,
    clusterId: null,
    start,
    begun: false,
    members: members.map((member) => ({
      name: member.name,
      serverId: member.name === name ? serverId : null,
      peer: formatHostPort(member),
      client: null,
      witness: member.witness,
    })),
    former: [],
    membersIndex: 0,
    removed: false,
    unfinished: false,
    restored,
  };
}

/** Returns the members in `--initial-cluster`, plus this node if it is joining and not listed there. */
export function membersAtStart({
  advertisePeer,
  initialCluster,
  name,
  witness,
}: NodeOptions): readonly InitialMember[] {
  const isListed = initialCluster.some((member) => member.name === name);
  return isListed ? initialCluster : [...initialCluster, { name, witness, ...advertisePeer }];
}

/**
 * Updates a stored record from the current options. The client address always comes from the options. Until the cluster
 * has formed, the members and their addresses do too, so that an operator can correct a wrong list.
 */
function withOptions(stored: NodeRecord, options: NodeOptions): NodeRecord {
  // With --auto, the settings decide at every start whether an empty node may form a cluster.
  const isUndecided = options.auto === true && stored.clusterId === null && stored.restored === null;
  const record = isUndecided && options.start !== "resume" ? { ...stored, start: options.start } : stored;
  const client = formatHostPort(options.advertiseClient);
  const listedMembers = record.clusterId === null ? membersAtStart(options) : [];
  const peers = new Map(listedMembers.map((member) => [member.name, formatHostPort(member)]));
  const { former, members } = isListAdopted(record, options) ? adoptList(record, listedMembers) : record;
  return {
    ...record,
    former,
    members: members.map((member) => ({
      ...member,
      peer: peers.get(member.name) ?? member.peer,
      client: member.name === record.name ? client : member.client,
    })),
  };
}

/**
 * Whether `--initial-cluster` replaces the stored members, which it can only do before the cluster has formed. The list
 * is ignored if the directory was restored from a snapshot, or if the node has switched between --init and --join.
 */
function isListAdopted({ clusterId, restored, start }: NodeRecord, options: NodeOptions): boolean {
  const isSameStartMode = options.start === "resume" || options.start === start;
  return clusterId === null && restored === null && isSameStartMode && options.initialCluster.length > 0;
}

/** Switches to `listedMembers`, keeping the server id of every name already seen (R25). */
function adoptList(
  { former, members }: NodeRecord,
  listedMembers: readonly InitialMember[],
): Pick<NodeRecord, "former" | "members"> {
  const recordedMembers = [...members, ...former];
  return {
    members: listedMembers.map(({ name, witness, ...address }) => {
      const { client = null, serverId = null } = recordedMembers.find((member) => member.name === name) ?? {};
      return { name, serverId, peer: formatHostPort(address), client, witness };
    }),
    former: recordedMembers.filter(
      ({ name, serverId }) => serverId !== null && !listedMembers.some((member) => member.name === name),
    ),
  };
}

export function saveRecord(dataDir: string, record: NodeRecord): void {
  const awaitsJump = record.clusterId === null && record.restored?.jumpsFrom !== undefined;
  const format = awaitsJump ? FORMAT_BEFORE_JUMP : FORMAT;
  replaceFileDurably(recordPath(dataDir), checkedJson({ ...record, format }));
}

function readFields(path: string): ReturnType<typeof parseCheckedJson> {
  try {
    return parseCheckedJson(readFileSync(path, "utf8"));
  } catch (error) {
    const { code, message, syscall } = error as NodeJS.ErrnoException;
    // A failed system call may pass, so it must not count as damage, for which a member is retired (R32).
    if (syscall === undefined || code === "ENOENT")
      throw new DataDirectoryError("DAMAGED", `${path} cannot be read: ${message}`);
    throw Object.assign(new Error(`${path} cannot be read: ${message}`), { code, syscall });
  }
}

/** @throws {DataDirectoryError} if the file is damaged, or a newer version wrote it. */
export function readRecord(dataDir: string, path = recordPath(dataDir)): NodeRecord {
  const record: Partial<NodeRecord> = readFields(path).fields;
  if (record.format !== FORMAT && record.format !== FORMAT_BEFORE_JUMP) {
    throw new DataDirectoryError(
      "FOREIGN_DATA",
      `${path} has format ${String(record.format)}, this version reads up to format ${FORMAT_BEFORE_JUMP}`,
    );
  }
  const { name, serverId, clusterId, members } = record;
  const isWellFormed =
    typeof name === "string" &&
    typeof serverId === "string" &&
    (clusterId === null || typeof clusterId === "string") &&
    Array.isArray(members) &&
    members.every(isMember);
  if (!isWellFormed)
    throw new DataDirectoryError("DAMAGED", `${path} lacks name, serverId, clusterId or members`);
  // Files written by older versions lack the other fields.
  return {
    ...(record as NodeRecord),
    begun: record.begun === true,
    restored: record.restored ?? null,
    membersIndex: record.membersIndex ?? 0,
    former: record.former ?? [],
    removed: record.removed === true,
    unfinished: record.unfinished === true,
    members: (members as readonly OlderMemberRecord[]).map((member) => ({
      ...member,
      witness: member.witness ?? false,
    })),
  };
}

function isMember(value: unknown): boolean {
  const { client, name, peer, serverId } = (value ?? {}) as Partial<Record<keyof MemberRecord, unknown>>;
  const isTextOrNull = (field: unknown): boolean => field === null || typeof field === "string";
  return (
    typeof name === "string" && typeof peer === "string" && isTextOrNull(serverId) && isTextOrNull(client)
  );
}

/** Returns the founders of a restored cluster that begin as learners, or none if no voter with data would be left. */
export function standbysOf({ members, restored }: NodeRecord): MemberRecord[] {
  const standbys = members.filter(({ name }) => restored?.standbys?.includes(name));
  return members.some((member) => !member.witness && !standbys.includes(member)) ? standbys : [];
}

export function isWitness({ name, members }: NodeRecord): boolean {
  return members.some((member) => member.name === name && member.witness);
}

/** Whether the node in this directory is, or will be, a witness. An existing record overrides the option. */
export function opensAsWitness(options: NodeOptions): boolean {
  const { dataDir, witness } = options;
  return existsSync(recordPath(dataDir)) ? isWitness(withOptions(readRecord(dataDir), options)) : witness;
}

/** Derives the cluster id from the founding members and the restored snapshot, so every member gets the same id. */
export function clusterIdOf({
  members,
  restored,
  round = 0,
}: Pick<NodeRecord, "members" | "restored" | "round">): string {
  const lines = members
    .map(({ name, serverId, witness }) => `${name}=${serverId ?? ""}${witness ? "/witness" : ""}`)
    .sort();
  if (restored !== null) lines.push(`restored=${restored.source}`);
  if (round > 0) lines.push(`round=${round}`);
  return createHash("sha256").update(lines.join("\n")).digest("hex").slice(0, 32);
}
