// Draws everything about a run that is fixed before it starts. Each seed leaves out many workloads and faults, so that
// the remaining ones meet each other often (swarm testing).
import type { Random } from "@raftkv/kit";
import { BACKUP, CLUSTER_FILE } from "@raftkv/kit/sim";
import type { Machine, SimulatedClusterOptions, World } from "@raftkv/kit/sim";
import type { Overrides } from "../outcome.js";
import { FAULTS } from "./faults/all.js";
import { ambush } from "./faults/ambush.js";
import type { Fault } from "./faults/fault.js";
import { location } from "./faults/location.js";
import { lookup } from "./faults/lookups.js";
import { logDamage, wipe } from "./faults/losses.js";
import { WORKLOADS, compatible } from "./workloads/all.js";
import type { Workload } from "./workloads/workload.js";

const KIB = 1024;
/** No run writes as much as this value of --log-keep-snapshot-bytes. */
export const AMPLE_LOG = "8GiB";
const AUTO_SHARE = 0.3;
const BACKUP_SHARE = 0.4;
const GROWN_SHARE = 0.25;
const NAMES_SHARE = 0.25;
const PRIORITIES_SHARE = 0.25;
/** The checkers of leases and of ages allow for a drift of one percent. */
const DRIFT_MAX = 0.004;
/** These workloads do not depend on old revisions, so the leader may compact the history under them. */
const WITHOUT_HISTORY = [
  "register",
  "append",
  "bank",
  "set",
  "counter",
  "increment",
  "appender",
  "stream",
  "calendar",
  "consumer",
  "history",
  "retention",
  "past",
  "past-jobs",
  "past-users",
  "queue",
];
/** With these settings, a member needs a snapshot after almost every fault. */
const SHORT_LOG = {
  checkpointEntries: 20,
  logKeepEntries: 0,
  logKeepActiveBytes: 0,
  walSegmentBytes: 16 * KIB,
};
/** With these settings, a run spends its time on the clients' calls. */
const LITTLE_UPKEEP = {
  checkpointEntries: 100_000,
  checkpointIntervalMs: 60_000,
  hashCheckIntervalMs: 0,
  logKeepEntries: 100_000,
  maxInflightRequests: 1_024,
  storeCacheBytes: 256 * KIB,
  storeHeaderBytes: 1024 * KIB,
  walMemtableBytes: 1024 * KIB,
};

export interface Plan {
  readonly cluster: Required<Omit<SimulatedClusterOptions, "parts" | "partsOf">>;
  /** Whether the nodes run with --auto. */
  readonly isAuto: boolean;
  /** Whether the nodes run with --backup-to. */
  readonly hasBackup: boolean;
  /** Whether the first members have random values of --leader-priority. */
  readonly hasPriorities: boolean;
  /** See `Overrides.isBrief`. */
  readonly isBrief: boolean;
  readonly electionTimeoutMs: number;
  readonly workloads: readonly Workload[];
  /** The longest pause of a client between two operations. */
  readonly pauseMs: number;
  readonly faults: readonly Fault[];
  /** The number of faults that can be in effect at once. */
  readonly nemeses: number;
  readonly faultsMs: number;
}

export function drawPlan(random: Random, overrides: Overrides): Plan {
  const { isBrief = false } = overrides;
  const nodes = random.pick(isBrief ? [3] : [3, 3, 3, 3, 4, 5]);
  const tickMs = random.pick(isBrief ? [50] : [10, 25, 50]);
  const heartbeatMs = Math.max(tickMs, random.pick([50, 100, 150]));
  const electionTimeoutMs = heartbeatMs * random.pick([3, 5, 10]);
  const settings = { tickMs, heartbeatMs, electionTimeoutMs, ...drawSettings(random) };
  if (isBrief) Object.assign(settings, LITTLE_UPKEEP);
  // Only a leader whose pace nobody has set becomes quiet (R34).
  if (heartbeatMs === 50 && electionTimeoutMs === 500) Reflect.deleteProperty(settings, "heartbeatMs");
  const alone = WORKLOADS.find(({ ownShare }) => ownShare !== undefined && random.chance(ownShare));
  const quick = WORKLOADS.filter(({ faultsMs }) => faultsMs === undefined);
  const drawn = alone === undefined ? random.shuffled(quick).slice(0, random.between(1, 3)) : [alone];
  const workloads = compatible(named(WORKLOADS, overrides.workloads) ?? drawn);
  const historyKeepMs = random.pick([100, 1_000, 10_000]);
  if (workloads.every(({ name }) => WITHOUT_HISTORY.includes(name)))
    Object.assign(settings, { historyKeepMs });
  const faults = drawFaults(random, workloads);
  // Only etcd's API can send an answer that is too large for the state machine (E7).
  if (workloads.every(({ name }) => name.startsWith("etcd")) && random.chance(0.5))
    Object.assign(settings, { maxAnswerBytes: KIB });
  if (random.chance(0.3) && !faults.includes(ambush)) faults.push(ambush);
  const isAuto = !isBrief && random.chance(AUTO_SHARE);
  if (isAuto) Object.assign(settings, { auto: true, replaceAfterMs: random.pick([100, 1_000, 3_000]) });
  if (isAuto && random.chance(0.7)) faults.push(random.pick([wipe, wipe, logDamage]));
  const hasGrown = !isBrief && random.chance(GROWN_SHARE);
  // The first member lists only itself, so only this file keeps it from beginning anew while it is cut off (R33).
  if (hasGrown) Object.assign(settings, { clusterFile: CLUSTER_FILE });
  const hasBackup = overrides.faults.includes(location.name) || (!isBrief && random.chance(BACKUP_SHARE));
  if (hasBackup) Object.assign(settings, drawBackup(random, isAuto));
  // The backup's audit accepts a gap only if a limit is set. Here the small disks are that limit (B4).
  if (workloads.some(({ name }) => name === "space"))
    Object.assign(settings, { logKeepSnapshotBytes: AMPLE_LOG });
  // The queue's schedule writes even while the load rests, so behind a tiny limit a learner would seldom catch up.
  if (workloads.some(({ name }) => name === "queue" || name === "lasting"))
    Reflect.deleteProperty(settings, "logKeepSnapshotBytes");
  if (hasBackup && random.chance(0.85) && !faults.includes(location)) faults.push(location);
  const hasNames = overrides.faults.includes(lookup.name) || (!isBrief && random.chance(NAMES_SHARE));
  if (hasNames && !faults.includes(lookup)) faults.push(lookup);
  // Only the successor of a witness is added as one, and beside a witness no member with data is replaced in place.
  const witnessShare = isBrief ? Number(overrides.faults.includes("member")) : 0.2;
  return {
    isBrief,
    isAuto,
    hasBackup,
    hasPriorities: !isBrief && random.chance(PRIORITIES_SHARE),
    cluster: {
      nodes,
      witnesses: !hasGrown && random.chance(witnessShare) ? 1 : 0,
      hasGrown,
      hasNames,
      settings,
    },
    electionTimeoutMs,
    workloads,
    pauseMs: random.pick([100, 300, 1_000]),
    faults: named(FAULTS, overrides.faults) ?? faults,
    nemeses: random.between(1, 3),
    faultsMs: Math.max(
      random.pick([5_000, 10_000, 20_000]),
      ...workloads.map(({ faultsMs = 0 }) => faultsMs),
    ),
    ...(isBrief && { pauseMs: 100, nemeses: 3, faultsMs: 2_500 }),
  };
}

function drawFaults(random: Random, workloads: readonly Workload[]): Fault[] {
  const drawn = random.shuffled(FAULTS).slice(0, random.pick([1, 2, 3, 5, FAULTS.length]));
  const wanted = workloads
    .flatMap(({ faults = [] }) => faults)
    .flatMap((name) => named(FAULTS, [name]) ?? []);
  return wanted.length === 0 || random.chance(0.25) ? drawn : [...wanted, ...drawn.slice(0, 2)];
}

function named<T extends { readonly name: string }>(all: readonly T[], names: readonly string[]): T[] | null {
  const unknown = names.find((name) => name !== "none" && !all.some((one) => one.name === name));
  if (unknown !== undefined)
    throw new Error(`"${unknown}" is none of ${all.map(({ name }) => name).join(", ")}`);
  return names.length === 0 ? null : all.filter(({ name }) => names.includes(name));
}

/** The thresholds are tiny, so that a few hundred writes cause checkpoints, compaction, recycling and snapshots. */
function drawSettings(random: Random): Record<string, string | number> {
  return {
    fsmSyncMode: random.pick(["nosync", "nosync", "sync"]),
    walSegmentBytes: random.pick([16, 16, 64]) * KIB,
    walSpareSegments: random.pick([0, 2, 8]),
    walMemtableBytes: random.pick([0, 2, 1024]) * KIB,
    walSealAfterMs: random.pick([5, 100, 1_000]),
    spaceReserveBytes: 1024 * KIB,
    spaceCheckMs: 1_000,
    storeCacheBytes: random.pick([0, 4, 256]) * KIB,
    storeHeaderBytes: random.pick([0, 4, 1024]) * KIB,
    batchWaitMs: random.pick([0, 5, 50]),
    spareWaitMs: random.pick([0, 10, 100]),
    checkpointEntries: random.pick([20, 100, 100_000]),
    checkpointIntervalMs: random.pick([500, 3_000, 60_000]),
    logKeepEntries: random.pick([0, 10, 100, 100_000]),
    logKeepActiveBytes: random.pick([0, 16, 1024]) * KIB,
    hashCheckIntervalMs: random.pick([0, 2_000, 10_000]),
    snapshotBytesPerSecond: random.pick([64 * KIB, 64 * KIB, 4096 * KIB, "auto"]),
    snapshotIdleMs: random.pick([1_000, 10_000]),
    maxInflightRequests: random.pick([2, 1_024, 1_024]),
    ticketTtlMs: random.pick([2_000, 3_600_000]),
    maxLeaseExpiryKeys: random.pick([1, 4, 10_000]),
    watchProgressMs: random.pick([200, 30_000]),
    etcdProgressMs: random.pick([100, 500]),
    etcdRequestBytes: random.pick([1, 1024]) * KIB,
    requestTimeoutMs: random.pick([1_000, 5_000]),
    clientSilenceMs: random.pick([3_000, 30_000]),
    ...(random.chance(0.15) ? SHORT_LOG : {}),
  };
}

function drawBackup(random: Random, isAuto: boolean): Record<string, string | number | boolean> {
  return {
    ...BACKUP,
    backupEveryMs: random.pick([50, 100, 300]),
    backupKeepMs: random.pick([1_000, 4_000, 3_600_000, 3_600_000]),
    // No seed loses a majority, so no node may ever restore (B11).
    ...(isAuto && { autoRestore: random.chance(0.5) }),
    ...(random.chance(0.15) && { logKeepSnapshotBytes: random.pick([0, 16]) * KIB }),
  };
}

export function drawNetwork({ bucket, network }: World, random: Random): void {
  bucket.latencyMs = random.magnitude(0.5, 30);
  network.latencyMs = random.magnitude(0.05, 10);
  network.slowPacketChance = random.pick([0, 0.001, 0.02]);
  network.bytesPerMs = random.pick([1_000, 100_000]);
  network.windowBytes = random.pick([4, 64, 4096]) * KIB;
}

export function drawMachine(machine: Machine, random: Random, { electionTimeoutMs }: Plan): void {
  machine.clockRate = 1 + DRIFT_MAX * (2 * random.fraction() - 1);
  machine.longCallbackChance = random.pick([0, 0.0005, 0.003]);
  machine.longCallbackMs = random.pick([10, electionTimeoutMs]);
  machine.preemptionChance = random.pick([0, 0.001, 0.01]);
  machine.disk.syncMs = random.magnitude(0.1, 10);
  machine.disk.slowSyncChance = random.pick([0, 0.002, 0.02]);
}

/** Ends the faults that are part of the machine, so that the cluster has no excuse for not serving. */
export function calmMachine(machine: Machine): void {
  machine.longCallbackChance = 0;
  machine.disk.slowSyncChance = 0;
}
