import type { LeaderLeaseSettings } from "@raftkv/protocol";
import { StoreClosedError, StoreCorruptError } from "@raftkv/store";
import type { StateHash, Store } from "@raftkv/store";
import type { Authority } from "../auth/authority.js";
import type { NodeBackup } from "../backup/node-backup.js";
import type { BackupPromise } from "../backup/promise/findings.js";
import type { BackupStatus } from "../backup/ship/backup.js";
import type { Formation } from "../peer/formation/formation.js";
import type { LookupTrouble } from "../peer/member-names.js";
import type { Group } from "../group/group.js";
import type { HashChecks } from "../group/replica/hash-checks.js";
import type { SnapshotShortage } from "../group/snapshot/snapshot-space.js";
import type { HistoryStatus } from "../group/upkeep/history-monitor.js";
import { isWitness } from "../data-dir/identity.js";
import type { DiskSpace } from "../data-dir/disks/disk-space.js";
import { setAsideFolders } from "../data-dir/move-aside.js";
import type { CertificateEnd } from "../settings/tls/certificate-end.js";
import type { Lag } from "../base/lag.js";
import { VERSION } from "../base/version.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { NearLimit } from "./holders/limit-findings.js";

/** The response of `GET /v1/status`. Indexes and revisions are 0 until the cluster has formed. */
export interface NodeStatus {
  /** The node's name as a member. */
  readonly name: string;
  /** The id of this node's data directory as a server of the cluster. */
  readonly serverId: string;
  /** The cluster's id, or null until the node belongs to one. */
  readonly clusterId: string | null;
  /** The id of the node's process. */
  readonly pid: number;
  // Upholds R41.
  /** Tells two processes of one member apart, also on different machines. */
  readonly runId?: string | undefined;
  /** The version of raftkv that the node runs. */
  readonly version: string;
  // Upholds R24.
  /** A witness votes and stores the log but has no data, so its revision is 0 and it has no hash. */
  readonly witness: boolean;
  /** A "failed" node has stopped taking part in the cluster. `failure` gives the reason. */
  readonly role: "leader" | "follower" | "candidate" | "preCandidate" | "forming" | "joining" | "failed";
  /** Whether this node is a voter in the committed configuration. `/voting` also requires that the node is ready. */
  readonly voting?: boolean;
  /** The members that are meant to vote, and have no vote yet in this node's log. */
  readonly awaitedVoters?: readonly string[];
  /** The node's `--leader-priority`. */
  readonly leaderPriority?: number;
  /** The round trip from this node to its nearest majority of voters. It is null unless it reaches all of them. */
  readonly majorityTripMs?: number | null;
  /** The node's current Raft term. */
  readonly term: number;
  /** The leader's name, or null if the node knows none. */
  readonly leader: string | null;
  /** The leader's client address, or null. */
  readonly leaderClient: string | null;
  /** The last log index that the node knows to be committed. */
  readonly commitIndex: number;
  /** The last log index that the node has applied. */
  readonly appliedIndex: number;
  /** The last index in the node's log. */
  readonly lastIndex: number;
  /** Null while this node has applied everything that was committed a second ago. */
  readonly lag?: Lag | null;
  /** Describes the progress of the snapshot that this node is receiving, or is null. */
  readonly receiving?: string | null;
  /** The members that a setting of this node keeps from catching up. */
  readonly holdsBack?: readonly {
    readonly name: string;
    readonly setting: "snapshot-bytes-per-second" | "log-keep-snapshot-bytes";
  }[];
  // Upholds C29.
  /** Names the background work that cannot keep up with the writes. */
  readonly overdue?: readonly string[];
  /** The latest revision in the node's store. */
  readonly revision: number;
  /** The number of keys at the latest revision. */
  readonly keys: number;
  /** The hash of the keys and values at `hashRevision`, or null if it was not requested. */
  readonly hash: string | null;
  /** The revision that `hash` describes, or null. */
  readonly hashRevision: number | null;
  /**
   * The hash of the keys, values and metadata (sessions, leases, settings, catalog, clock, compaction floor) at the
   * applied index `stateHashIndex`, or null if it was not requested.
   */
  readonly stateHash: string | null;
  /** The log index that `stateHash` describes, or null. */
  readonly stateHashIndex: number | null;
  /** The last log index at which this replica's hash matched the hashes of a majority, or 0. */
  readonly hashComparedIndex: number;
  /** Describes a known mismatch between replicas, or null if there is none. */
  readonly hashAlarm: string | null;
  // Upholds F11.
  /** Names the members whose wall clocks are wrong, or null. Only the leader reports this. */
  readonly clockAlarm?: string | null;
  /** True after a restore, while expiry and trimming are suspended until the operator resumes them. */
  readonly expiryHeld?: boolean;
  /** Null on a witness and before the cluster has formed. */
  readonly history?: HistoryStatus | null;
  /** Null without `--backup-to`, on a witness, and before the cluster has formed. */
  readonly backup?: BackupStatus | null;
  /** Null on a witness, and if the cluster remembers no backup. */
  readonly backupPromise?: BackupPromise | null;
  /** The log format in effect at the applied index. Null on a witness and before the cluster has formed. */
  readonly logFormat: number | null;
  // Upholds R19.
  /** The leader lease settings in this node's log, or null if leader leases are off. */
  readonly leaderLeases: LeaderLeaseSettings | null;
  /** The time left on the leader lease, or 0 if this node holds none. */
  readonly leaseRemainingMs: number;
  /** Why the node has permanently stopped serving, for example `REPLICA_DIFFERS`. Null if it has not. */
  readonly failure: { readonly code: string; readonly message: string } | null;
  // Upholds S12.
  /** Describes the damage while the node waits for a snapshot to replace its store, otherwise null. */
  readonly healing: string | null;
  // Upholds S22.
  /** True from the start of a copy of files until the node has verified it. */
  readonly unverified?: boolean;
  // Upholds R40.
  /** True while the node serves a failover drill in place of its own cluster. */
  readonly drill?: boolean;
  /** The node's `FSM_SYNC_MODE`. */
  readonly fsmSyncMode: "sync" | "nosync";
  /** How long the node's process has been running. */
  readonly uptimeSeconds: number;
  /** The free space for the data directory. */
  readonly diskFreeBytes: number;
  // Upholds W12.
  /** True while writes are refused because the disk is full. */
  readonly diskFull: boolean;
  /** Names the resource that the disk is running out of, or is null while it has space to spare. */
  readonly diskLow?: "bytes" | "inodes" | null;
  /** Names the folder, such as "wal", that is a disk of its own and has the least space. */
  readonly diskFolder?: { readonly name: string; readonly freeBytes: number } | null;
  /** The folders whose disks have completed no write for seconds. The data directory itself is "". */
  readonly hungDisks?: readonly string[];
  /** Null while a snapshot would fit next to the store. */
  readonly snapshotShortage?: SnapshotShortage | null;
  /** The folders of old data in the data directory. They are listed only while space is short. */
  readonly setAside?: readonly string[];
  /** The earliest expiry among the certificates of both addresses and their CAs, or null without TLS. */
  readonly certificateEnd?: CertificateEnd | null;
  /** Whether clients need a certificate while authentication is off, so that each may do everything. */
  readonly certificatesAllowAll?: boolean;
  /** Why the node continues with an old certificate, or null. */
  readonly certificateKept?: string | null;
  /** Why the peer certificate that the node has taken fails a handshake, or null. */
  readonly certificateFailing?: string | null;
  /** The shared limits of which clients use 80% or more. */
  readonly nearLimits?: readonly NearLimit[];
  /** The members whose host names this node cannot look up, or only slowly. */
  readonly lookupTroubles?: readonly LookupTrouble[];
  /** The members that this node knows. */
  readonly members: readonly StatusMember[];
  /** The nodes of other clusters that this node lists as members, or that list this node. */
  readonly foreignMembers?: readonly {
    readonly name: string;
    readonly peer: string;
    readonly clusterId: string;
  }[];
}

/** A member as a node has recorded it. */
export interface StatusMember {
  /** The member's name. */
  readonly name: string;
  /** The server id, or null until the member has connected for the first time. */
  readonly serverId: string | null;
  /** The address at which the other members reach it. */
  readonly peer: string;
  /** The client address that it last advertised, or null. */
  readonly client: string | null;
  /** Whether it votes and stores the log, but has no data. */
  readonly witness: boolean;
}

export interface StatusSource {
  readonly options: NodeOptions;
  readonly formation: Formation;
  readonly runId?: string;
  readonly space: () => Pick<DiskSpace, "admits" | "freeBytes" | "low" | "tightestFolder">;
  readonly hungDisks?: () => readonly string[];
  readonly snapshotShortage?: () => SnapshotShortage | null;
  readonly certificateEnd: () => CertificateEnd | null;
  readonly certificateKept: () => string | null;
  readonly certificateFailing?: () => string | null;
  readonly serving: () => {
    readonly group: Group;
    readonly store: Store | null;
    readonly data: { readonly hashChecks: HashChecks; readonly logFormat: number } | null;
  } | null;
  readonly nearLimits?: () => readonly NearLimit[];
  readonly majorityTripMs?: () => number | null;
  readonly lookupTroubles?: () => readonly LookupTrouble[];
  readonly failure: () => Error | null;
  readonly backup: Pick<NodeBackup, "member" | "promise" | "accept">;
}

/** @param hash true to compute both hashes, or a revision to compute only `hash` at that revision. */
export async function nodeStatus(source: StatusSource, hash: boolean | number): Promise<NodeStatus> {
  // Hashing comes first, because it is slow and may detect damage that the other fields must report.
  const hashRevision = typeof hash === "number" ? hash : null;
  const hashes = hash === false ? null : await hashOf(source.serving()?.store ?? null, hashRevision);
  const { options, formation } = source;
  const { record } = formation;
  const serving = source.serving();
  const raft = serving?.group.status ?? null;
  const failure = source.failure();
  const leader = failure === null ? (serving?.group.leader ?? null) : null;
  const healing = failure === null ? (serving?.group.healing?.reason ?? null) : null;
  const leases = serving?.group.leaderLeases ?? null;
  const checks = serving?.data?.hashChecks.state ?? null;
  const snapshotShortage = source.snapshotShortage?.() ?? null;
  // A follower may have applied too little to know, as a new member has.
  const isOpen =
    serving?.group.isCaughtUpLeader === true &&
    !serving.group.isOpening &&
    serving.group.data?.replica.users?.enabled === false;
  const roleWithoutRaft = formation.isJoining ? "joining" : "forming";
  return {
    name: record.name,
    serverId: record.serverId,
    clusterId: record.clusterId,
    pid: process.pid,
    runId: source.runId,
    version: VERSION,
    witness: isWitness(record),
    role: failure === null ? (raft?.role ?? roleWithoutRaft) : "failed",
    voting: failure === null && formation.isVoter,
    awaitedVoters: awaitedVotersOf(serving?.group, formation),
    leaderPriority: options.leaderPriority,
    majorityTripMs: source.majorityTripMs?.() ?? null,
    term: raft?.currentTerm ?? 0,
    leader: leader?.name ?? null,
    leaderClient: leader?.address ?? null,
    commitIndex: raft?.commitIndex ?? 0,
    appliedIndex: serving?.group.appliedIndex ?? 0,
    lastIndex: raft?.lastIndex ?? 0,
    ...catchingUpOf(failure === null ? serving?.group : undefined, formation),
    revision: serving?.store?.revision ?? 0,
    keys: serving?.store?.keys ?? 0,
    hash: hashes?.contents ?? null,
    hashRevision: hashes?.revision ?? null,
    stateHash: hashes?.hash ?? null,
    stateHashIndex: hashes?.appliedIndex ?? null,
    hashComparedIndex: checks?.comparedIndex ?? 0,
    hashAlarm: checks?.alarm ?? null,
    clockAlarm: serving?.group.time.alarm ?? null,
    expiryHeld: serving?.group.time.isHeld ?? false,
    history: serving?.group.history.status ?? null,
    backup: source.backup.member?.status ?? null,
    backupPromise: source.backup.promise,
    logFormat: healing === null ? (serving?.data?.logFormat ?? null) : null,
    leaderLeases: leases?.settings ?? null,
    leaseRemainingMs: failure === null ? (leases?.remainingMs ?? 0) : 0,
    failure: failure === null ? null : { code: codeOf(failure), message: failure.message },
    healing,
    unverified: serving?.group.data?.snapshots.isTakingFiles === true,
    drill: record.isDrill === true,
    fsmSyncMode: options.fsmSyncMode,
    uptimeSeconds: Math.floor(process.uptime()),
    diskFreeBytes: source.space().freeBytes,
    diskFull: !source.space().admits,
    diskLow: source.space().low,
    diskFolder: source.space().tightestFolder,
    hungDisks: source.hungDisks?.() ?? [],
    snapshotShortage,
    setAside: (snapshotShortage ?? source.space().low) === null ? [] : setAsideFolders(options.dataDir),
    certificatesAllowAll: Boolean(options.clientCertificates?.ca) && isOpen,
    certificateEnd: source.certificateEnd(),
    certificateKept: source.certificateKept(),
    certificateFailing: source.certificateFailing?.() ?? null,
    nearLimits: source.nearLimits?.() ?? [],
    lookupTroubles: source.lookupTroubles?.() ?? [],
    members: formation.members,
    foreignMembers: formation.foreign.all,
  };
}

/** A recovered survivor awaits nobody until its members change, because it is meant to serve alone (R37). */
function awaitedVotersOf(group: Group | undefined, { record }: Formation): string[] {
  if (record.restored?.recovers !== undefined && record.membersIndex === record.restored.index) return [];
  return group?.members.list().flatMap(({ name, willVote }) => (willVote ? name : [])) ?? [];
}

function catchingUpOf(
  group: Group | undefined,
  formation: Formation,
): Pick<NodeStatus, "lag" | "receiving" | "holdsBack" | "overdue"> {
  const held = <Setting extends string>(setting: Setting, members: readonly string[] = []) =>
    members.map((id) => ({ name: formation.member(id)?.name ?? id, setting }));
  return {
    // Without a leader, the lag is not this member's fault.
    lag: group?.leader ? group.lag : null,
    receiving: group?.data?.snapshots.progress ?? null,
    overdue: [...(group?.overdue.names ?? [])],
    holdsBack: [
      ...held("snapshot-bytes-per-second", group?.data?.snapshots.heldBack),
      ...held("log-keep-snapshot-bytes", group?.outrunMembers),
    ],
  };
}

/** Returns whether the status has one of the reports that may name a key. */
export function reportsDamage({ failure, serving }: StatusSource): boolean {
  const servingGroup = serving();
  const report =
    failure() ?? servingGroup?.group.healing?.reason ?? servingGroup?.data?.hashChecks.state.alarm ?? null;
  return report !== null;
}

export function codeOf(failure: Error): string {
  const { code } = failure as { readonly code?: unknown };
  return typeof code === "string" ? code : "INTERNAL";
}

type StoreHashes = Partial<StateHash> & { readonly contents: string; readonly revision: number };

/** Returns null if the store is missing, damaged or replaced by a snapshot, or if the revision is not readable. */
async function hashOf(store: Store | null, revision: number | null): Promise<StoreHashes | null> {
  try {
    if (store === null) return null;
    if (revision === null) return await store.hashState();
    return { contents: (await store.hash(revision)).hash, revision };
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    if (error instanceof StoreCorruptError) return null;
    if (error instanceof StoreClosedError || code === "COMPACTED" || code === "FUTURE_REVISION") return null;
    throw error;
  }
}

/** Removes stored keys and the names of holders from the status, so that any client may see it (A3, A10). */
export function forAnybody(
  status: NodeStatus,
  authority: Pick<Authority, "forAnybody" | "users">,
): NodeStatus {
  const { backup = null, failure, hashAlarm, healing } = status;
  return {
    ...status,
    ...(status.nearLimits?.length && authority.users()?.enabled !== false
      ? { nearLimits: status.nearLimits.map((near) => ({ ...near, holder: null })) }
      : {}),
    backup: backup && { ...backup, failure: backupFailureForAnybody(backup, authority) },
    failure: failure && { code: failure.code, message: authority.forAnybody(failure.message) },
    hashAlarm: hashAlarm && authority.forAnybody(hashAlarm),
    healing: healing && authority.forAnybody(healing),
  };
}

/** A snapshot that meets a damaged record fails with a message that names its key. */
function backupFailureForAnybody(
  { failure }: BackupStatus,
  authority: Pick<Authority, "forAnybody" | "users">,
): BackupStatus["failure"] {
  if (failure?.code !== "STORE_CORRUPT") return failure ?? null;
  return { ...failure, message: authority.forAnybody(failure.message) };
}
