import type { IncomingMessage, ServerResponse } from "node:http";
import type { LeaderHint } from "@raftkv/protocol";
import { ANONYMOUS } from "../auth/login.js";
import type { Authority } from "../auth/authority.js";
import { RootReset } from "../auth/root-reset.js";
import { Forwarding } from "../forward/forwarding.js";
import { Lender } from "../lent/lender.js";
import type { LenderOptions } from "../lent/lender.js";
import type { Borrower } from "../lent/lent-node.js";
import type { NodeParts } from "../running-node.js";
import type { ForwardLane } from "../peer/forward-lane.js";
import { memberAddresses } from "../peer/formation.js";
import type { Formation } from "../peer/formation.js";
import type { Group } from "../group/group.js";
import { inflightBytesMax } from "../group/inflight-bytes.js";
import {
  clientLimits,
  commandLimits,
  keptBytesMax,
  listenerLimits,
  unreadBytesMax,
} from "../settings/limits.js";
import type { Logger } from "../log-lines/logger.js";
import type { ClientTraffic } from "../metrics/client-traffic.js";
import type { Timings } from "../metrics/timings.js";
import { KeptBytes } from "../pace/kept-bytes.js";
import type { NodeOptions } from "../settings/options.js";
import { LiveCertificates } from "../tls/live-certificates.js";
import { noWatches } from "../watch/refusal.js";
import { Watches } from "../watch/watches.js";
import { WriteAdmission } from "./admission.js";
import type { WriteSpace } from "./admission.js";
import { KeyValueService } from "./services/key-value-service.js";
import { ClientListener } from "./listener.js";

export interface FrontendOptions extends Pick<LenderOptions, "authority" | "serving" | "status"> {
  readonly options: NodeOptions;
  readonly formation: Formation;
  readonly logger: Logger;
  readonly traffic: ClientTraffic;
  readonly timings: Timings;
  readonly space: WriteSpace;
  /** Null while the cluster has not formed. */
  readonly group: () => Group | null;
  readonly forwardLane: (member: string) => ForwardLane | null;
  readonly lendTo: NodeParts["lendTo"];
  /** Why nothing serves now. */
  readonly whyNot: () => string;
  /** Plain HTTP on the client address. */
  readonly onRequest: (request: IncomingMessage, response: ServerResponse) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * The half of a node that clients meet: the door of their writes, their watches, and the address where they ask. It is apart from the half
 * that takes part in the cluster since it lives longer: it is there before the cluster has formed, and may stay when this node
 * takes part no more, to say why.
 */
export class Frontend {
  readonly admission: WriteAdmission;
  readonly kept: KeptBytes;
  readonly watches: Watches;
  readonly service: KeyValueService;
  readonly listener: ClientListener;
  readonly forwarding: Forwarding;
  readonly #borrower: Borrower | null;
  readonly #formation: Formation;
  readonly #authority: Authority;
  readonly #rootReset: RootReset;

  constructor(frontend: FrontendOptions) {
    const { authority, formation, group, logger, onFailed, options, serving, space, timings, whyNot } =
      frontend;
    this.#formation = formation;
    this.#authority = authority;
    this.admission = new WriteAdmission({
      limitBytes: inflightBytesMax(options),
      group,
      space: () => space,
    });
    const limits = clientLimits(options);
    this.kept = new KeptBytes(keptBytesMax(options));
    this.watches = new Watches({
      unsentBytesMax: Math.min(options.watchUnreadBytes, unreadBytesMax(options) >> 1),
      watchesPerConnection: limits.watchesPerConnection,
      progressMs: options.watchProgressMs,
      store: () => serving()?.store ?? null,
      users: authority.users,
      onDenied: (login, denial) => authority.audit.refused(login ?? ANONYMOUS, denial),
      whyNot: () => noWatches(serving(), whyNot),
      onFailed,
    });
    this.service = new KeyValueService({
      limits,
      commandLimits: commandLimits(options),
      requestTimeoutMs: options.requestTimeoutMs,
      identity: () => ({
        clusterId: formation.record.clusterId ?? "",
        nodeName: options.name,
        leader: group()?.leader ?? null,
        members: memberAddresses(formation),
      }),
      authority,
      admission: this.admission,
      watches: this.watches,
      replay: (expiresAtMs) => this.forwarding.forwarder.answered.replay(expiresAtMs),
      serving,
      whyNot,
      timings,
      onFailed,
    });
    this.listener = new ClientListener({
      listen: options.listenClient,
      listenMetrics: options.listenMetrics ?? null,
      areMetricsOpen: (options.statusAccess ?? "anybody") === "anybody",
      certificates: LiveCertificates.ofClientAddress(options, logger),
      limits: listenerLimits(options),
      kept: this.kept,
      logRepeatMs: options.logRepeatMs,
      service: this.service,
      logger,
      traffic: frontend.traffic,
      onRequest: frontend.onRequest,
    });
    const { admission, service, watches } = this;
    const { scheduler } = this.listener;
    const { throttle } = scheduler;
    this.forwarding = new Forwarding({
      admission,
      service,
      serving,
      whyNot,
      throttle,
      laneTo: frontend.forwardLane,
      onAnswered: () => this.#borrower?.flush(),
    });
    const { forwarder } = this.forwarding;
    this.#rootReset = new RootReset(options.dataDir, forwarder, logger);
    const parts = {
      admission,
      deferred: service.deferredReads,
      forwarder,
      kept: this.kept,
      limits,
      scheduler,
      watches,
      isCrowded: () => this.listener.isCrowded,
    };
    this.#borrower = frontend.lendTo?.(new Lender({ ...frontend, ...parts })) ?? null;
    if (this.#borrower?.guest !== undefined) this.listener.lend(this.#borrower.guest);
  }

  /** Clients know whom else they may ask. */
  membersChanged(): void {
    this.listener.tellMembers(memberAddresses(this.#formation));
  }

  /** `leads`: this node does. */
  leaderChanged(leader: LeaderHint | null, leads: boolean): void {
    this.listener.tellLeader(leader);
    if (!leads) this.admission.leadershipLost(leader);
    this.forwarding.forwarder.leaderChanged(leader);
    this.#borrower?.leaderChanged();
  }

  /** Everything that is applied may be told. Events leave with the answers of the same turn. */
  applied(): void {
    this.watches.applied();
    this.forwarding.applied();
    this.listener.flush();
    this.#borrower?.flush();
  }

  /** `hasSpare`: the disk has room for what may go. */
  tick(nowMs: number, hasSpare: boolean): void {
    this.admission.expire(nowMs);
    this.watches.tick(nowMs);
    this.service.tick(nowMs, hasSpare);
    this.forwarding.forwarder.tick(nowMs);
    this.#authority.tick(nowMs);
    this.#rootReset.tick(nowMs);
    this.#borrower?.tick(nowMs);
  }
}
