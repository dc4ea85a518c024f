import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { checkedJson, parseCheckedJson } from "./checked-json.js";
import { replaceFileDurably, syncDirectory } from "./durable-file.js";
import { OlderCopyError } from "./older-copy.js";
import { DataDirectoryError } from "../base/errors.js";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember, NodeOptions } from "../settings/options.js";
import { ConfigurationError } from "../settings/settings.js";

const FORMAT = 1;

/** A member as this node knows it. */
export interface MemberRecord {
  readonly name: string;
  /** Null until the member was met (R25). */
  readonly serverId: string | null;
  readonly peer: string;
  /** Where its clients reach it, as it said last. */
  readonly client: string | null;
  /** It votes and stores the log, and has no data (R24). */
  readonly witness: boolean;
}

/** The snapshot that a member of a new cluster was restored from: its log begins behind that (R23). */
export interface RestoredFrom {
  readonly index: number;
  readonly term: number;
  /** The same at all members that were restored from the same snapshot in the same way. */
  readonly source: string;
}

type OlderMemberRecord = Omit<MemberRecord, "witness"> & { readonly witness?: boolean };

/** `<data-dir>/node.json`: who this node is. Written as one step, and durable before it is acted on (R25). */
export interface NodeRecord {
  readonly format: number;
  readonly name: string;
  readonly serverId: string;
  /** Null until the cluster has formed. */
  readonly clusterId: string | null;
  /** How the directory came about; a node that joins waits until the cluster knows it. */
  readonly start: "init" | "join";
  /** Whether this server has taken part: then its log must be there, since its promises stand in that (R25). */
  readonly begun: boolean;
  readonly members: readonly MemberRecord[];
  /** Those that were met under an earlier `--initial-cluster`, and are not in this one: nobody else may come under their names (R25). */
  readonly former: readonly MemberRecord[];
  /** Null when the directory was not restored from a snapshot. */
  readonly restored: RestoredFrom | null;
  /** Where the committed configuration stands in the log that has these members; 0: they formed the cluster. */
  readonly membersIndex: number;
  /** The cluster has removed this server: it must not serve any more. */
  readonly removed: boolean;
  /** A new cluster was being made of it by force, and the log may not say so yet. */
  readonly unfinished: boolean;
  /** How the directory was found to be an older copy (R27); absent if it was not. */
  readonly olderCopy?: string | undefined;
}

function recordPath(dataDir: string): string {
  return join(dataDir, "node.json");
}

/**
 * Decides, without writing anything, whether the directory may be used as it was asked for (R25).
 * @throws {DataDirectoryError} nothing is there and neither --init nor --join was given; or something else is there.
 */
export function checkDataDirectory(options: NodeOptions): void {
  const { dataDir, name, start } = options;
  if (existsSync(recordPath(dataDir))) {
    const record = asStarted(readRecord(dataDir), options);
    if (record.name !== name)
      throw new ConfigurationError("--name", name, `"${record.name}", whose data ${dataDir} holds`);
    if (record.removed) throw removedError(name);
    if (record.unfinished) throw unfinishedError(dataDir);
    if (record.olderCopy !== undefined) throw new OlderCopyError(dataDir, record, record.olderCopy);
    if (options.witness && !isWitness(record)) {
      throw new ConfigurationError("--witness", "true", `left out: ${dataDir} holds a member with data`);
    }
    return;
  }
  if (existsSync(join(dataDir, "groups"))) throw missingRecord(dataDir);
  if (start === "resume") {
    throw new DataDirectoryError(
      "NO_DATA",
      `${dataDir} holds no node: give --init to start a new cluster, or --join to join an existing one`,
    );
  }
}

/** A server that was removed does not come back: it may have missed what was decided since (R25). */
export function removedError(name: string): DataDirectoryError {
  return new DataDirectoryError(
    "REMOVED",
    `${name} was removed from its cluster, and must not serve any more; its data directory may be deleted. ` +
      "To have it back, add it again with `raftkv member add`, and start it with an empty directory and --join",
  );
}

function unfinishedError(dataDir: string): DataDirectoryError {
  return new DataDirectoryError(
    "UNFINISHED",
    `\`raftkv admin force-new-cluster\` was interrupted in ${dataDir}: run it again`,
  );
}

function missingRecord(dataDir: string): DataDirectoryError {
  return new DataDirectoryError("DAMAGED", `${dataDir} holds data of a node, but its node.json is missing`);
}

/**
 * Creates a directory and everything above it, each durable in its parent. What is there already is synced as well:
 * whoever made it (`cluster start`, a start that was killed) may not have come to that (W11).
 * @returns the outermost directory that it made; null when all were there.
 */
export function createDirectory(path: string): string | null {
  const made = mkdirSync(path, { recursive: true, mode: 0o700 }) ?? null;
  for (let at = path; dirname(at) !== at; at = dirname(at)) {
    try {
      syncDirectory(dirname(at));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // Not ours to read, or of a kind that cannot be synced: then it is older than this node.
      if (code === "EACCES" || code === "EPERM" || code === "EINVAL" || code === "EROFS") break;
      throw error;
    }
  }
  return made;
}

/**
 * Reads the node's record, or makes a new one with a random server id: a wiped node is never its old self (R25).
 * To be called with the directory locked.
 * @param logHoldsData whether the log knows a group: then a record must be there.
 */
export function openRecord(options: NodeOptions, logHoldsData: boolean): NodeRecord {
  const { dataDir, name } = options;
  const isThere = existsSync(recordPath(dataDir));
  // Its name may be in memory only: the last start can have been killed between the rename and the sync (W11).
  if (isThere) syncDirectory(dataDir);
  else if (logHoldsData) throw missingRecord(dataDir);
  const start = options.start === "join" ? "join" : "init";
  const found = isThere ? readRecord(dataDir) : newRecord(name, membersAtStart(options), { start });
  const record = asStarted(found, options);
  // Who is to form the cluster is on disk before anybody is told.
  if (record.clusterId === null) saveRecord(dataDir, record);
  else if (!readFields(recordPath(dataDir)).isChecked) addChecksum(dataDir, found);
  return record;
}

/** A full disk keeps no node from starting: the next start tries again. */
function addChecksum(dataDir: string, record: NodeRecord): void {
  try {
    saveRecord(dataDir, record);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOSPC" && code !== "EDQUOT") throw error;
  }
}

/** No other server ever had it (R25). */
export function newServerId(): string {
  return randomBytes(8).toString("hex");
}

/** The record of a node that is there. @throws {DataDirectoryError} NO_DATA, DAMAGED, FOREIGN_DATA. */
export function openRecordOf(dataDir: string): NodeRecord {
  if (existsSync(recordPath(dataDir))) return readRecord(dataDir);
  throw new DataDirectoryError("NO_DATA", `${dataDir} holds no node`);
}

/** Of a node that has met nobody yet, under a server id that no other ever had (R25). */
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

/** Those that form the cluster. A node that joins one says where it is to be found, whether or not it is in the list. */
function membersAtStart({
  advertisePeer,
  initialCluster,
  name,
  witness,
}: NodeOptions): readonly InitialMember[] {
  const isListed = initialCluster.some((member) => member.name === name);
  return isListed ? initialCluster : [...initialCluster, { name, witness, ...advertisePeer }];
}

/**
 * Clients are sent to where this node says now that it is, not to where it was when its directory was made. And until the cluster has
 * formed, its members are those of this start, where this start says that they are: a list that was wrong can be put right.
 */
function asStarted(record: NodeRecord, options: NodeOptions): NodeRecord {
  const client = formatHostPort(options.advertiseClient);
  const given = record.clusterId === null ? membersAtStart(options) : [];
  const peers = new Map(given.map((member) => [member.name, formatHostPort(member)]));
  const { former, members } = takesList(record, options) ? listed(record, given) : record;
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

/** A snapshot was restored for the members that were named then; and a flag for the other kind of directory is not about this one. */
function takesList({ clusterId, restored, start }: NodeRecord, options: NodeOptions): boolean {
  const isOfThisKind = options.start === "resume" || options.start === start;
  return clusterId === null && restored === null && isOfThisKind && options.initialCluster.length > 0;
}

/** Another list, in which each server that was met stays who has its name (R25). */
function listed(
  { former, members }: NodeRecord,
  given: readonly InitialMember[],
): Pick<NodeRecord, "former" | "members"> {
  const known = [...members, ...former];
  return {
    members: given.map(({ name, witness, ...address }) => {
      const { client = null, serverId = null } = known.find((member) => member.name === name) ?? {};
      return { name, serverId, peer: formatHostPort(address), client, witness };
    }),
    former: known.filter(
      ({ name, serverId }) => serverId !== null && !given.some((member) => member.name === name),
    ),
  };
}

export function saveRecord(dataDir: string, record: NodeRecord): void {
  replaceFileDurably(recordPath(dataDir), checkedJson(record));
}

function readFields(path: string): ReturnType<typeof parseCheckedJson> {
  try {
    return parseCheckedJson(readFileSync(path, "utf8"));
  } catch (error) {
    throw new DataDirectoryError("DAMAGED", `${path} cannot be read: ${(error as Error).message}`);
  }
}

/** @throws {DataDirectoryError} the file cannot be understood, or a newer version wrote it. */
function readRecord(dataDir: string): NodeRecord {
  const path = recordPath(dataDir);
  const record: Partial<NodeRecord> = readFields(path).fields;
  if (record.format !== FORMAT) {
    throw new DataDirectoryError(
      "FOREIGN_DATA",
      `${path} has format ${String(record.format)}, this version reads format ${FORMAT}`,
    );
  }
  const { name, serverId, clusterId, members } = record;
  const sound =
    typeof name === "string" &&
    typeof serverId === "string" &&
    (clusterId === null || typeof clusterId === "string") &&
    Array.isArray(members) &&
    members.every(isMember);
  if (!sound) throw new DataDirectoryError("DAMAGED", `${path} lacks name, serverId, clusterId or members`);
  // The other fields are missing in the files of older versions.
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

/** Whether the node of this record is a witness. */
export function isWitness({ name, members }: NodeRecord): boolean {
  return members.some((member) => member.name === name && member.witness);
}

/** Whether the directory's node is a witness, or will be; its record goes before what it is told this time. */
export function opensAsWitness(options: NodeOptions): boolean {
  const { dataDir, witness } = options;
  return existsSync(recordPath(dataDir)) ? isWitness(asStarted(readRecord(dataDir), options)) : witness;
}

/** Follows from who formed the cluster, as what and out of what, so every member finds the same, and no other cluster has it. */
export function clusterIdOf({ members, restored }: Pick<NodeRecord, "members" | "restored">): string {
  const lines = members
    .map(({ name, serverId, witness }) => `${name}=${serverId ?? ""}${witness ? "/witness" : ""}`)
    .sort();
  if (restored !== null) lines.push(`restored=${restored.source}`);
  return createHash("sha256").update(lines.join("\n")).digest("hex").slice(0, 32);
}
