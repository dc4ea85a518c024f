// Admits or refuses peers at their handshakes, so that only one process counts as each member (R41). `onHandshake`
// gathers the facts about a hello, and carries out the verdict of judge.ts, which also defines the terms. Two verdicts
// begin an exchange that goes on in other methods.
//
// A second incarnation of a connected member is proven to be a clone:
// 1. `onHandshake` refuses it, and pings the connected one with its run id ("refuse").
// 2. The connected one sends that id back. Both have then lived at once, and `onEcho` notes the second as a clone.
// 3. At its next hello, the second is told that it is a clone ("refuseAsClone").
//
// A hello can say that this node was removed or has lost data. If its member is out of reach, a clone may have sent it:
// 1. `onHandshake` keeps the hello, and dials the member's recorded address ("defer"). Raft hears nothing meanwhile.
// 2. `onDialSettled` drops the hello if another incarnation has answered there. Otherwise it believes the hello after all.
import { LANES } from "@raftkv/protocol/peer";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { WORDING } from "@raftkv/protocol";
import { checkPeer } from "./formation/check-peer.js";
import { hasMissedRemoval } from "./formation/member-lists.js";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import { isOtherIncarnation, judge } from "./judge.js";
import type { Presence, Incarnation, Verdict } from "./judge.js";
import type { Link, LinkAdmission } from "./link.js";
import { OwnStanding } from "./own-standing.js";
import type { OwnStandingOptions } from "./own-standing.js";
import { RUN_ID_DIGITS } from "./pings.js";
import type { Watermarks } from "./watermarks.js";

/** At most this many run ids of clones are kept, so that one that keeps restarting cannot fill the memory. */
const PROVEN_CLONES_MAX = 64;

/** These words are part of several refusals. They are fixed, because released versions recognize them. */
const { otherRun: HAS_ANSWERED_AT_RECORDED_ADDRESS, runsFromCopy: THIS_ONE_RUNS_FROM_A_COPY } = WORDING;

interface PeerAdmissionOptions extends OwnStandingOptions {
  /** They say how far each member's log is known to reach. Every hello carries the sender's, so it can prove a loss (R27). */
  readonly watermarks: Watermarks;
  /** Closes the matching incoming connections. */
  readonly cut: (isCut: (peer: PeerIdentity) => boolean) => void;
}

export class PeerAdmission implements LinkAdmission {
  /** It knows whether this node is a clone itself, and stops this node if a hello demands that. */
  readonly standing: OwnStanding;
  readonly #options: PeerAdmissionOptions;
  /** The ids of the incarnations that are proven to be clones, oldest first. */
  #provenClones: readonly string[] = [];
  /** The incarnation that was last admitted, by its member's name. */
  readonly #counted = new Map<string, Incarnation>();
  /**
   * The hellos that say that this node is outdated or removed, by their member's name. Such a hello may come from a
   * copy, so it waits here until the member's recorded address was dialled. Its proof that this node has lost data is
   * kept in `lostData`, because a log that grows meanwhile would hide the loss.
   */
  readonly #deferredHellos = new Map<string, { peer: PeerIdentity; lostData: string | null }>();

  constructor(options: PeerAdmissionOptions) {
    this.#options = options;
    this.standing = new OwnStanding(options);
  }

  /** Returns whether this node heeds a peer. It does unless another incarnation counts as the same member. */
  counts(peer: PeerIdentity): boolean {
    const admitted = this.#counted.get(peer.name);
    return isCliProbe(peer) || admitted === undefined || !isOtherIncarnation(peer, admitted);
  }

  /** Returns whether a peer's Raft frames are passed on. None are while a hello is deferred, as this node may be outdated. */
  hearsRaftFrom(peer: PeerIdentity): boolean {
    return this.#deferredHellos.size === 0 && this.hasTriedAddressOf(peer);
  }

  /** Returns whether this node has tried a member's address. Until then, a caller of that name may be a clone. */
  hasTriedAddressOf({ name }: Pick<PeerIdentity, "name">): boolean {
    const link = this.#options.links.get(name);
    return link === undefined || !link.lanes.control.isUntried;
  }

  /**
   * Returns the reason to refuse a peer, or null.
   * @param dialledAddress where this node has dialled the peer, or null if the peer has called this node.
   * @param isFromRecordedAddress whether the control lane has dialled the address in the cluster's configuration.
   */
  onHandshake(
    peer: PeerIdentity,
    dialledAddress: string | null,
    isFromRecordedAddress = false,
  ): PeerRefusal | null {
    const { formation, links, watermarks } = this.#options;
    const { name, runId = "" } = peer;
    const lanes = links.get(name)?.lanes;
    const lostData = watermarks.evidenceOf(peer);
    const otherCounts = `another ${name} ${HAS_ANSWERED_AT_RECORDED_ADDRESS}`;
    switch (this.#judge(peer, { lostData, isFromRecordedAddress })) {
      case "believe":
        return this.#applyHello(peer, dialledAddress, lostData);
      case "defer":
        // The hello would stop this node, and the member is out of reach, so the caller may be a clone.
        this.#deferredHellos.set(name, { peer, lostData });
        lanes?.control.hurry();
        return refusal(`it first asks who answers at the address of ${name}`);
      case "answerOnly":
        // This is either a CLI probe, or an outdated node that stops when it sees its watermark in the answer.
        // If it has called, `checkPeer` checks its cluster and name, but records nothing.
        // If this node has dialled it, it is refused, because no link may come up to it.
        return dialledAddress === null ? checkPeer(formation, peer) : refusal(otherCounts);
      case "refuse":
        // A connected member echoes the ping if it lives. If a power loss has left its connection dead, the ping ends
        // the connection, and the next hello is believed. Without one, the incarnation at the recorded address will count.
        if (lanes?.control.presence.state === "outOfReach") for (const lane of LANES) lanes[lane].hurry();
        else if (runId.length === RUN_ID_DIGITS) lanes?.control.ping(Buffer.from(runId, "latin1"));
        return refusal(`${otherCounts}, or has moved and answers elsewhere`);
      case "refuseAsClone":
        return refusal(`${otherCounts}, ${THIS_ONE_RUNS_FROM_A_COPY}: stop one of them`);
    }
  }

  /** Learns addresses from a peer that has dialled this node in place of another member, if it would be admitted. */
  onMisdirectedHello(peer: PeerIdentity): void {
    const verdict = this.#judge(peer, { lostData: null, isFromRecordedAddress: false });
    const { formation } = this.#options;
    if (verdict === "believe" && !hasMissedRemoval(formation.record, peer)) formation.overhear(peer);
  }

  /** Notes that a member has sent back the run id of a refused caller. Both have then lived at once, so that is a clone. */
  onEcho(name: string, runId: string): void {
    // An echo from another address than the recorded one does not show which of the two is the clone.
    if (this.#options.links.get(name)?.lanes.control.presence.state === "elsewhere") return;
    this.#provenClones = [...this.#provenClones, runId].slice(-PROVEN_CLONES_MAX);
  }

  /** Decides what has waited for a member's control lane to come up, or to fail at the recorded address. */
  onDialSettled({ lanes: { control }, name }: Link): void {
    // The dial has failed only because the member prefers another incarnation of this node. That decides nothing yet.
    if (control.prefersOther) return;
    const { presence } = control;
    // A clone that answers at the recorded address has been given the member's place, so it is a clone no longer.
    if (presence.state === "atRecordedAddress")
      this.#provenClones = this.#provenClones.filter((runId) => runId !== presence.incarnation.runId);
    this.#judgeDeferredHello(name, presence);
    this.standing.checkWelcome();
  }

  forget(name: string): void {
    this.#deferredHellos.delete(name);
    this.#counted.delete(name);
  }

  /** `lostData` is the hello's proof that this node has lost data, or null. */
  #judge(
    peer: PeerIdentity,
    { isFromRecordedAddress, lostData }: { lostData: string | null; isFromRecordedAddress: boolean },
  ): Verdict {
    const { formation, links, watermarks } = this.#options;
    const link = links.get(peer.name);
    const isMember =
      formation.formed && peer.clusterId === formation.record.clusterId && link?.serverId === peer.serverId;
    return judge(this.standing.role, isMember ? link.lanes.control.presence : { state: "notAMember" }, {
      incarnation: peer,
      isFromRecordedAddress,
      isCliProbe: isCliProbe(peer),
      isProvenClone: this.#provenClones.includes(peer.runId ?? ""),
      isBelowItsWatermark: (peer.logEnd?.index ?? Infinity) < watermarks.indexOf(peer.serverId),
      wouldStopThisNode: lostData !== null || hasMissedRemoval(formation.record, peer),
    });
  }

  /** Believes a deferred hello, unless another incarnation has answered at the member's recorded address. */
  #judgeDeferredHello(name: string, member: Presence): void {
    const deferred = this.#deferredHellos.get(name);
    if (deferred === undefined) return;
    this.#deferredHellos.delete(name);
    const hasOtherAnswered =
      member.state === "atRecordedAddress" && isOtherIncarnation(deferred.peer, member.incarnation);
    if (hasOtherAnswered) return;
    try {
      this.#applyHello(deferred.peer, null, deferred.lostData);
    } catch (error) {
      this.#options.onFailed(error);
    }
  }

  /**
   * Takes a hello as true, and returns a refusal or null. There are three outcomes:
   * - `formation`, this node's record of its cluster, refuses a peer of another cluster or name. It also stops this
   *   node if the hello shows that this node was removed.
   * - The peer becomes the incarnation that counts for its member, and the connections of other incarnations are closed.
   * - If the hello proves `lostData`, this node then stops before it can vote (R27).
   */
  #applyHello(
    peer: PeerIdentity,
    dialledAddress: string | null,
    lostData: string | null,
  ): PeerRefusal | null {
    const { cut, formation, watermarks } = this.#options;
    const refused = formation.meet(peer, dialledAddress);
    if (refused !== null) {
      this.standing.reportOtherCluster(peer.name, dialledAddress ?? peer.advertisePeer, peer.clusterId);
      return refused;
    }
    formation.foreign.forget(peer.name);
    // A caller's watermark counts only once its member's address was tried, because a clone's could stop the member.
    if (dialledAddress !== null || this.hasTriedAddressOf(peer)) watermarks.meet(peer);
    if (!isCliProbe(peer) && peer.clusterId !== null) {
      this.#counted.set(peer.name, peer);
      cut((other) => other.name === peer.name && !this.counts(other));
    }
    return lostData === null ? null : this.standing.stopAsStale(lostData);
  }
}

/** Returns whether the peer is a command such as `recover`, which only asks. Only nodes send watermarks. */
function isCliProbe({ floors: watermarks = [] }: PeerIdentity): boolean {
  return watermarks.length === 0;
}

/**
 * Returns a refusal with the code WRONG_NODE. Any other code would make some versions of the refused node fail their
 * liveness probe.
 */
function refusal(message: string): PeerRefusal {
  return { code: "WRONG_NODE", message };
}
