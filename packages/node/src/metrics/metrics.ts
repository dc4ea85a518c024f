import type { StateMachine } from "@raftkv/fsm";
import type { Store } from "@raftkv/store";
import { Gauge, Registry, collectDefaultMetrics } from "prom-client";
import type { Counter } from "prom-client";
import { ReplicaDiffersError } from "../base/errors.js";
import { registerFamily } from "../base/metric-family.js";
import type { DiskSpace } from "../data-dir/disks/disk-space.js";
import type { Group } from "../group/group.js";
import type { HashChecksState } from "../group/replica/hash-checks.js";
import { droppedLines } from "../log-lines/standard-streams.js";
import type { ClientAddress } from "../net/client-address.js";
import type { ClientTraffic } from "./client-traffic.js";
import { sampleEventLoopDelay } from "./event-loop-delay.js";
import { registerCertificateMetric, registerPeerMetrics, registerProtocolCalls } from "./address-metrics.js";
import { registerLeaseMetrics, registerStreamMetrics, registerTimeMetrics } from "./group-metrics.js";
import { registerFollowerMetrics } from "./follower-metrics.js";
import type { AcceptedPeers } from "../peer/transport.js";
import { registerOverdueMetric } from "./overdue-metric.js";
import { counter, gauge } from "./read-metric.js";
import { registerBackupMetrics } from "./backup-metrics.js";
import { registerHistoryMetrics, registerStoreMetrics } from "./store-metrics.js";
import type { Timings } from "../base/timings.js";
import { VERSION } from "../base/version.js";
import type { LogWriter } from "raft-ts";
import type { SnapshotCounts } from "../group/snapshot/group-snapshots.js";
import { registerHolderMetrics } from "./holder-metrics.js";
import type { HolderFigures } from "./holder-metrics.js";

export interface MetricsSource {
  readonly node: string;
  readonly fsmSyncMode: "sync" | "nosync";
  readonly serving: () => {
    readonly group: Group;
    readonly log: LogWriter;
    readonly store: Store | null;
    readonly data: {
      readonly replica: { readonly machine: StateMachine };
      readonly snapshots: { readonly counts: SnapshotCounts };
      readonly hashChecks: { readonly state: HashChecksState };
    } | null;
  } | null;
  readonly clients: () => ClientAddress;
  readonly holders: HolderFigures;
  readonly peers: () => AcceptedPeers;
  readonly traffic: ClientTraffic;
  readonly timings: Timings;
  readonly proposed: () => number;
  readonly rangesWaiting: () => number;
  readonly tickMs: number;
  readonly backup: Parameters<typeof registerBackupMetrics>[1];
  readonly historyKeepMs: number;
  readonly nameOf: (serverId: string) => string;
  readonly budget: () => {
    readonly inflightBytes: number;
    readonly limitBytes: number;
    readonly waiting: number;
  };
  readonly watches: () => { readonly size: number; readonly behind: number; readonly eventsSent: number };
  readonly space: () => Pick<DiskSpace, "admits" | "disks">;
  readonly failure: () => Error | null;
}

export interface NodeMetrics {
  /** Built on first use, because a node that nobody monitors need not sample its event loop. */
  readonly registry: Registry;
  readonly leaderSeen: (name: string | null) => void;
}

/** prom-client's own sampling of the event loop cannot be turned off, so it gets an interval of a day. */
const NEVER_MS = 86_400_000;

let processRegistry: Registry | null = null;

/** Returns the metrics of the process (memory, CPU, event loop), which all nodes in the process share. */
function processMetrics(): Registry {
  if (processRegistry === null) {
    processRegistry = new Registry();
    collectDefaultMetrics({ register: processRegistry, eventLoopMonitoringPrecision: NEVER_MS });
    sampleEventLoopDelay(processRegistry);
    const { system, user } = process.cpuUsage();
    // prom-client counts CPU time only from this moment on, so the time used earlier is added to its counters.
    const earlierMicros = { cpu: system + user, cpu_system: system, cpu_user: user };
    for (const [name, micros] of Object.entries(earlierMicros))
      (processRegistry.getSingleMetric(`process_${name}_seconds_total`) as Counter).inc(micros / 1e6);
  }
  return processRegistry;
}

/**
 * Creates the Prometheus metrics of one node. Most values are read from the components at scrape time, so they add no
 * cost to the write path. docs/reference/metrics.md describes each metric.
 */
export function createMetrics(source: MetricsSource): NodeMetrics {
  let registry: Registry | null = null;
  let leaderChanges = 0;
  let lastLeader: string | null = null;
  const leaderSeen = (name: string | null): void => {
    // A failed election, or one that the previous leader wins, does not count as a change of leader.
    if (name === null || name === lastLeader) return;
    if (lastLeader !== null) leaderChanges += 1;
    lastLeader = name;
  };
  return {
    get registry() {
      return (registry ??= createRegistry(source, () => leaderChanges));
    },
    leaderSeen,
  };
}

function createRegistry(source: MetricsSource, leaderChanges: () => number): Registry {
  const registry = new Registry();
  for (const metric of processMetrics().getMetricsAsArray()) {
    registry.registerMetric(metric as unknown as Parameters<Registry["registerMetric"]>[0]);
  }
  const { rangesWaiting, serving, timings, traffic } = source;
  registerRaft(registry, source);
  gauge(registry, "raftkv_ranges_waiting", "Range reads and large reads that are queued", rangesWaiting);
  timings.register(registry);
  traffic.register(registry);
  registerHolderMetrics(registry, source.holders);
  registerProtocolCalls(registry, () => source.clients().handler);
  registerFollowerMetrics(registry, {
    tickMs: source.tickMs,
    raft: () => {
      const group = serving()?.group;
      return group?.leads === true ? group.status : null;
    },
    nameOf: source.nameOf,
  });
  registerLeaseMetrics(registry, () => serving()?.group ?? null);
  registerStoreMetrics(registry, () => serving()?.store ?? null);
  counter(
    registry,
    "raftkv_log_lines_dropped_total",
    "Log lines that were dropped because nobody read them",
    droppedLines,
  );
  registerElectionsAndProposals(registry, source);
  registerLog(registry, source);
  registerSnapshots(registry, source);
  registerStateMachine(registry, source);
  registerTimeMetrics(registry, () => serving()?.group.time ?? null);
  registerOverdueMetric(
    registry,
    () => serving()?.group,
    () => source.backup.member?.status.lagMs ?? 0,
  );
  registerBackupMetrics(registry, source.backup);
  registerHistoryMetrics(registry, () => serving()?.group.history ?? null, source.historyKeepMs);
  registerHashChecks(registry, source);
  registerFailures(registry, source);
  registerWatches(registry, source);
  registerWriteAdmission(registry, source);
  registerConnections(registry, source);
  registerPeerMetrics(registry, source.peers);
  registerCertificateMetric(registry, { client: source.clients, peer: source.peers });
  registerBuildAndMode(registry, source);
  counter(
    registry,
    "raftkv_raft_leader_changes_total",
    "Changes to another leader that this node saw",
    leaderChanges,
  );
  return registry;
}

function registerRaft(registry: Registry, source: MetricsSource): void {
  const { serving } = source;
  const raftGauge = (name: string, help: string, read: (group: Group) => number): void => {
    gauge(registry, name, help, () => {
      const servingGroup = serving();
      return servingGroup === null ? 0 : read(servingGroup.group);
    });
  };
  raftGauge("raftkv_raft_term", "Current term", (group) => group.status.currentTerm);
  raftGauge("raftkv_raft_is_leader", "1 while this node leads", (group) => (group.leads ? 1 : 0));
  raftGauge("raftkv_raft_has_leader", "1 while this node knows of a leader", (group) =>
    // If a leader halts because its replica has diverged, `group.leader` still names that node. Report 0 in that case.
    group.leader === null || (group.leader.name === source.node && !group.leads) ? 0 : 1,
  );
  raftGauge("raftkv_raft_commit_index", "Last committed index", (group) => group.status.commitIndex);
  raftGauge("raftkv_raft_applied_index", "Last applied index", (group) => group.appliedIndex);
  raftGauge("raftkv_raft_first_index", "First index in the log", (group) => group.status.firstIndex);
  raftGauge("raftkv_raft_last_index", "Last index in the log", (group) => group.status.lastIndex);
  raftGauge(
    "raftkv_pending_writes",
    "Writes in the log that are not answered yet",
    (group) => group.pendingWrites,
  );
  raftGauge("raftkv_pending_reads", "Linearizable reads that are waiting", (group) => group.pendingReads);
  raftGauge(
    "raftkv_checkpoint_index",
    "Index of the last checkpoint since the start, 0 before the first",
    (group) => group.checkpointIndex ?? 0,
  );
}

function registerElectionsAndProposals(registry: Registry, source: MetricsSource): void {
  const { serving } = source;
  counter(registry, "raftkv_elections_stood_total", "Terms in which this node stood for election", () => {
    return serving()?.group.elections.stood ?? 0;
  });
  counter(registry, "raftkv_elections_won_total", "Elections that this node won", () => {
    return serving()?.group.elections.won ?? 0;
  });
  counter(registry, "raftkv_proposals_total", "Client writes proposed to Raft", source.proposed);
  counter(
    registry,
    "raftkv_proposals_committed_total",
    "Client commands that were committed and applied",
    () => {
      return serving()?.group.commandsCommitted ?? 0;
    },
  );
}

function registerLog(registry: Registry, { serving }: MetricsSource): void {
  const stats = (): ReturnType<LogWriter["stats"]> | undefined => serving()?.log.stats();
  counter(registry, "raftkv_wal_fsyncs_total", "Synced writes of the log", () => stats()?.fsyncs ?? 0);
  counter(registry, "raftkv_wal_batches_total", "Batches written to the log", () => stats()?.batches ?? 0);
  gauge(registry, "raftkv_wal_bytes", "Bytes in use in the log's segments", () => stats()?.bytes ?? 0);
  gauge(registry, "raftkv_wal_segments", "Segments of the log", () => stats()?.segments ?? 0);
  gauge(
    registry,
    "raftkv_wal_queued_appends",
    "Appends to the log that are not durable yet",
    () => stats()?.queuedAppends ?? 0,
  );
  gauge(
    registry,
    "raftkv_wal_queued_bytes",
    "Bytes of appends to the log that are not durable yet",
    () => stats()?.queuedBytes ?? 0,
  );
}

function registerSnapshots(registry: Registry, { serving }: MetricsSource): void {
  const snapshotCounter = (name: string, help: string, read: (counts: SnapshotCounts) => number): void => {
    counter(registry, name, help, () => {
      const data = serving()?.data ?? null;
      return data === null ? 0 : read(data.snapshots.counts);
    });
  };
  snapshotCounter(
    "raftkv_snapshots_sent_total",
    "Snapshots that followers have installed",
    (counts) => counts.sent,
  );
  snapshotCounter("raftkv_snapshots_received_total", "Snapshots installed", (counts) => counts.received);
  snapshotCounter(
    "raftkv_snapshot_sent_bytes_total",
    "Bytes of snapshots sent to followers",
    (counts) => counts.sentBytes,
  );
  snapshotCounter(
    "raftkv_snapshot_received_bytes_total",
    "Bytes of snapshots received",
    (counts) => counts.receivedBytes,
  );
}

function registerStateMachine(registry: Registry, { serving }: MetricsSource): void {
  const machine = (): StateMachine | null => {
    const { data = null, store = null } = serving() ?? {};
    return data === null || store === null ? null : data.replica.machine;
  };
  gauge(registry, "raftkv_sessions", "Open client sessions", () => machine()?.sessionsCount ?? 0);
  gauge(registry, "raftkv_leases", "Active leases", () => machine()?.leasesCount ?? 0);
  registerStreamMetrics(registry, machine);
}

function registerHashChecks(registry: Registry, source: MetricsSource): void {
  const { serving } = source;
  const hashChecksState = (): HashChecksState | null => serving()?.data?.hashChecks.state ?? null;
  counter(
    registry,
    "raftkv_hash_checks_total",
    "Hash checks in which this replica matched a majority",
    () => hashChecksState()?.compared ?? 0,
  );
  gauge(
    registry,
    "raftkv_hash_compared_index",
    "Index of the last hash check that matched a majority",
    () => hashChecksState()?.comparedIndex ?? 0,
  );
  gauge(registry, "raftkv_hash_differs", "1 while any replica is known to have diverged", () => {
    const hasAlarm = (hashChecksState()?.alarm ?? null) !== null;
    return hasAlarm || source.failure() instanceof ReplicaDiffersError ? 1 : 0;
  });
}

function registerFailures(registry: Registry, source: MetricsSource): void {
  const { serving } = source;
  gauge(registry, "raftkv_failed", "1 after this node has failed and stopped serving", () => {
    return source.failure() === null ? 0 : 1;
  });
  gauge(registry, "raftkv_store_healing", "1 while the store is damaged and waits for a snapshot", () =>
    serving()?.group.healing?.isUnderWay === true ? 1 : 0,
  );
  const healed = (): number => serving()?.group.healing?.healed ?? 0;
  counter(registry, "raftkv_store_healed_total", "Damaged stores that a snapshot has replaced", healed);
}

function registerWatches(registry: Registry, { watches }: MetricsSource): void {
  gauge(registry, "raftkv_watches", "Watches that are open", () => watches().size);
  gauge(
    registry,
    "raftkv_watches_behind",
    "Watches that are replaying history or whose client is not reading",
    () => watches().behind,
  );
  counter(registry, "raftkv_watch_events_total", "Events sent to watches", () => watches().eventsSent);
}

function registerWriteAdmission(registry: Registry, source: MetricsSource): void {
  const { budget } = source;
  gauge(
    registry,
    "raftkv_append_inflight_bytes",
    "Bytes of writes that were admitted and are not answered yet",
    () => budget().inflightBytes,
  );
  gauge(
    registry,
    "raftkv_append_inflight_bytes_limit",
    "Limit on write bytes in flight: --append-inflight-bytes, or the largest write if greater",
    () => budget().limitBytes,
  );
  gauge(
    registry,
    "raftkv_append_waiting",
    "Writes that are queued for the in-flight limit",
    () => budget().waiting,
  );
  const free = { name: "raftkv_disk_free_bytes", help: "Bytes that are free under the data directory" };
  // The directory's own disk has no label, as in every release.
  registerFamily(registry, { ...free, type: "gauge", labelNames: ["folder"] }, () =>
    source
      .space()
      .disks.map(({ folder, freeBytes }) => ({ labels: folder ? { folder } : {}, value: freeBytes })),
  );
  gauge(registry, "raftkv_disk_full", "1 while writes are refused because the disk is full", () => {
    return source.space().admits ? 0 : 1;
  });
}

function registerConnections(registry: Registry, { clients }: MetricsSource): void {
  gauge(
    registry,
    "raftkv_kept_bytes",
    "Memory held by watches and waiting requests",
    () => clients().kept.bytes,
  );
  gauge(
    registry,
    "raftkv_client_connections",
    "Open client connections",
    () => clients().connections - clients().guests.size,
  );
  gauge(
    registry,
    "raftkv_connections_waiting",
    "Connections that have not finished their handshake, and idle HTTP connections",
    () => clients().gate.waiting + clients().guests.size,
  );
  counter(
    registry,
    "raftkv_connections_cut_total",
    "Client connections closed for violating the protocol or a limit",
    () => clients().cutCount,
  );
  counter(
    registry,
    "raftkv_connections_refused_total",
    "Rejected connections and HTTP requests",
    () => clients().refused,
  );
}

function registerBuildAndMode(registry: Registry, source: MetricsSource): void {
  const build = new Gauge({
    name: "raftkv_build_info",
    help: "1, with the version",
    labelNames: ["version"],
    registers: [registry],
  });
  build.set({ version: VERSION }, 1);
  const mode = new Gauge({
    name: "raftkv_fsm_sync_mode",
    help: "1 for the mode that FSM_SYNC_MODE set",
    labelNames: ["mode"],
    registers: [registry],
  });
  for (const name of ["sync", "nosync"]) mode.set({ mode: name }, name === source.fsmSyncMode ? 1 : 0);
}
