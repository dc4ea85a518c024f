// Carries Raft's frames, and small reports in pings, between this node and the other members. It keeps a `Link` of
// outgoing connections to each member, one per kind of traffic, or *lane*: control (heartbeats and votes), bulk (entries),
// snapshot, and forward (clients' requests). `PeerAcceptor` takes theirs, and `PeerAdmission` decides whose messages count.
import { simulator } from "@raftkv/base";
import { serverId } from "raft-ts";
import type { ServerId } from "raft-ts";
import { LANES, decodeDataMessage, decodePeerFrame } from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import type { Lane, PeerHello, PeerIdentity } from "@raftkv/protocol/peer";
import type { SpaceReport } from "../base/space-level.js";
import type { FitnessReport } from "../base/fitness-report.js";
import type { MemberRecord } from "../data-dir/records/node-record.js";
import { largestWriteBytes } from "../group/inflight-bytes.js";
import { LiveCertificates } from "../net/tls/live-certificates.js";
import type { HostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import { PeerAcceptor } from "./acceptor.js";
import { misdialled } from "./formation/unrelated-nodes.js";
import type { ForwardLane } from "./forward-lane.js";
import { Link } from "./link.js";
import { MemberNames } from "./member-names.js";
import { NonMemberProbe } from "./non-member-probe.js";
import type { Greeting } from "./non-member-probe.js";
import { PeerAdmission } from "./peer-admission.js";
import { decodePing, encodeSpacePing, encodeFitnessPing, encodeWatermarkPing } from "./pings.js";
import type { TransportOptions } from "./transport-options.js";
import { Watermarks, type Watermark } from "./watermarks.js";

/** The least time between reports of the *watermark*: the synced term and committed index. */
const SEND_WATERMARK_MS = 250;

/** Returns the size limit of a peer frame. Raft's largest message and the largest entry both fit with room to spare. */
function peerFrameBytesMax(options: NodeOptions): number {
  return Math.max(64 * 1024 * 1024, 2 * largestWriteBytes(options));
}

export type AcceptedPeers = Pick<PeerAcceptor, "certificateExpiresAtMs" | "waiting" | "cutCount" | "refused">;

export class PeerTransport {
  /** Holds each connected server's last report on its disk, by server id (W14). */
  readonly spaceReports = new Map<string, SpaceReport>();
  /** Holds each connected server's last report on its fitness to lead, by server id (R36). */
  readonly fitnessReports = new Map<string, FitnessReport>();
  readonly #options: TransportOptions;
  readonly certificates: LiveCertificates | null;
  readonly names: MemberNames;
  readonly runId: string;
  readonly #acceptor: PeerAcceptor;
  readonly #links = new Map<string, Link>();
  readonly #watermarks: Watermarks;
  readonly #admission: PeerAdmission;
  readonly #nonMembers: NonMemberProbe;
  /** The last watermark that was sent, or null if the next one must be sent even if it is unchanged. */
  #sentWatermark: Watermark | null = null;
  #spacePing: Buffer | null = null;
  #fitnessPing: Buffer | null = null;
  #watermarkTickMs = 0;
  #hasLeft = false;
  #closing: Promise<unknown> | null = null;

  constructor(transportOptions: TransportOptions) {
    this.#options = transportOptions;
    const { options, formation, logger } = transportOptions;
    this.certificates = LiveCertificates.ofPeerAddress(options, logger);
    this.names = new MemberNames(options, () => formation.members, logger);
    this.#watermarks = new Watermarks({
      ...transportOptions,
      dataDir: options.dataDir,
      serverId: formation.record.serverId,
      isMember: (id) => formation.member(id) !== null,
      onNotSaved: ({ message }) =>
        logger.debug({ error: message }, `floors.json was not written: ${message}`),
    });
    this.#admission = new PeerAdmission({
      ...transportOptions,
      links: this.#links,
      watermarks: this.#watermarks,
      cut: (isCut) => this.#acceptor.cut(isCut),
      onRoleChanged: () => this.connect(),
    });
    this.runId = this.#admission.standing.runId;
    this.#nonMembers = new NonMemberProbe(this.#greeting, (...node) =>
      this.#admission.standing.reportOtherCluster(...node),
    );
    simulator?.runs.started(formation.record.serverId, this.whyClone !== null);
    this.#acceptor = new PeerAcceptor({
      listen: options.listenPeer,
      certificates: this.certificates,
      limits: {
        handshakeMs: options.handshakeTimeoutMs,
        waiting: options.maxWaitingPeers,
        frameBytes: peerFrameBytesMax(options),
      },
      logRepeatMs: options.logRepeatMs,
      logger,
      identity: () => this.#identity(),
      meet: (peer) =>
        (this.certificates === null ? misdialled(formation.identity(), peer) : null) ??
        this.#admission.onHandshake(peer, null),
      onMisdirected: (peer) => this.#admission.onMisdirectedHello(peer),
      onGreeted: ({ lane, name }) => {
        // A node that runs from a copied disk dials only while a member calls it, to ask whether it counts now (R41).
        if (lane === "control" && this.#isCalled) this.#admission.standing.changeRole("called");
        if (lane !== "forward") this.#links.get(name)?.lanes[lane].hurry();
      },
      onFrame: (peer, bytes, back) => {
        // Frames are ignored if the handshake named another cluster, or happened before the cluster formed (R25).
        if (peer.clusterId === null || peer.clusterId !== formation.record.clusterId) return;
        if (this.#admission.standing.role !== "member" || !this.#admission.counts(peer)) return;
        if (peer.lane === "forward") transportOptions.forwarding().onCalls(bytes, back);
        else this.#received(peer, bytes);
      },
      onSocket: transportOptions.onSocket,
      onRelayed: transportOptions.onRelayed,
      onPing: (peer, data) => this.#pinged(peer, data),
      onLost: (peer) => this.#incomingLost(peer),
    });
  }

  /** Listens at the peer address. A rehearsed recovery (a drill) does not, nor dials, so no real member meets it (R40). */
  async listen(): Promise<HostPort> {
    const { formation, logger, options } = this.#options;
    if (this.whyClone !== null) logger.warn(this.whyClone);
    if (formation.record.isDrill !== true) return this.#acceptor.listen();
    this.#hasLeft = true;
    logger.warn(
      `${options.name} runs a drill, without other members or a backup. To end it, stop the node, and run ` +
        `\`raftkv recover --rejoin ${formation.record.restored?.recovers}\` with its settings`,
    );
    return options.advertisePeer;
  }

  /** Dials all other members and disconnects former ones. Call it at startup and whenever the members change. */
  connect(): void {
    if (this.#hasLeft) return;
    if (this.#admission.standing.role === "clone") return this.#disconnect();
    const { formation } = this.#options;
    const { members, record } = formation;
    const otherMembers = new Map(members.map((member) => [member.name, member]));
    otherMembers.delete(record.name);
    for (const [name, link] of this.#links) this.#moveOrDropLink(name, link, otherMembers.get(name));
    for (const member of otherMembers.values()) this.#ensureLink(member);
    if (!formation.formed) return;
    const { initialCluster } = this.#options.options;
    this.#nonMembers.greet(
      initialCluster.filter(({ name }) => name !== record.name && !otherMembers.has(name)),
    );
    // Each link also dials the other addresses that are known for its member, in case that member has moved.
    for (const link of this.#links.values()) link.lookElsewhere();
    const isExcluded = (peer: PeerHello): boolean =>
      formation.member(peer.serverId) === null || peer.logFormat < formation.logFormat;
    this.#acceptor.cut((peer) => peer.clusterId === record.clusterId && isExcluded(peer));
  }

  /** Closes all connections of a node that runs from a copied disk, so that the members dial the real one (R41). */
  #disconnect(): void {
    for (const [name, link] of this.#links) this.#moveOrDropLink(name, link, undefined);
    this.#nonMembers.greet([]);
    this.#acceptor.cut(() => true);
  }

  /** Whether any member has a control connection to this node. */
  get #isCalled(): boolean {
    return this.#options.formation.members.some(({ serverId: id }) =>
      this.#acceptor.has(id ?? "", "control"),
    );
  }

  /** Points a link at its server's new address, or closes it if the member is gone or is now another server. */
  #moveOrDropLink(name: string, link: Link, member: MemberRecord | undefined): void {
    if (member?.peer === link.address) return;
    const isSameServer =
      member !== undefined && member.serverId !== null && member.serverId === link.serverId;
    if (isSameServer) {
      link.address = member.peer;
      for (const lane of LANES) link.lanes[lane].move(member.peer);
      return;
    }
    for (const lane of LANES) link.lanes[lane].close();
    link.forward.close();
    this.#links.delete(name);
    this.#admission.forget(name);
  }

  #ensureLink(member: MemberRecord): void {
    const { formation } = this.#options;
    const serverId = this.#committedIdOf(member.name);
    const link = this.#links.get(member.name);
    if (link === undefined) {
      const parts = { ...this.#options, greeting: this.#greeting, admission: this.#admission };
      const added = new Link(member, serverId, { ...parts, onLaneUp: this.#repeatReports.bind(this) });
      this.#links.set(member.name, added);
      for (const lane of LANES) added.lanes[lane].dial();
      return;
    }
    if (link.serverId === serverId || !formation.formed) return;
    link.serverId = serverId;
    for (const lane of LANES) link.lanes[lane].redial();
  }

  /** Repeats every handshake with this node's new identity. Peers ignore frames after one with no cluster id (R25). */
  greetAgain(): void {
    for (const [name, link] of this.#links) {
      link.serverId = this.#committedIdOf(name);
      for (const lane of LANES) link.lanes[lane].redial();
    }
  }

  tick(nowMs: number): void {
    if (nowMs - this.#watermarkTickMs < SEND_WATERMARK_MS) return;
    this.#watermarkTickMs = nowMs;
    this.sendWatermark();
    this.#watermarks.tick(nowMs);
    this.names.tick(nowMs);
  }

  /** Reports this server's durable term and committed index to the other members, if either has risen (R27). */
  sendWatermark(): void {
    const watermark = this.#watermarks.own();
    if (watermark === this.#sentWatermark) return;
    this.#sentWatermark = watermark;
    for (const { lanes } of this.#links.values()) lanes.control.ping(encodeWatermarkPing(watermark));
  }

  /** Sends a report on this node's free disk space to all members, now and whenever one reconnects (W14). */
  reportSpace(report: SpaceReport): void {
    this.#spacePing = encodeSpacePing(report);
    for (const { lanes } of this.#links.values()) lanes.control.ping(this.#spacePing);
  }

  /** Tells all members this node's fitness to lead, if that has changed, and whenever one reconnects (R36). */
  reportFitness(fitness: FitnessReport): void {
    const ping = encodeFitnessPing(fitness);
    if (this.#fitnessPing?.equals(ping) === true) return;
    this.#fitnessPing = ping;
    for (const { lanes } of this.#links.values()) lanes.control.ping(ping);
  }

  /** Returns the round trip to the nearest majority of these voters, or null unless `needed` of them have been measured. */
  majorityTripMs(voters: readonly ServerId[], needed = voters.length): number | null {
    const { formation } = this.#options;
    const trips = voters.flatMap((id) =>
      id === formation.record.serverId
        ? 0
        : (this.#links.get(formation.member(id)?.name ?? "")?.lanes.control.tripMs ?? []),
    );
    return trips.length < needed ? null : (trips.sort((a, b) => a - b)[voters.length >> 1] ?? null);
  }

  /** Advice for the operator if this node is known to run from a copy of a member's disk, otherwise null (R41). */
  get whyClone(): string | null {
    return this.#admission.standing.whyClone;
  }

  /** The figures of the peer address, for the metrics. */
  get accepted(): AcceptedPeers {
    return this.#acceptor;
  }

  reaches(peer: ServerId): boolean {
    const member = this.#options.formation.member(peer);
    return member !== null && this.#links.get(member.name)?.lanes.control.up === true;
  }

  /** Returns whether this node and the member have reached each other, both ways, only in part or not at all. */
  linkTo(name: string): "both" | "one" | "none" {
    const id = this.#options.formation.serverIdOf(name) ?? "";
    const lanes = this.#links.get(name)?.lanes;
    const up = (["control", "bulk"] as const).flatMap((lane) => [
      lanes?.[lane].up,
      this.#acceptor.has(id, lane),
    ]);
    if (up.every(Boolean)) return "both";
    return up.some(Boolean) ? "one" : "none";
  }

  whyUnreachable(name: string): string | null {
    return this.#links.get(name)?.lanes.control.lastError ?? null;
  }

  /** Returns a server's newest log format, or null if it is down, since it may come back as an older version. */
  logFormatOf(server: ServerId): number | null {
    const { formation } = this.#options;
    const isUp = server === formation.record.serverId || this.reaches(server);
    return isUp ? formation.logFormatOf(server) : null;
  }

  /** Sends a frame, or drops it if there is no connection, since Raft retransmits what it needs. */
  send(peer: ServerId, lane: Lane, frame: PackedFrame): void {
    const member = this.#options.formation.member(peer);
    if (member !== null && this.#admission.standing.role === "member")
      this.#links.get(member.name)?.lanes[lane].send(frame);
  }

  watermarkOf(member: ServerId): number {
    return this.#watermarks.indexOf(member);
  }

  forwardLane(name: string): ForwardLane | null {
    return this.#links.get(name)?.forward ?? null;
  }

  /**
   * Closes the lanes, so that the peers notice at once that this node has left. Only the snapshot lane stays open,
   * because a diverged replica still sends its hash over that lane.
   */
  leave(): void {
    this.#hasLeft = true;
    this.#options.formation.callers.close();
    this.#nonMembers.greet([]);
    for (const { forward, lanes } of this.#links.values()) {
      forward.close();
      lanes.control.close();
      lanes.bulk.close();
    }
  }

  async close(): Promise<void> {
    this.leave();
    for (const { lanes } of this.#links.values()) lanes.snapshot.close();
    this.#closing ??= Promise.all([this.#watermarks.save(), this.#acceptor.close()]);
    await this.#closing;
  }

  #identity(): PeerIdentity {
    const status = this.#options.status();
    const end = status && { logEnd: { term: status.lastTerm, index: status.lastIndex } };
    const floors = this.#watermarks.all();
    return { ...this.#options.formation.identity(), floors, runId: this.runId, ...end };
  }

  #committedIdOf(name: string): string | null {
    return this.#options.formation.record.members.find((member) => member.name === name)?.serverId ?? null;
  }

  #received(peer: PeerHello, bytes: Buffer): void {
    const { formation, onDataMessage, onFrame } = this.#options;
    simulator?.runs.heard(peer, this.#links.get(peer.name)?.lanes.control.presence);
    const from = serverId(peer.serverId);
    if (peer.lane === "snapshot") onDataMessage(from, decodeDataMessage(bytes));
    else if (this.#admission.hearsRaftFrom(peer))
      onFrame(decodePeerFrame(bytes, { from, to: serverId(formation.record.serverId) }));
  }

  #pinged(peer: PeerHello, data: Buffer): void {
    const { formation, onSpaceReport, onFitnessReport } = this.#options;
    const { lane, name, serverId: id } = peer;
    const ping = decodePing(id, data);
    if (ping === null || lane !== "control" || !this.#admission.counts(peer)) return;
    switch (ping.kind) {
      case "watermark":
        if (formation.member(id) !== null && this.#admission.hasTriedAddressOf(peer))
          this.#watermarks.heard(ping.watermark);
        return;
      case "fitness":
        this.fitnessReports.set(id, ping.fitness);
        return onFitnessReport(id, ping.fitness);
      case "space":
        this.spaceReports.set(id, ping.report);
        return onSpaceReport();
      // A peer that meets a second process under our server id sends us that one's run id, and we send it back behind
      // our own. This echo proves that both processes run at once, so the second one is a clone (R41).
      case "echoRequest":
        return this.#links.get(name)?.lanes.control.ping(Buffer.from(this.runId + ping.runId, "latin1"));
      case "echo":
        return this.#admission.onEcho(name, ping.runId);
    }
  }

  /**
   * Reports the loss of a peer's control lane, which is the first sign that a leader has died (R4). Its last entries
   * may arrive after that and pass for a sign of life, so the loss is reported again when the bulk lane has ended too.
   */
  #incomingLost(peer: PeerHello): void {
    const isLate = peer.lane === "bulk" && !this.#acceptor.has(peer.serverId, "control");
    if (peer.lane !== "control" && !isLate) return;
    // A node that runs from a copied disk stops dialling once no member calls it.
    if (!this.#isCalled) this.#admission.standing.changeRole("callersGone");
    this.spaceReports.delete(peer.serverId);
    this.fitnessReports.delete(peer.serverId);
    if (this.#closing === null) void this.#watermarks.save();
    this.#options.onConnectionLost(serverId(peer.serverId));
  }

  /** The options that all outgoing connections share, including the probes of non-members. */
  get #greeting(): Greeting {
    const { options } = this.#options;
    return {
      name: options.name,
      frameBytesMax: peerFrameBytesMax(options),
      certificates: this.certificates,
      names: this.names,
      identity: () => this.#identity(),
    };
  }

  /** Sends the reports again once a lane is up. The watermark, too, may have risen since the hello was sent. */
  #repeatReports({ lanes }: Link): void {
    this.#sentWatermark = null;
    for (const ping of [this.#spacePing, this.#fitnessPing]) if (ping !== null) lanes.control.ping(ping);
  }
}
