import { LOG_FORMAT } from "@raftkv/fsm";
import type { LogWriter } from "raft-ts";
import { Authority } from "./auth/authority.js";
import { NodeBackup } from "./backup/node-backup.js";
import type { Timings } from "./base/timings.js";
import { DiskSpace } from "./data-dir/disks/disk-space.js";
import { fileSystemsOf } from "./data-dir/disks/file-systems.js";
import { HungDisks } from "./data-dir/disks/hung-disks.js";
import { openRecord } from "./data-dir/identity.js";
import { missingFile } from "./data-dir/missing-file.js";
import { Frontend } from "./frontend.js";
import { Fitness } from "./group/leadership/fitness.js";
import { FIRST_GROUP } from "./group/open-group.js";
import { PreferredLeader } from "./group/leadership/preferred-leader.js";
import type { Serving } from "./group/serving.js";
import { SnapshotSpace } from "./group/snapshot/snapshot-space.js";
import { SpaceRecovery } from "./group/space-recovery.js";
import { httpRoutes } from "./http/http-routes.js";
import type { Logger } from "./log-lines/logger.js";
import { ClientTraffic } from "./metrics/client-traffic.js";
import { createMetrics } from "./metrics/metrics.js";
import { idleSpaceCheckMs } from "./settings/quiet.js";
import type { Ticker } from "./scheduling/ticker.js";
import { Formation } from "./peer/formation/formation.js";
import { PeerTransport } from "./peer/transport.js";
import type { NodeParts } from "./running-node.js";
import { writeAsMember } from "./service/forward/member-write.js";
import { NodeCondition } from "./service/node-condition.js";
import { forAnybody, nodeStatus } from "./service/status.js";
import { ClusterSpace } from "./service/writes/cluster-space.js";
import { earlier } from "./settings/tls/certificate-end.js";
import type { CertificateEnd } from "./settings/tls/certificate-end.js";
import { parseHostPort } from "./settings/host-port.js";
import { segmentBytes } from "./settings/limits/limits.js";
import type { HolderFigures } from "./metrics/holder-metrics.js";
import type { NearLimit } from "./service/holders/limit-findings.js";
import {
  fullestQuotas,
  holdersReport,
  largestHolders,
  nearLimits,
  sharedLimits,
} from "./service/holders/report.js";
import type { NodeOptions } from "./settings/node-options.js";

/** The calls through which the assembled parts read the node's state and report events to it. */
interface NodeCallbacks {
  /** Returns the open Raft group with its log and store, or null before it is open. */
  readonly serving: () => Serving | null;
  readonly ticker: () => Ticker | null;
  readonly failure: () => Error | null;
  readonly isStopping: () => boolean;
  readonly onFormed: () => void;
  readonly onMembers: () => void;
  readonly onRemoved: () => void;
  readonly onFailed: (error: unknown) => void;
}

export type Assembly = ReturnType<typeof assemble>;

/**
 * Creates and connects the parts that a node has before its Raft group opens. The parts depend on each other in cycles,
 * so many are passed as functions that refer to a part created further down.
 * - `formation` knows the members, and founds or joins the cluster.
 * - `space` watches this node's disk, `clusterSpace` the disks of a majority, and `recovery` frees a full disk.
 * - `authority` authenticates the clients, and `frontend` serves them.
 * @param parts the caller's additions and replacements, such as protocols or a simulated file system.
 */
export function assemble(
  options: NodeOptions,
  parts: NodeParts,
  { logger, log, timings }: { readonly logger: Logger; readonly log: LogWriter; readonly timings: Timings },
  callbacks: NodeCallbacks,
) {
  const { onFailed, onFormed, onMembers, onRemoved, serving, ticker } = callbacks;
  const recovered = log.recovered(FIRST_GROUP);
  const formation: Formation = new Formation(options, openRecord(options, log.groups().length > 0), {
    logFormat: parts.logFormat ?? LOG_FORMAT,
    onFormed,
    onMembers,
    onIdentity: () => transport.greetAgain(),
    whyNotReplaced: (...asked) => serving()?.group.members.whyNotReplaced(...asked) ?? null,
    onRemoved,
    onFailed,
  });
  const backup: NodeBackup = new NodeBackup({
    options,
    logger,
    formation,
    onFailed,
    mayShipFrom: (index) => fitness.mayShipFrom(index, serving()?.group.status),
    propose: (command) => writeAsMember(frontend.forwarding.forwarder, command),
  });
  const transport: PeerTransport = new PeerTransport({
    options,
    formation,
    logger,
    forwarding: () => frontend.forwarding,
    onSocket: parts.onPeerSocket,
    onRelayed: (...upgrade) => frontend.native.relayed(...upgrade),
    onFrame: (frame) => {
      // The messages of a read restart no election timeout, so the reader need not wait for the ticks that are due.
      if (frame.messages.some(({ kind }) => kind !== "readIndexRequest" && kind !== "readIndexResponse"))
        ticker()?.heard();
      if (frame.group === FIRST_GROUP) serving()?.group.receive(frame);
    },
    onDataMessage: (peer, message) => {
      if ("poll" in message) frontend.vitals.received(peer, message);
      else if (message.group === FIRST_GROUP) serving()?.group.dataMessage(peer, message);
    },
    onConnectionLost: (peer) => {
      // An idle node ticks rarely. The lost peer may be the leader, so wake the ticker to start an election promptly.
      if (serving()?.group.leads === false) ticker()?.wake();
      serving()?.group.step({ kind: "connectionLost", peer });
    },
    onCloneChanged: () => (condition.calls === "elsewhere" ? frontend.address.disconnect() : undefined),
    onSpaceReport: () => clusterSpace.count(serving()?.group),
    onFitnessReport: (peer, fitness) => preferredLeader.heard(peer, fitness),
    onUnreachable: (peer) => serving()?.group.step({ kind: "unreachable", peer }),
    onRemoved,
    status: () => serving()?.group.status ?? null,
    recovered: { currentTerm: recovered?.hardState.currentTerm ?? 0, lastIndex: recovered?.lastIndex ?? 0 },
    onFailed,
  });
  const condition: NodeCondition = new NodeCondition({
    ...callbacks,
    options,
    formation,
    whyClone: () => transport.whyClone,
    missingFile: () => missingFile(options.dataDir, log),
    forAnybody: (report) => authority.forAnybody(report),
    linkTo: (name) => transport.linkTo(name),
    service: () => frontend.service,
  });
  /** Like `serving`, but also returns null while the node must not serve requests (W1, S12, R41). */
  const servingNow = (): Serving | null => {
    const { calls } = condition;
    return calls === "none" || calls === "elsewhere" ? null : serving();
  };
  /** The status and the metrics report a copy as a failure, which older commands and existing alerts understand. */
  const failure = (): Error | null => {
    if (condition.calls !== "elsewhere") return callbacks.failure();
    const { code, reason } = condition.now();
    return Object.assign(new Error(reason), { code });
  };
  const nameOf = (id: string): string => formation.member(id)?.name ?? id;
  const fileSystems = fileSystemsOf(options.dataDir, FIRST_GROUP);
  const hungDisks = new HungDisks(options.dataDir, fileSystems);
  const fitness: Fitness = new Fitness({
    priority: options.leaderPriority,
    peers: transport,
    nameOf,
    hasHungDisk: () => hungDisks.folders.length > 0,
    syncMs: () => timings.quickestSyncMs,
    backupEnd: () => backup.member?.endIndex ?? null,
  });
  const preferredLeader: PreferredLeader = new PreferredLeader({ fitness, logger, nameOf });
  const traffic = new ClientTraffic();
  const space: DiskSpace = new DiskSpace({
    directory: options.dataDir,
    fileSystems,
    segmentBytes: segmentBytes(options),
    reserveBytes: options.spaceReserveBytes,
    checkIntervalMs: options.spaceCheckMs,
    idleIntervalMs: idleSpaceCheckMs(options),
    inflightBytes: () => Math.max(frontend.admission.budget.inflightBytes, log.stats().queuedBytes),
    unappliedBytes: () => serving()?.group.unappliedBytes ?? 0,
    isHealing: () => serving()?.group.healing?.isUnderWay === true,
    hasNextSegment: () => log.lastSegment.hasNext,
    logger,
    onFull: () => frontend.admission.spaceLost(),
    statfs: parts.statfs,
  });
  const clusterSpace: ClusterSpace = new ClusterSpace({
    disk: space,
    peers: transport,
    inflightBytes: () => frontend.admission.budget.inflightBytes,
    nameOf,
    onLess: () => frontend.admission.spaceLost(),
  });
  const { spaceReports } = transport;
  const recovery = new SpaceRecovery(space, spaceReports, () => frontend.vitals.intactStores(), onFailed);
  const snapshotSpace = new SnapshotSpace(space, spaceReports, onFailed);
  const holderFigures: HolderFigures = {
    limits: () => sharedLimits(frontend.holders),
    largest: (count) => largestHolders(frontend.holders, count),
    fullest: (count) => fullestQuotas(frontend.holders, count),
  };
  const metrics = createMetrics({
    holders: holderFigures,
    node: options.name,
    fsmSyncMode: options.fsmSyncMode,
    historyKeepMs: options.historyKeepMs,
    serving,
    clients: () => frontend.address,
    peers: () => transport.accepted,
    budget: () => frontend.admission.budget,
    space: () => space,
    watches: () => frontend.watches,
    traffic,
    timings,
    proposed: () => frontend.admission.proposed,
    rangesWaiting: () => frontend.address.scheduler.reads.waiting,
    tickMs: options.tickMs,
    backup,
    nameOf,
    failure,
  });
  const certificateEnd = (): CertificateEnd | null =>
    earlier(frontend.certificates?.end ?? null, transport.certificates?.end ?? null);
  const source = {
    runId: transport.runId,
    certificateEnd,
    certificateFailing: () => transport.certificates?.whyFailing ?? null,
    certificateKept: () =>
      [transport, frontend]
        .map(({ certificates }) => certificates?.whyNotLoaded ?? certificates?.whyKept)
        .find(Boolean) ?? null,
    options,
    formation,
    space: () => space,
    hungDisks: () => hungDisks.folders,
    snapshotShortage: () => snapshotSpace.shortage,
    serving,
    failure,
    backup,
    majorityTripMs: () => transport.majorityTripMs(serving()?.group.status.configuration.voters ?? []),
    lookupTroubles: () => transport.names.troubles,
    nearLimits: (): NearLimit[] => nearLimits(frontend.holders),
  };
  const whyNot = (): string => condition.whyNot;
  const authority: Authority = new Authority({
    options,
    logger,
    clusterId: () => formation.record.clusterId ?? "",
    memberHosts: () =>
      parts.isEmbedded === true
        ? formation.members.flatMap(({ peer }) => parseHostPort(peer)?.host ?? [])
        : [],
    isOpening: () => condition.isOpening,
    users: () => (condition.isOpening ? null : (serving()?.data?.replica.users ?? null)),
    serving: servingNow,
    whyNot,
  });
  const frontend: Frontend = new Frontend({
    authority,
    options,
    formation,
    logger,
    traffic,
    timings,
    space,
    clusterSpace,
    group: () => serving()?.group ?? null,
    serving: servingNow,
    condition,
    whyNot,
    status: async (hash) => forAnybody(await nodeStatus(source, hash), authority),
    machine: () => {
      const replica = serving()?.data?.replica;
      return replica?.users ? replica.machine : null;
    },
    peers: transport,
    parts,
    onPage: httpRoutes({
      ...source,
      authority,
      metrics: () => metrics.registry,
      holderFigures,
      holders: () => holdersReport(frontend.holders).holders,
      service: () => frontend.service,
      condition,
    }),
    onFailed,
  });
  return {
    backup,
    formation,
    transport,
    space,
    clusterSpace,
    recovery,
    snapshotSpace,
    hungDisks,
    fitness,
    preferredLeader,
    nameOf,
    logger,
    metrics,
    authority,
    frontend,
    source,
    condition,
    servingNow,
  };
}
