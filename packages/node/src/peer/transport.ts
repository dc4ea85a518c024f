import { serverId } from "raft-ts";
import type { ServerId } from "raft-ts";
import {
  LANES,
  decodeDataMessage,
  decodeFloorPing,
  decodePeerFrame,
  encodeFloorPing,
} from "@raftkv/protocol";
import type {
  DataMessage,
  Lane,
  LogFloor,
  PackedFrame,
  PeerFrame,
  PeerHello,
  PeerIdentity,
} from "@raftkv/protocol";
import { Watermarks } from "./watermarks.js";
import type { WatermarksOptions } from "./watermarks.js";
import type { Formation, PeerRefusal } from "./formation.js";
import { OlderCopyError } from "../data-dir/older-copy.js";
import type { HostPort } from "../settings/host-port.js";
import type { MemberRecord } from "../data-dir/identity.js";
import { largestWriteBytes } from "../group/inflight-bytes.js";
import type { Logger } from "../log-lines/logger.js";
import type { NodeOptions } from "../settings/options.js";
import { LiveCertificates } from "../net/tls/live-certificates.js";
import { PeerAcceptor } from "./acceptor.js";
import { ForwardLane } from "./forward-lane.js";
import type { ForwardEnds } from "./forward-lane.js";
import { MemberLane } from "./member-lane.js";
import type { Dialling } from "./member-lane.js";

/** A floor that has risen is told to the others at most so often. */
const TELL_FLOOR_MS = 250;

/** What one frame between members may hold: ample for Raft's largest message and for the largest single entry. */
function peerFrameBytesMax(options: NodeOptions): number {
  return Math.max(64 * 1024 * 1024, 2 * largestWriteBytes(options));
}

export type AcceptedPeers = Pick<PeerAcceptor, "certificateExpiresAtMs" | "waiting" | "cutCount" | "refused">;

export interface TransportOptions extends Pick<WatermarksOptions, "status" | "recovered"> {
  readonly options: NodeOptions;
  readonly formation: Formation;
  readonly logger: Logger;
  /** What uses the lane `forward`. */
  readonly forwarding: () => ForwardEnds;
  readonly onFrame: (frame: PeerFrame) => void;
  readonly onDataMessage: (peer: ServerId, message: DataMessage) => void;
  /** A peer that sent to this node does not any more. */
  readonly onConnectionLost: (peer: ServerId) => void;
  /** What was in flight to this peer may be lost. */
  readonly onUnreachable: (peer: ServerId) => void;
  /** A member said that this server was removed. */
  readonly onRemoved: () => void;
  /** This node must end, and take part no more. */
  readonly onFailed: (error: unknown) => void;
}

/** The lanes to one member. */
interface Link {
  /** Where the member is to be found, committed or not. */
  address: string;
  /** What the committed members say of it: when that changes, the handshakes have something new to tell. */
  serverId: string | null;
  readonly lanes: Readonly<Record<Lane, MemberLane>>;
  readonly forward: ForwardLane;
}

/** The connections between the members: every lane dialled to each of the others, and taken from each. */
export class PeerTransport {
  readonly #options: TransportOptions;
  /** Shown to those that dial this node, and to those that it dials. */
  readonly #certificates: LiveCertificates | null;
  readonly #acceptor: PeerAcceptor;
  readonly #links = new Map<string, Link>();
  readonly #floors: Watermarks;
  #toldFloor: LogFloor | null = null;
  #toldAtMs = 0;
  #closed = false;
  #closing: Promise<unknown> | null = null;

  constructor(transportOptions: TransportOptions) {
    this.#options = transportOptions;
    const { options, formation, logger, onConnectionLost } = transportOptions;
    this.#certificates = LiveCertificates.ofPeerAddress(options, logger);
    this.#floors = new Watermarks({
      ...transportOptions,
      dataDir: options.dataDir,
      serverId: formation.record.serverId,
      isMember: (id) => formation.member(id) !== null,
      onNotSaved: ({ message }) =>
        logger.debug({ error: message }, `floors.json was not written: ${message}`),
    });
    this.#acceptor = new PeerAcceptor({
      listen: options.listenPeer,
      certificates: this.#certificates,
      limits: {
        handshakeMs: options.handshakeTimeoutMs,
        waiting: options.maxWaitingPeers,
        frameBytes: peerFrameBytesMax(options),
      },
      logRepeatMs: options.logRepeatMs,
      logger,
      identity: () => this.#identity(),
      meet: (peer) => this.#meet(peer, null),
      onMisdirected: (peer) => formation.overhear(peer),
      onGreeted: ({ lane, name }) => {
        if (lane !== "forward") this.#links.get(name)?.lanes[lane].hurry();
      },
      onFrame: (peer, bytes, back) => {
        // The handshake named another cluster, or was made before the cluster formed: not a member's word (R25).
        if (peer.clusterId === null || peer.clusterId !== formation.record.clusterId) return;
        if (peer.lane === "forward") transportOptions.forwarding().onCalls(bytes, back);
        else this.#received(peer, bytes);
      },
      onPing: (peer, data) => {
        const floor = decodeFloorPing(peer.serverId, data);
        if (floor !== null && formation.member(peer.serverId) !== null) this.#floors.heard(floor);
      },
      // Heartbeats come over the control lane: its end is the first sign of a leader that died (R4).
      onLost: (peer) => {
        if (peer.lane !== "control") return;
        if (this.#closing === null) void this.#floors.save();
        onConnectionLost(serverId(peer.serverId));
      },
    });
  }

  /** Returns the address that it is bound to. */
  listen(): Promise<HostPort> {
    return this.#acceptor.listen();
  }

  /**
   * Dials everyone else, and goes on doing so: to be called at the start, and whenever the members have changed. Who is no
   * member any more is cut.
   */
  connect(): void {
    if (this.#closed) return;
    const { formation } = this.#options;
    const { members, record } = formation;
    const wanted = new Map(members.map((member) => [member.name, member]));
    wanted.delete(record.name);
    for (const [name, link] of this.#links) {
      const member = wanted.get(name);
      if (member?.peer === link.address) continue;
      // The same server is reached where it was until it answers at its new address. Another one under its name is dialled anew.
      if (member !== undefined && member.serverId !== null && member.serverId === link.serverId) {
        link.address = member.peer;
        for (const lane of LANES) link.lanes[lane].move(member.peer);
      } else {
        for (const lane of LANES) link.lanes[lane].close();
        link.forward.close();
        this.#links.delete(name);
      }
    }
    for (const member of wanted.values()) this.#link(member);
    if (!formation.formed) return;
    for (const member of wanted.values()) {
      const elsewhere = formation.elsewhere(member);
      for (const lane of LANES) this.#links.get(member.name)?.lanes[lane].alsoAt(elsewhere);
    }
    this.#acceptor.cut(
      (peer) =>
        peer.clusterId === record.clusterId &&
        (formation.member(peer.serverId) === null || peer.logFormat < formation.logFormat),
    );
  }

  /** Every handshake is made again, with the cluster's id in it: what comes over an older one is not taken (R25). */
  formed(): void {
    for (const [name, link] of this.#links) {
      link.serverId = this.#committedIdOf(name);
      for (const lane of LANES) link.lanes[lane].redial();
    }
  }

  tick(nowMs: number): void {
    if (nowMs - this.#toldAtMs < TELL_FLOOR_MS) return;
    this.#toldAtMs = nowMs;
    this.sendWatermark();
    this.#floors.tick(nowMs);
  }

  /** Tells the others this server's floor, if it has risen (R27). */
  sendWatermark(): void {
    const floor = this.#floors.own();
    if (floor === this.#toldFloor) return;
    this.#toldFloor = floor;
    for (const { lanes } of this.#links.values()) lanes.control.ping(encodeFloorPing(floor));
  }

  /** What has come to the peer address. */
  get accepted(): AcceptedPeers {
    return this.#acceptor;
  }

  /** Whether what is sent to this peer goes out. */
  reaches(peer: ServerId): boolean {
    const member = this.#options.formation.member(peer);
    return member !== null && this.#links.get(member.name)?.lanes.control.up === true;
  }

  /** What a server understands; null for one that is out of reach: nobody knows what it will be when it comes back. */
  logFormatOf(server: ServerId): number | null {
    const { formation } = this.#options;
    const isHere = server === formation.record.serverId || this.reaches(server);
    return isHere ? formation.logFormatOf(server) : null;
  }

  /** Drops the bytes when there is no connection: Raft repeats what matters. */
  send(peer: ServerId, lane: Lane, frame: PackedFrame): void {
    const member = this.#options.formation.member(peer);
    if (member !== null) this.#links.get(member.name)?.lanes[lane].send(frame);
  }

  /** The lane over which a member is asked what only the leader does; null when it is no member. */
  forwardLane(name: string): ForwardLane | null {
    return this.#links.get(name)?.forward ?? null;
  }

  /** Takes no part in Raft any more: others see that at once. What is left is a lane to say why. */
  leave(): void {
    this.#closed = true;
    for (const { forward, lanes } of this.#links.values()) {
      forward.close();
      lanes.control.close();
      lanes.bulk.close();
    }
  }

  async close(): Promise<void> {
    this.leave();
    for (const { lanes } of this.#links.values()) lanes.snapshot.close();
    this.#closing ??= Promise.all([this.#floors.save(), this.#acceptor.close()]);
    await this.#closing;
  }

  #identity(): PeerIdentity {
    return { ...this.#options.formation.identity(), floors: this.#floors.all() };
  }

  /** An older copy ends here, before a vote of it reaches a member that remembers more (R27). */
  #meet(peer: PeerIdentity, address: string | null): PeerRefusal | null {
    const { formation, onFailed, options } = this.#options;
    const refusal = formation.meet(peer, address);
    const evidence = refusal === null ? this.#floors.meet(peer) : null;
    if (evidence === null) return refusal;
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

  #link(member: MemberRecord): void {
    const { formation } = this.#options;
    const serverId = this.#committedIdOf(member.name);
    const link = this.#links.get(member.name);
    if (link === undefined) {
      const lanes = {
        control: this.#lane(member, "control"),
        bulk: this.#lane(member, "bulk"),
        snapshot: this.#lane(member, "snapshot"),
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

  #tellIfMoved(name: string, address: string): void {
    const configured = this.#links.get(name)?.address ?? address;
    if (configured === address) return;
    this.#options.logger.warn(
      { peer: name, address, configured },
      `${name} answers at ${address}, and the members have it at ${configured}: ` +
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
    else onFrame(decodePeerFrame(bytes, { from, to: serverId(formation.record.serverId) }));
  }

  /** What all lanes to a member have in common. */
  #dialling(member: MemberRecord): Dialling {
    const { options, formation, logger, onRemoved } = this.#options;
    return {
      name: formation.record.name,
      peerName: member.name,
      frameBytesMax: peerFrameBytesMax(options),
      certificates: this.#certificates,
      logger,
      identity: () => this.#identity(),
      meet: (peer, address) => this.#meet(peer, address)?.message ?? null,
      onRefused: (code) => {
        if (code === "REMOVED") onRemoved();
      },
    };
  }

  #lane(member: MemberRecord, lane: Lane): MemberLane {
    const { formation, logger, onUnreachable } = this.#options;
    const forward = (): ForwardLane | null => (lane === "control" ? this.forwardLane(member.name) : null);
    return new MemberLane({
      ...this.#dialling(member),
      lane,
      address: member.peer,
      onUp: ({ version }, address) => {
        logger.debug({ peer: member.name, lane }, `connected to ${member.name}`);
        if (lane === "control") this.#tellIfMoved(member.name, address);
        forward()?.found(address, version);
        // The floor in the hello may be older than the one that the others were told since.
        this.#toldFloor = null;
      },
      onDown: () => {
        logger.info({ peer: member.name, lane }, `lost the connection to ${member.name}`);
        forward()?.close();
        const id = formation.serverIdOf(member.name);
        if (lane === "bulk" && id !== null) onUnreachable(serverId(id));
      },
    });
  }
}
