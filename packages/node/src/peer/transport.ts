import { serverId } from "raft-ts";
import type { ServerId } from "raft-ts";
import {
  LANES,
  decodeDataMessage,
  decodeFloorPing,
  decodePeerFrame,
  encodeFloorPing,
} from "@raftkv/protocol";
import type { Lane, LogFloor, PackedFrame, PeerHello, PeerIdentity } from "@raftkv/protocol";
import { Watermarks } from "./watermarks.js";
import type { TransportOptions } from "./transport-options.js";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import { decodeRoomPing, encodeRoomPing } from "../base/room.js";
import type { RoomReport } from "../base/room.js";
import { decodeStandingPing, encodeStandingPings } from "../base/standing.js";
import type { Standing } from "../base/standing.js";
import type { MemberRecord } from "../data-dir/node-record.js";
import { OlderCopyError } from "../data-dir/older-copy.js";
import { recoveredError, saveRecovered } from "../data-dir/recovered-file.js";
import { formatHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";
import { largestWriteBytes } from "../group/inflight-bytes.js";
import { LiveCertificates } from "../net/tls/live-certificates.js";
import type { NodeOptions } from "../settings/node-options.js";
import { PeerAcceptor } from "./acceptor.js";
import { Clones, IS_COPY, isOtherRun, isTakenForClone } from "./clones.js";
import { checkPeer, clusterIn } from "./formation/check-peer.js";
import { foreignWarning } from "./formation/foreign-members.js";
import type { ForeignMember } from "./formation/foreign-members.js";
import { hasMissedRemoval } from "./formation/member-lists.js";
import { misdialled } from "./formation/strangers.js";
import { NonMemberProbe } from "./non-member-probe.js";
import { ForwardLane } from "./forward-lane.js";
import { MemberLane } from "./member-lane.js";
import type { Dialling } from "./member-lane.js";
import { MemberNames } from "./member-names.js";

/** The shortest interval at which this server reports its log's progress to the other members (see `Watermarks`). */
const SEND_WATERMARK_MS = 250;

/** Returns the size limit of a peer frame. Raft's largest message and the largest entry both fit with room to spare. */
function peerFrameBytesMax(options: NodeOptions): number {
  return Math.max(64 * 1024 * 1024, 2 * largestWriteBytes(options));
}

export type AcceptedPeers = Pick<PeerAcceptor, "certificateExpiresAtMs" | "waiting" | "cutCount" | "refused">;

interface Link {
  /** The member's address in the current configuration, which may be uncommitted. */
  address: string;
  /** The member's committed server id. When it changes, the lanes repeat their handshakes. */
  serverId: string | null;
  readonly lanes: Readonly<Record<Lane, MemberLane>>;
  readonly forward: ForwardLane;
}

/**
 * The connections between members. This node dials every other member once per kind of traffic, or "lane": control
 * (heartbeats and votes), bulk (entries) and snapshot. Each member dials this node in the same way.
 *
 * A fourth lane forwards clients' requests. `formation` knows this node's identity and the members, and judges each
 * handshake in `meet`. Pings carry three kinds of report: "room" is free disk space, "standing" is the fitness to lead,
 * and a watermark, or "floor", is a term and index that a member has synced and must never fall below (R27).
 */
export class PeerTransport {
  /** Holds each connected server's last report on its disk, by server id (W14). */
  readonly rooms = new Map<string, RoomReport>();
  /** Holds each connected server's last report on its fitness to lead, by server id (R36). */
  readonly standings = new Map<string, Standing>();
  readonly #options: TransportOptions;
  readonly certificates: LiveCertificates | null;
  readonly names: MemberNames;
  readonly #acceptor: PeerAcceptor;
  readonly #links = new Map<string, Link>();
  readonly #watermarks: Watermarks;
  readonly #clones = new Clones();
  /** These hellos stop this node, unless another run answers at their member's address. It hears no Raft meanwhile. */
  readonly #accusers = new Map<string, { peer: PeerIdentity; evidence: string | null }>();
  readonly #nonMembers: NonMemberProbe;
  /** The last watermark that was sent, or null if the next one must be sent even if it is unchanged. */
  #sentWatermark: LogFloor | null = null;
  #roomPing: Buffer | null = null;
  #standingPings: readonly Buffer[] = [];
  #watermarkTickMs = 0;
  #hasLeft = false;
  #whyCopy: string | null = null;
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
    this.#nonMembers = new NonMemberProbe(this.#greeting, (...refusal) => this.#refusedBy(...refusal));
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
        this.#meet(peer, null),
      onMisdirected: (peer) => {
        const control = this.#laneToCheck(peer, null);
        if (control === null || this.#clones.check(peer, control) === null) formation.overhear(peer);
      },
      onGreeted: ({ lane, name }) => {
        if (lane !== "forward") this.#links.get(name)?.lanes[lane].hurry();
      },
      onFrame: (peer, bytes, back) => {
        // Frames are ignored if the handshake named another cluster, or happened before the cluster formed (R25).
        if (peer.clusterId === null || peer.clusterId !== formation.record.clusterId) return;
        if (peer.lane === "forward") transportOptions.forwarding().onCalls(bytes, back);
        else this.#received(peer, bytes);
      },
      onSocket: transportOptions.onSocket,
      onRelayed: transportOptions.onRelayed,
      onPing: (peer, data) => this.#pinged(peer, data),
      onLost: (peer) => this.#incomingLost(peer),
    });
  }

  /** A drill neither listens nor dials, so no node of the real cluster ever meets it (R40). */
  async listen(): Promise<HostPort> {
    const { formation, logger, options } = this.#options;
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
    for (const member of otherMembers.values()) this.#lookElsewhere(member);
    const isUnwelcome = (peer: PeerHello): boolean =>
      formation.member(peer.serverId) === null || peer.logFormat < formation.logFormat;
    this.#acceptor.cut((peer) => peer.clusterId === record.clusterId && isUnwelcome(peer));
  }

  /** Only the operator's addresses may compete with the first dial of the recorded one, or a near clone would win (R41). */
  #lookElsewhere(member: MemberRecord): void {
    const { formation, options } = this.#options;
    const listed = options.initialCluster.map(formatHostPort);
    const elsewhere = formation
      .elsewhere(member)
      .filter((one) => !this.#isUntried(member) || listed.includes(one));
    const lanes = this.#links.get(member.name)?.lanes;
    // A member that refuses this node as a clone has not moved.
    for (const lane of LANES) lanes?.[lane].alsoAt(isTakenForClone(lanes.control) ? [] : elsewhere);
  }

  /** Acts once the member's control lane is up, or has failed at the recorded address. */
  #dialled(name: string): void {
    const { formation } = this.#options;
    const member = formation.members.find((one) => one.name === name);
    if (member !== undefined && formation.formed) this.#lookElsewhere(member);
    const control = this.#links.get(name)?.lanes.control;
    if (control === undefined || isTakenForClone(control)) return;
    const { resident } = control;
    if (resident !== null) {
      this.#clones.acquit(resident);
      this.#acceptor.cut((peer) => isOtherRun(peer, resident));
    }
    this.#hearAccuser(name, resident);
  }

  /** A server that moved keeps its old connection until the new one is up. A different server needs a new link. */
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
    this.#accusers.delete(name);
  }

  #ensureLink(member: MemberRecord): void {
    const { formation } = this.#options;
    const serverId = this.#committedIdOf(member.name);
    const link = this.#links.get(member.name);
    if (link === undefined) {
      const lanes = {
        control: this.#createLane(member, "control"),
        bulk: this.#createLane(member, "bulk"),
        snapshot: this.#createLane(member, "snapshot"),
      };
      const forward = new ForwardLane(this.#dialling(member), this.#options.forwarding);
      this.#links.set(member.name, { address: member.peer, serverId, lanes, forward });
      for (const lane of LANES) lanes[lane].dial();
      return;
    }
    if (link.serverId === serverId || !formation.formed) return;
    link.serverId = serverId;
    for (const lane of LANES) link.lanes[lane].redial();
  }

  /**
   * Repeats every handshake, because this node's identity has changed. In particular, peers ignore all frames on a
   * connection whose handshake had no cluster id (R25).
   */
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
    for (const { lanes } of this.#links.values()) lanes.control.ping(encodeFloorPing(watermark));
  }

  /** Sends a report on this node's free disk space to all members, now and whenever one reconnects (W14). */
  reportRoom(report: RoomReport): void {
    this.#roomPing = encodeRoomPing(report);
    for (const { lanes } of this.#links.values()) lanes.control.ping(this.#roomPing);
  }

  /** Tells all members this node's fitness to lead, if that has changed, and whenever one reconnects (R36). */
  reportStanding(standing: Standing): void {
    const pings = encodeStandingPings(standing);
    const changed = pings.filter((ping, at) => this.#standingPings[at]?.equals(ping) !== true);
    this.#standingPings = pings;
    for (const { lanes } of this.#links.values()) for (const ping of changed) lanes.control.ping(ping);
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

  /** A sentence for the operator while this run knows that another run is the member, otherwise null (R41). */
  get whyCopy(): string | null {
    return this.#whyCopy;
  }

  /** The figures of the peer address, for the metrics. */
  get accepted(): AcceptedPeers {
    return this.#acceptor;
  }

  reaches(peer: ServerId): boolean {
    const member = this.#options.formation.member(peer);
    return member !== null && this.#links.get(member.name)?.lanes.control.up === true;
  }

  /** Returns whether this node and the member have reached each other, both ways, one way or not at all. */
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

  /**
   * Returns the newest log format that a server supports, or null if the server is down. A server that is down may
   * come back as an older version.
   */
  logFormatOf(server: ServerId): number | null {
    const { formation } = this.#options;
    const isUp = server === formation.record.serverId || this.reaches(server);
    return isUp ? formation.logFormatOf(server) : null;
  }

  /** Drops the frame if there is no connection. Raft retransmits what it needs. */
  send(peer: ServerId, lane: Lane, frame: PackedFrame): void {
    const member = this.#options.formation.member(peer);
    if (member !== null) this.#links.get(member.name)?.lanes[lane].send(frame);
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
    const runId = this.#clones.ownRunId;
    return { ...this.#options.formation.identity(), floors: this.#watermarks.all(), runId, ...end };
  }

  /** Returns the control lane of the member whose id the peer has, unless the peer was dialled at that one's address. */
  #laneToCheck({ clusterId, name, serverId: id }: PeerIdentity, address: string | null): MemberLane | null {
    const link = this.#links.get(name);
    const isOfCluster = clusterId !== null && clusterId === this.#options.formation.record.clusterId;
    return isOfCluster && link?.serverId === id && address !== link.address ? link.lanes.control : null;
  }

  /** Keeps clones out (R41), and judges any other peer. `address` is null if the peer has dialled. */
  #meet(peer: PeerIdentity, address: string | null): PeerRefusal | null {
    const { formation } = this.#options;
    const control = this.#laneToCheck(peer, address);
    const refusal = control && this.#clones.check(peer, control);
    // A roll call, as by `recover`, has no watermarks. It only asks, so it gets its answer, and nothing is noted.
    if (refusal !== null) return peer.floors?.length ? refusal : checkPeer(formation, peer);
    // The evidence is kept, because this node's log may outgrow it.
    const evidence = this.#watermarks.evidenceOf(peer);
    const accuses = hasMissedRemoval(formation.record, peer) || evidence !== null;
    if (control === null || control.up || !accuses) return this.#judge(peer, address, evidence);
    this.#accusers.set(peer.name, { peer, evidence });
    control.hurry();
    return { code: "WRONG_NODE", message: `it first asks who answers at the address of ${peer.name}` };
  }

  #hearAccuser(name: string, resident: PeerIdentity | null): void {
    const { evidence = null, peer } = this.#accusers.get(name) ?? {};
    this.#accusers.delete(name);
    if (peer === undefined || (resident !== null && isOtherRun(peer, resident))) return;
    try {
      this.#judge(peer, null, evidence);
    } catch (error) {
      this.#options.onFailed(error);
    }
  }

  /** Until this node has tried a member's address, a caller of that name may be a clone. */
  #isUntried({ name }: Pick<PeerIdentity, "name">): boolean {
    return this.#links.get(name)?.lanes.control.isUntried === true;
  }

  /** Checks a peer. If the peer proves this data directory outdated, the node fails before it can vote (R27). */
  #judge(peer: PeerIdentity, address: string | null, evidence: string | null): PeerRefusal | null {
    const { formation, onFailed, options } = this.#options;
    const refusal = formation.meet(peer, address);
    const { advertisePeer, clusterId, name } = peer;
    if (refusal !== null) {
      if (clusterId !== null) this.#metForeign({ name, peer: address ?? advertisePeer, clusterId });
      return refusal;
    }
    formation.foreign.forget(name);
    if (address !== null || !this.#isUntried(peer)) this.#watermarks.meet(peer);
    if (evidence === null) return null;
    try {
      formation.foundOlder(evidence);
    } finally {
      onFailed(new OlderCopyError(options.dataDir, formation.record, evidence));
    }
    return {
      code: "OLDER_COPY",
      message: `the data directory of ${options.name} is an older copy: ${evidence}`,
    };
  }

  /** Checks whether a peer's refusal reveals that the peer belongs to another cluster. */
  #refusedBy(name: string, peer: string, message: string): void {
    const clusterId = clusterIn(message);
    if (clusterId !== null) this.#metForeign({ name, peer, clusterId });
  }

  /** A copy of a member can call this node and advertise any address, so only the committed address is believed (R38). */
  #stopIfRecovered(name: string, address: string, clusterId: string | null): void {
    const { formation, onFailed, options } = this.#options;
    const member = formation.record.members.find((one) => one.name === name);
    if (clusterId === null || member?.peer !== address || member.serverId === null) return;
    try {
      saveRecovered(options.dataDir, formation.record, clusterId);
    } finally {
      onFailed(recoveredError(options, clusterId));
    }
  }

  #metForeign(member: ForeignMember): void {
    const { formation, logger } = this.#options;
    if (!formation.formed || member.clusterId === formation.record.clusterId) return;
    const isReplaced = formation.record.replaces?.includes(member.clusterId) === true;
    if (formation.foreign.met(member, isReplaced)) logger.error(member, foreignWarning([member]) ?? "");
  }

  #warnIfMoved(name: string, address: string): void {
    const configured = this.#links.get(name)?.address ?? address;
    if (configured === address) return;
    this.#options.logger.warn(
      { peer: name, address, configured },
      `${name} answers at ${address}, but its configured address is ${configured}: ` +
        `if it stays there, run \`raftkv member update ${name} --peer ${address}\``,
    );
  }

  #committedIdOf(name: string): string | null {
    return this.#options.formation.record.members.find((member) => member.name === name)?.serverId ?? null;
  }

  #received(peer: PeerHello, bytes: Buffer): void {
    const { formation, onDataMessage, onFrame } = this.#options;
    const from = serverId(peer.serverId);
    if (peer.lane === "snapshot") onDataMessage(from, decodeDataMessage(bytes));
    else if (this.#accusers.size === 0 && !this.#isUntried(peer))
      onFrame(decodePeerFrame(bytes, { from, to: serverId(formation.record.serverId) }));
  }

  #pinged(peer: PeerHello, data: Buffer): void {
    const watermark = decodeFloorPing(peer.serverId, data);
    if (
      watermark !== null &&
      this.#options.formation.member(peer.serverId) !== null &&
      !this.#isUntried(peer)
    )
      this.#watermarks.heard(watermark);
    if (peer.lane !== "control") return;
    this.#clones.pinged(data, this.#links.get(peer.name)?.lanes.control);
    const standing = decodeStandingPing(data);
    if (standing !== null) {
      this.standings.set(peer.serverId, { ...this.standings.get(peer.serverId), ...standing });
      this.#options.onStanding(peer.serverId, standing);
    }
    const report = decodeRoomPing(data);
    if (report === null) return;
    this.rooms.set(peer.serverId, report);
    this.#options.onRoom();
  }

  /**
   * Heartbeats use the control lane, so its loss is the first sign that a leader has died (R4). The leader's last entries
   * may arrive after that and pass for a sign of life, so the loss is reported again when the bulk lane has ended too.
   */
  #incomingLost(peer: PeerHello): void {
    const isLate = peer.lane === "bulk" && !this.#acceptor.has(peer.serverId, "control");
    if (peer.lane !== "control" && !isLate) return;
    this.rooms.delete(peer.serverId);
    this.standings.delete(peer.serverId);
    if (this.#closing === null) void this.#watermarks.save();
    this.#options.onConnectionLost(serverId(peer.serverId));
  }

  /** The options that all outgoing connections share, including the probes of non-members. */
  get #greeting() {
    const { options } = this.#options;
    return {
      name: options.name,
      frameBytesMax: peerFrameBytesMax(options),
      certificates: this.certificates,
      names: this.names,
      identity: () => this.#identity(),
    };
  }

  /** Returns the options that all lanes to one member share. */
  #dialling(member: MemberRecord): Dialling {
    const { formation, logger, onRemoved } = this.#options;
    return {
      ...this.#greeting,
      peerName: member.name,
      logger,
      meet: (peer, address) => this.#meet(peer, address)?.message ?? null,
      onRefused: (code, message, address) => {
        if (code === "RECOVERED") this.#stopIfRecovered(member.name, address, clusterIn(message));
        formation.refusals.refusedBy(member.name, { code, message });
        this.#refusedBy(member.name, member.peer, message);
        if (code === "REMOVED") onRemoved();
        // Clones must not find each other later, or they would write to the backup as a second cluster (R41).
        if (!message.includes(IS_COPY) || address !== this.#links.get(member.name)?.address) return;
        this.leave();
        if (this.#whyCopy !== null) return;
        this.#whyCopy = message;
        this.#options.onCopyChanged?.();
      },
    };
  }

  #createLane(member: MemberRecord, lane: Lane): MemberLane {
    return new MemberLane({
      ...this.#dialling(member),
      lane,
      address: member.peer,
      onUp: ({ version }, address) => this.#laneUp(member.name, lane, address, version),
      onDown: () => this.#laneDown(member.name, lane),
      onMissed: (address) => {
        if (lane === "control" && address === this.#links.get(member.name)?.address)
          this.#dialled(member.name);
      },
    });
  }

  /** The forward lane follows the control lane: it gets its address from it, and closes with it. */
  #laneUp(name: string, lane: Lane, address: string, version: number): void {
    this.#options.logger.debug({ peer: name, lane }, `connected to ${name}`);
    if (lane === "control") {
      this.#dialled(name);
      this.#warnIfMoved(name, address);
      this.forwardLane(name)?.found(address, version);
    }
    // A new member is refused until it is added. Its snapshot would otherwise wait for the slowest lane's next attempt.
    for (const other of LANES) if (other !== lane) this.#links.get(name)?.lanes[other].hurry(true);
    // The watermark may have risen since the hello was sent, so it is sent again.
    this.#sentWatermark = null;
    for (const ping of [this.#roomPing, ...this.#standingPings])
      if (ping !== null) this.#links.get(name)?.lanes.control.ping(ping);
  }

  /** A member that drops the control lane may be dead, and lanes that skip their pings would notice that late (R34). */
  #laneDown(name: string, lane: Lane): void {
    const { formation, logger, onUnreachable } = this.#options;
    logger.info({ peer: name, lane }, `lost the connection to ${name}`);
    if (lane === "control") {
      this.forwardLane(name)?.close();
      const lanes = this.#links.get(name)?.lanes;
      for (const other of LANES) lanes?.[other].redialIfResting();
    }
    const id = formation.serverIdOf(name);
    if (lane === "bulk" && id !== null) onUnreachable(serverId(id));
  }
}
