// Holds this node's outgoing connections to one member, one per kind of traffic, or *lane*. The control lane finds the
// member, at its recorded address or at another, and the other lanes follow it. It reports each handshake to its
// `LinkAdmission`, which decides whether the peer counts as the member.
import { LANES } from "@raftkv/protocol/peer";
import type { AnyLane, Lane, PeerIdentity } from "@raftkv/protocol/peer";
import { serverId } from "raft-ts";
import type { MemberRecord } from "../data-dir/records/node-record.js";
import { formatHostPort } from "../settings/host-port.js";
import { ForwardLane } from "./forward-lane.js";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import { isOtherIncarnation } from "./judge.js";
import type { Role, Incarnation } from "./judge.js";
import { MemberLane } from "./member-lane.js";
import type { Dialling } from "./member-lane.js";
import type { Greeting } from "./non-member-probe.js";
import type { Reason } from "./reason.js";
import type { TransportOptions } from "./transport-options.js";

export interface LinkAdmission {
  readonly standing: {
    readonly role: Role;
    onRefused(link: Link, reason: Reason, address: string): void;
  };
  onHandshake(peer: PeerIdentity, address: string, isFromRecordedAddress: boolean): PeerRefusal | null;
  onDialSettled(link: Link): void;
}

interface LinkOptions extends TransportOptions {
  readonly greeting: Greeting;
  readonly admission: LinkAdmission;
  readonly onLaneUp: (link: Link) => void;
}

export class Link {
  readonly name: string;
  /** The member's recorded address. It comes from the current configuration, which may be uncommitted. */
  address: string;
  /** The member's committed server id. When it changes, the lanes repeat their handshakes. */
  serverId: string | null;
  readonly lanes: Readonly<Record<Lane, MemberLane>>;
  readonly forward: ForwardLane;
  readonly #options: LinkOptions;

  constructor({ name, peer }: MemberRecord, committedId: string | null, options: LinkOptions) {
    this.name = name;
    this.address = peer;
    this.serverId = committedId;
    this.#options = options;
    this.lanes = {
      control: this.#lane("control"),
      bulk: this.#lane("bulk"),
      snapshot: this.#lane("snapshot"),
    };
    this.forward = new ForwardLane(this.#dialling("forward"), options.forwarding);
  }

  /** Dials the member's other addresses. Learned ones wait until its recorded address was tried (R41). */
  lookElsewhere(): void {
    const { admission, formation, options } = this.#options;
    const member = formation.members.find(({ name }) => name === this.name);
    if (member === undefined || !formation.formed) return;
    const { isUntried, prefersOther } = this.lanes.control;
    const listed = options.initialCluster.map(formatHostPort);
    // None is dialled if the member has refused us, and so has not moved, or if we are a clone, which might find others.
    const known = prefersOther || admission.standing.role !== "member" ? [] : formation.elsewhere(member);
    for (const lane of LANES)
      this.lanes[lane].alsoAt(known.filter((one) => !isUntried || listed.includes(one)));
  }

  #dialling(lane: AnyLane): Dialling {
    const { admission, greeting, logger } = this.#options;
    return {
      ...greeting,
      peerName: this.name,
      logger,
      meet: (peer, at) =>
        admission.onHandshake(peer, at, lane === "control" && at === this.address)?.message ?? null,
      onRefused: (reason, at) => admission.standing.onRefused(this, reason, at),
    };
  }

  #lane(lane: Lane): MemberLane {
    return new MemberLane({
      ...this.#dialling(lane),
      lane,
      address: this.address,
      onUp: (peer, address) => {
        this.#options.logger.debug({ peer: this.name, lane }, `connected to ${this.name}`);
        if (lane === "control") this.#found(peer, address);
        // The other lanes dial at once, or a newly added member's snapshot would wait for the end of their backoff.
        for (const other of LANES) if (other !== lane) this.lanes[other].hurry(true);
        this.#options.onLaneUp(this);
      },
      onDown: () => this.#laneDown(lane),
      onMissed: (address) => {
        if (lane === "control" && address === this.address) this.#dialSettled();
      },
    });
  }

  #dialSettled(): void {
    this.#options.admission.onDialSettled(this);
    this.lookElsewhere();
  }

  /** Redials the lanes that lead to another process than the control lane, and warns if the member has moved. */
  #found(incarnation: Incarnation, address: string): void {
    const { address: configured, name } = this;
    this.#dialSettled();
    this.forward.found(address);
    for (const lane of Object.values(this.lanes))
      if ("incarnation" in lane.presence && isOtherIncarnation(lane.presence.incarnation, incarnation))
        lane.redial();
    if (configured === address) return;
    this.#options.logger.warn(
      { peer: name, address, configured },
      `${name} answers at ${address}, but its configured address is ${configured}: ` +
        `if it stays there, run \`raftkv member update ${name} --peer ${address}\``,
    );
  }

  /** Reports a lost lane. After the control lane, idle lanes redial, since they would notice a dead member late (R34). */
  #laneDown(lane: Lane): void {
    const { formation, logger, onUnreachable } = this.#options;
    logger.info({ peer: this.name, lane }, `lost the connection to ${this.name}`);
    if (lane === "control") {
      this.forward.close();
      for (const other of LANES) this.lanes[other].redialIfResting();
    }
    const id = formation.serverIdOf(this.name);
    if (lane === "bulk" && id !== null) onUnreachable(serverId(id));
  }
}
