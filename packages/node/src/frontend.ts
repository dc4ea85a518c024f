import type { IncomingMessage, ServerResponse } from "node:http";
import type { LeaderHint } from "@raftkv/protocol";
import { ANONYMOUS } from "./auth/login.js";
import type { DiskSpace } from "./data-dir/disks/disk-space.js";
import type { RunOptions } from "./data-dir/drill.js";
import type { Group } from "./group/group.js";
import { inflightBytesMax } from "./group/inflight-bytes.js";
import { watchRefusal } from "./group/serving.js";
import { KvRoutes } from "./http/kv/kv-routes.js";
import { ProbeListener, atMetricsAddress, besideDrill } from "./http/probe-listener.js";
import type { ClientTraffic } from "./metrics/client-traffic.js";
import { NativeDispatcher } from "./native/dispatcher.js";
import { forwardedRequests } from "./native/forwarded-requests.js";
import { NativeListener } from "./native/listener.js";
import { RelayedEndpoints } from "./native/relayed-endpoints.js";
import { Relays } from "./native/relays.js";
import { ClientAddress } from "./net/client-address.js";
import type { CombinedHandler } from "./net/protocol-handler.js";
import { RequestBodies } from "./net/request-bodies.js";
import { LiveCertificates } from "./net/tls/live-certificates.js";
import { KeptBytes } from "./scheduling/kept-bytes.js";
import { memberAddresses } from "./peer/formation/member-lists.js";
import type { PeerTransport } from "./peer/transport.js";
import type { NodeParts } from "./running-node.js";
import { FindingsLog } from "./service/findings-log.js";
import { Forwarding } from "./service/forward/forwarding.js";
import { Holders } from "./service/holders/holders.js";
import type { HoldersOptions } from "./service/holders/holders.js";
import { holdersReport, nearLimits } from "./service/holders/report.js";
import { NodeService } from "./service/node-service.js";
import type { NodeServiceOptions } from "./service/node-service.js";
import { ReadPath } from "./service/reads/read-path.js";
import { serviceLimits } from "./service/writes/validate.js";
import { RootReset } from "./service/root-reset.js";
import type { Protocol } from "./service/service.js";
import { Activity } from "./service/vitals/activity.js";
import { LoadLedger } from "./service/vitals/load-ledger.js";
import { VitalsExchange } from "./service/vitals/vitals-exchange.js";
import { Watches } from "./service/watch/watches.js";
import { WriteAdmission } from "./service/writes/admission.js";
import type { WriteSpace } from "./service/writes/admission.js";
import { WriteBudget } from "./service/writes/write-budget.js";
import type { HostPort } from "./settings/host-port.js";
import {
  addressLimits,
  clientLimits,
  commandLimits,
  keptBytesMax,
  unreadBytesMax,
} from "./settings/limits/limits.js";
import { answerMemoryBytes } from "./settings/limits/memory-limit.js";

type ServiceOptionsFromNode =
  | "authority"
  | "condition"
  | "formation"
  | "logger"
  | "options"
  | "serving"
  | "status"
  | "timings"
  | "whyNot";

export interface FrontendOptions extends Pick<NodeServiceOptions, ServiceOptionsFromNode | "onFailed"> {
  readonly traffic: ClientTraffic;
  readonly space: DiskSpace;
  readonly clusterSpace: WriteSpace;
  readonly group: () => Group | null;
  readonly peers: PeerTransport;
  readonly parts: NodeParts;
  /** Returns the state machine as applied here, even while the node does not serve. */
  readonly machine: HoldersOptions["machine"];
  readonly onPage: (request: IncomingMessage, response: ServerResponse, protocols: CombinedHandler) => void;
}

/**
 * Assembles the client-facing half of a node: the client address, the service and the protocols. The frontend starts
 * before the Raft group and stops after it, so it can tell clients why the node is not serving.
 */
export class Frontend {
  readonly address: ClientAddress;
  readonly certificates: LiveCertificates | null;
  readonly admission: WriteAdmission;
  readonly watches: Watches;
  readonly forwarding: Forwarding;
  readonly service: NodeService;
  readonly native: NativeListener;
  readonly vitals: VitalsExchange;
  readonly holders: Holders;
  readonly #activity: Activity;
  readonly #options: FrontendOptions;
  readonly #dispatcher: NativeDispatcher;
  readonly #protocols: readonly Protocol[];
  readonly #findings: FindingsLog;
  readonly #rootReset: RootReset;
  readonly #kvRoutes: KvRoutes;
  readonly #probeListeners: ProbeListener[] = [];
  /** Whether a client was told of no leader while this node led but did not serve, as when a new cluster opens. */
  #hasHiddenLeader = false;

  constructor(frontend: FrontendOptions) {
    const { authority, formation, group, logger, onFailed, options, serving, timings, whyNot } = frontend;
    const { requestTimeoutMs } = options;
    const limits = clientLimits(options);
    const kept = new KeptBytes(keptBytesMax(options));
    this.certificates = LiveCertificates.ofClientAddress(options, logger);
    let tripMs = 0;
    const address = new ClientAddress({
      listen: options.listenClient,
      certificates: this.certificates,
      limits: addressLimits(options),
      commitMs: () => Math.max(timings.write.quickestMs, tripMs),
      hasOverdueWork: () => (serving()?.group.overdue.names.size ?? 0) > 0,
      sendsElsewhere: () => frontend.condition.calls === "elsewhere",
      kept,
      logRepeatMs: options.logRepeatMs,
      logger,
      onPage: this.#servePage,
      onLook: (nowMs) => {
        tripMs = frontend.peers.majorityTripMs(group()?.status.configuration.voters ?? [], 0) ?? 0;
        for (const listener of this.#probeListeners) listener.look(nowMs);
      },
    });
    const { scheduler } = address;
    const readPath = new ReadPath({ waitingMax: limits.frameRequests, serving, whyNot, timings, onFailed });
    const budget = new WriteBudget(inflightBytesMax(options));
    const admission = new WriteAdmission({ budget, group, serving, space: frontend.clusterSpace });
    const watches = new Watches({
      unsentBytesMax: Math.min(options.watchUnreadBytes, unreadBytesMax(options) >> 1),
      allUnsentBytesMax: answerMemoryBytes(options.memoryBytes),
      progressMs: options.watchProgressMs,
      silenceMs: options.clientSilenceMs,
      store: () => serving()?.store ?? null,
      users: authority.users,
      onDenied: (login, denial) => authority.audit.refused(login ?? ANONYMOUS, denial),
      whyNot: () => watchRefusal(serving(), whyNot),
      onFailed,
    });
    const ledger = new LoadLedger(options.name, authority.users);
    const holders = new Holders({
      address,
      machine: frontend.machine,
      store: () => serving()?.store ?? null,
    });
    // The native protocol's dispatcher and the service behind the other protocols both take these.
    const sharedOptions = {
      ...frontend,
      admission,
      holders,
      ledger,
      limits,
      readPath,
      requestTimeoutMs,
      watches,
    };
    const leader = (): LeaderHint | null => {
      const hint = group()?.leader ?? null;
      // A halted group remembers that it led. A client behind a load balancer would believe that, and never move on.
      if (hint?.name !== options.name || serving() !== null) return hint;
      this.#hasHiddenLeader = true;
      return null;
    };
    const dispatcher = new NativeDispatcher({
      isDrill: formation.record.isDrill === true,
      dependentOf: (name) => this.vitals.dependentOf(name),
      ...sharedOptions,
      commandLimits: commandLimits(options),
      identity: () => ({
        clusterId: formation.record.clusterId ?? "",
        nodeName: options.name,
        leader: leader(),
        members: memberAddresses(formation),
      }),
      clients: () => this.vitals.clients(),
      allHolders: () => this.vitals.holders(),
      replay: (expiresAtMs) => this.forwarding.forwarder.answered.replay(expiresAtMs),
    });
    const laneTo = (member: string) => frontend.peers.forwardLane(member);
    this.forwarding = new Forwarding({
      admission,
      serveRequests: forwardedRequests(dispatcher, scheduler),
      serving,
      whyNot,
      scheduler,
      laneTo,
      onAnswered: () => this.#flushProtocols(),
    });
    const { forwarder } = this.forwarding;
    this.address = address;
    this.holders = holders;
    this.admission = admission;
    this.watches = watches;
    this.#options = frontend;
    this.#dispatcher = dispatcher;
    const relays = new Relays({ address, name: options.name, leader, laneTo });
    const endpoints = new RelayedEndpoints(address, authority);
    const { traffic } = frontend;
    this.native = new NativeListener({
      address,
      dispatcher,
      holders,
      ledger,
      endpoints,
      relays,
      scheduler,
      traffic,
    });
    // The log is the operator's, so it names the holders.
    const ownStatus = async () => ({ ...(await frontend.status(false)), nearLimits: nearLimits(holders) });
    this.#findings = new FindingsLog(ownStatus, logger);
    this.#rootReset = new RootReset(options.dataDir, forwarder, logger);
    this.#activity = new Activity({
      name: options.name,
      timings,
      group,
      reads: () => readPath.reads,
      isDiskFull: () => !frontend.space.admits,
    });
    this.vitals = new VitalsExchange({
      ...frontend,
      activity: this.#activity,
      holders: () => holdersReport(holders),
      ledger,
      clientCertificateEndMs: () => address.certificateExpiresAtMs,
    });
    const service = new NodeService({
      ...sharedOptions,
      vitals: this.vitals,
      bodies: new RequestBodies(address),
      forwarder,
      kept,
      scheduler,
      budget,
      commandLimits: serviceLimits(options),
      isBehind: (unsentBytes) => address.isBehind(unsentBytes),
    });
    this.service = service;
    this.#kvRoutes = new KvRoutes(service, authority, address);
    this.#protocols = (frontend.parts.protocols ?? []).map((create) => create(service));
  }

  async listen(): Promise<HostPort> {
    const { address } = this;
    const {
      advertiseClient,
      listenMetrics,
      statusAccess = "anybody",
      usualClient,
    }: RunOptions = this.#options.options;
    const bound = await address.listen(
      this.native,
      this.#protocols.flatMap(({ handler }) => handler ?? []),
      this.#kvRoutes,
    );
    for (const { at, ...endpoints } of [
      { at: listenMetrics, certificates: null, refuse: atMetricsAddress(statusAccess === "anybody") },
      { at: usualClient, certificates: this.certificates, refuse: besideDrill(advertiseClient) },
    ]) {
      if (!at) continue;
      const listener = new ProbeListener(address.limits, {
        ...endpoints,
        lines: address.lines,
        scheduler: address.scheduler,
        onTurnedAway: () => (address.refused += 1),
        onRequest: this.#servePage,
      });
      this.#probeListeners.push(listener);
      await listener.listen(at);
    }
    return bound;
  }

  membersChanged(): void {
    this.native.reportMembers(memberAddresses(this.#options.formation));
  }

  leaderChanged(leader: LeaderHint | null, leads: boolean): void {
    this.native.reportLeader(leader);
    if (!leads) this.admission.leadershipLost(leader);
    this.forwarding.forwarder.leaderChanged(leader);
    if (leader === null) this.#kvRoutes.leaderLost();
    for (const protocol of this.#protocols) protocol.leaderChanged?.();
  }

  /** Publishes the newly applied entries. Watch events are sent with the replies of the same event-loop turn. */
  applied(): void {
    if (this.#hasHiddenLeader && this.#options.serving() !== null) {
      this.#hasHiddenLeader = false;
      this.native.reportLeader(this.#options.group()?.leader ?? null);
    }
    if (!this.service.leads) this.address.scheduler.appliedAsFollower();
    this.holders.look();
    this.watches.applied();
    this.forwarding.applied();
    this.native.flush();
    this.#flushProtocols();
  }

  /** `hasSpare` is true while the disk has space to keep compacted history for slow readers. */
  tick(nowMs: number, hasSpare: boolean): void {
    this.#options.condition.tick(nowMs);
    this.holders.look();
    this.admission.tick(nowMs);
    this.watches.tick(nowMs, hasSpare);
    this.#dispatcher.tick(nowMs, hasSpare);
    this.forwarding.forwarder.tick(nowMs);
    this.#options.authority.tick(nowMs);
    this.#findings.tick(nowMs, this.#options.onFailed);
    this.#rootReset.tick(nowMs);
    this.#activity.tick(nowMs);
    this.service.ledger.tick(nowMs);
    for (const protocol of this.#protocols) protocol.tick?.(nowMs);
  }

  /** True while a write or a watch needs another tick to make progress. */
  get needsTicks(): boolean {
    return this.admission.isWaiting || this.watches.behind > 0 || this.forwarding.forwarder.isResting;
  }

  async close(): Promise<void> {
    await this.address.close();
    for (const listener of this.#probeListeners) listener.close();
  }

  terminate(): void {
    this.address.terminate();
    for (const listener of this.#probeListeners) listener.close();
  }

  #flushProtocols(): void {
    for (const protocol of this.#protocols) protocol.flush?.();
  }

  /** Serves the node's own HTTP endpoints, such as `/health`. */
  readonly #servePage = (request: IncomingMessage, response: ServerResponse): void =>
    this.#options.onPage(request, response, this.address.handler);
}
