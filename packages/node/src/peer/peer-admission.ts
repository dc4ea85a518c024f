// Admits or refuses peers at their handshakes, so that only one process counts as each member, even if another was
// started from a copy of its disk (R41). It also acts on the refusals that this node gets from others. The terms are:
// - A *run* is one process, and its *hello* is what it says in a handshake.
// - A *copy* is a second live run of a member. An *older copy* is a member whose own disk was put back in time.
// - A member's *watermark* is how far the others know its log to reach. A hello carries all watermarks, and one
//   above this node's log proves that this node has lost data (R27).
// - A member's *recorded address* is the one in the cluster's configuration.
// - A *link* holds this node's outgoing connections to a member, its *lanes*. They dial the recorded address, and may
//   also dial a former one, or one that a moved member has announced.
// - `formation` keeps this node's record of its cluster and members on disk.
//
// `onHandshake` gathers the facts about a hello, asks judge.ts for a verdict, and carries that out. Two verdicts begin
// an exchange that goes on in other methods.
//
// A second run of a connected member is proven to be a copy:
// 1. `onHandshake` refuses the second run, and pings the connected one with the second run's id ("refuseAndProve").
// 2. The connected run sends that id back. Both have then lived at once, and `onEcho` notes the second as a copy.
// 3. At its next hello, the second run is told that it is a copy ("refuseAsCopy"). Its `onRefused` changes its role.
//
// A hello that would stop this node is believed only after a check, because it may come from a copy:
// 1. `onHandshake` keeps the hello, and dials the member's recorded address ("defer"). Raft hears nothing meanwhile.
// 2. `onDialSettled` drops the hello if another run has answered there. Otherwise it believes the hello after all.
//
// This node has one of three roles. A "member" takes part in Raft. A "copy" was told that it is one, and dials nobody.
// A "calledCopy" is a copy that a member has dialled. It asks all members whether it may be the member again.
import { randomBytes } from "node:crypto";
import { LANES } from "@raftkv/protocol";
import type { PeerIdentity } from "@raftkv/protocol";
import { WORDING } from "@raftkv/protocol/internal";
import { copyAdvice, forgetCopy, readCopy, saveCopy } from "../data-dir/copy-file.js";
import { OlderCopyError } from "../data-dir/older-copy.js";
import { RecoveredError, saveRecovered } from "../data-dir/recovered-file.js";
import { formatHostPort } from "../settings/host-port.js";
import { checkPeer } from "./formation/check-peer.js";
import { foreignWarning } from "./formation/foreign-members.js";
import { hasMissedRemoval } from "./formation/member-lists.js";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import { isOtherRun, judge, nextRole } from "./judge.js";
import type { Presence, Role, RoleEvent, Run, Verdict } from "./judge.js";
import type { Link, LinkAdmission } from "./link.js";
import { RUN_ID_DIGITS } from "./pings.js";
import type { Reason } from "./reason.js";
import type { TransportOptions } from "./transport-options.js";
import type { Watermarks } from "./watermarks.js";

/** At most this many run ids of copies are kept, so that one that keeps restarting cannot fill the memory. */
const PROVEN_COPIES_MAX = 64;

interface PeerAdmissionOptions extends TransportOptions {
  readonly links: ReadonlyMap<string, Link>;
  readonly watermarks: Watermarks;
  /** Closes the matching incoming connections. */
  readonly cut: (isCut: (peer: PeerIdentity) => boolean) => void;
  readonly onRoleChanged: () => void;
}

export class PeerAdmission implements LinkAdmission {
  readonly runId: string;
  readonly #options: PeerAdmissionOptions;
  readonly #copyAdvice: string;
  #role: Role;
  /** The ids of the runs that are proven to be copies, oldest first. */
  #provenCopies: readonly string[] = [];
  /** The run that was last admitted, by its member's name. */
  readonly #countedRuns = new Map<string, Run>();
  /**
   * The hellos that say that this node is outdated or removed, by their member's name. Such a hello may come from a
   * copy, so it waits here until the member's recorded address was dialled. Its proof that this node has lost data is
   * kept in `lostData`, because a log that grows meanwhile would hide the loss.
   */
  readonly #deferredHellos = new Map<string, { peer: PeerIdentity; lostData: string | null }>();

  constructor(options: PeerAdmissionOptions) {
    this.#options = options;
    const { options: settings } = options;
    const { advertisePeer, dataDir, name } = settings;
    const copyRunId = readCopy(dataDir, options.formation.record);
    this.runId = copyRunId ?? randomBytes(RUN_ID_DIGITS / 2).toString("hex");
    this.#role = copyRunId === null ? "member" : "copy";
    this.#copyAdvice = copyAdvice(dataDir, name, formatHostPort(advertisePeer));
  }

  get role(): Role {
    return this.#role;
  }

  get whyCopy(): string | null {
    return this.#role === "member" ? null : this.#copyAdvice;
  }

  /**
   * Returns whether this node heeds a peer, which it does unless another run was admitted as the same member. It always
   * heeds a peer that looks like a CLI probe, because nodes of version 0.1.0 look like that too.
   */
  counts(peer: PeerIdentity): boolean {
    const admitted = this.#countedRuns.get(peer.name);
    return isCliProbe(peer) || admitted === undefined || !isOtherRun(peer, admitted);
  }

  /** Returns whether a peer's Raft frames are passed on. None are while a hello is deferred, as this node may be outdated. */
  hearsRaftFrom(peer: PeerIdentity): boolean {
    return this.#deferredHellos.size === 0 && this.hasTriedAddressOf(peer);
  }

  /** Returns whether this node has tried a member's address. Until then, a caller of that name may be a clone. */
  hasTriedAddressOf({ name }: Pick<PeerIdentity, "name">): boolean {
    return this.#options.links.get(name)?.lanes.control.isUntried !== true;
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
    // `WORDING.otherRun` reads "has answered at its recorded address". Released versions recognize those words.
    const notYet = refusal(`another ${name} counts until this one ${WORDING.otherRun}`);
    switch (this.#judge(peer, { lostData, isFromRecordedAddress })) {
      case "admit":
      case "stop":
        // The hello is believed in both cases. If it shows this node to be outdated or removed, that stops the node.
        return this.#applyHello(peer, dialledAddress, lostData);
      case "defer":
        // The hello would stop this node, and the member is out of reach, so the caller may be a copy.
        this.#deferredHellos.set(name, { peer, lostData });
        lanes?.control.hurry();
        return refusal(`it first asks who answers at the address of ${name}`);
      case "answerOnly":
        // This second run is either a CLI probe, or an outdated node that stops when it sees its watermark in the answer.
        // If it has called, it gets that answer and is not recorded. If it was dialled, no link may come up to it.
        return dialledAddress === null ? checkPeer(formation, peer) : notYet;
      case "refuseAndProve":
        // Another run of this member is connected. That one echoes the ping if it lives. If a power loss has left its
        // connection dead, the ping ends the connection, and the next hello is admitted.
        if (runId.length === RUN_ID_DIGITS) lanes?.control.ping(Buffer.from(runId, "latin1"));
        return refusal(`another ${name} ${WORDING.otherRun}, or has moved and answers elsewhere`);
      case "refuseAsCopy":
        // The echo has come, so this run is told that it is a copy.
        return refusal(`another ${name} ${WORDING.otherRun}, ${WORDING.runsFromCopy}: stop one of them`);
      case "refuseAndDial":
        // No echo can decide, because a version has no run ids, or because this is a known copy and the member is gone.
        // The run that answers at the recorded address will count.
        for (const lane of LANES) lanes?.[lane].hurry();
        return notYet;
    }
  }

  /** Learns addresses from a peer that has dialled this node in place of another member, if it would be admitted. */
  onMisdirectedHello(peer: PeerIdentity): void {
    const verdict = this.#judge(peer, { lostData: null, isFromRecordedAddress: false });
    if (verdict === "admit") this.#options.formation.overhear(peer);
  }

  /** Notes that a member has sent back the id of a refused run. Both have then lived at once, so that run is a copy. */
  onEcho(name: string, runId: string): void {
    // An echo from another address than the recorded one does not show which of the two runs is the copy.
    if (this.#options.links.get(name)?.lanes.control.presence.state === "elsewhere") return;
    this.#provenCopies = [...this.#provenCopies, runId].slice(-PROVEN_COPIES_MAX);
  }

  /** Decides what has waited for a member's control lane to come up, or to fail at the recorded address. */
  onDialSettled({ lanes: { control }, name }: Link): void {
    // The dial has failed only because the member prefers another run of this node. That decides nothing yet.
    if (control.prefersOtherRun) return;
    const { presence } = control;
    // A copy that answers at the recorded address has been given the member's place, so it is a copy no longer.
    if (presence.state === "atRecordedAddress")
      this.#provenCopies = this.#provenCopies.filter((runId) => runId !== presence.run.runId);
    this.#judgeDeferredHello(name, presence);
    if (this.#isWelcomed()) this.changeRole("welcomed");
  }

  forget(name: string): void {
    this.#deferredHellos.delete(name);
    this.#countedRuns.delete(name);
  }

  /** Acts on the refusal that a member has given at `address`. */
  onRefused({ address: recorded, name }: Link, reason: Reason, address: string): void {
    if (reason.code === "RECOVERED") this.#stopIfRecovered(name, address, reason.otherClusterId);
    this.#options.formation.refusals.refusedBy(name, reason);
    this.reportOtherCluster(name, recorded, reason.otherClusterId);
    if (reason.code === "REMOVED") this.#options.onRemoved();
    if (reason.cause === "copy" && address === recorded) this.changeRole("toldCopy");
  }

  /** Reports a node that runs in another cluster than this one (R33). */
  reportOtherCluster(name: string, peer: string, clusterId: string | null): void {
    const { formation, logger } = this.#options;
    if (!formation.formed || clusterId === null || clusterId === formation.record.clusterId) return;
    const member = { name, peer, clusterId };
    const isReplaced = formation.record.replaces?.includes(clusterId) === true;
    if (formation.foreign.met(member, isReplaced)) logger.error(member, foreignWarning([member]) ?? "");
  }

  /** Advances this node's role, and records on disk when it becomes a copy or ceases to be one. */
  changeRole(event: RoleEvent): void {
    const { formation, logger, onCopyChanged, onFailed, onRoleChanged, options } = this.#options;
    const before = this.#role;
    this.#role = nextRole(before, event);
    if (this.#role === before) return;
    onRoleChanged();
    const hasOnlyChangedKindOfCopy = before !== "member" && this.#role !== "member";
    if (hasOnlyChangedKindOfCopy) return;
    logger.warn(this.whyCopy ?? `the members now count this ${options.name}, so it is no longer a copy`);
    onCopyChanged?.();
    try {
      if (this.#role === "member") forgetCopy(options.dataDir);
      else saveCopy(options.dataDir, formation.record, this.runId);
    } catch (error) {
      onFailed(error);
    }
  }

  /** Returns whether all members were tried, one has admitted this run, and none prefers another. */
  #isWelcomed(): boolean {
    const all = [...this.#options.links.values()].map(({ lanes }) => lanes.control);
    return all.some(({ up }) => up) && !all.some((one) => one.isUntried || one.prefersOtherRun);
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
    return judge(this.#role, isMember ? link.lanes.control.presence : { state: "notAMember" }, {
      run: peer,
      isFromRecordedAddress,
      isCliProbe: isCliProbe(peer),
      isProvenCopy: this.#provenCopies.includes(peer.runId ?? ""),
      isBelowItsWatermark: (peer.logEnd?.index ?? Infinity) < watermarks.indexOf(peer.serverId),
      wouldStopThisNode: lostData !== null || hasMissedRemoval(formation.record, peer),
    });
  }

  /** Believes a deferred hello, unless another run has answered at the member's recorded address. */
  #judgeDeferredHello(name: string, member: Presence): void {
    const { lostData = null, peer } = this.#deferredHellos.get(name) ?? {};
    this.#deferredHellos.delete(name);
    if (peer === undefined || (member.state === "atRecordedAddress" && isOtherRun(peer, member.run))) return;
    try {
      this.#applyHello(peer, null, lostData);
    } catch (error) {
      this.#options.onFailed(error);
    }
  }

  /**
   * Takes a hello as true, and returns a refusal or null. There are three outcomes:
   * - `formation` refuses a peer of another cluster or name. It stops this node if the hello shows that it was removed.
   * - The peer becomes the run that counts for its member, and the connections of other runs are closed.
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
      this.reportOtherCluster(peer.name, dialledAddress ?? peer.advertisePeer, peer.clusterId);
      return refused;
    }
    formation.foreign.forget(peer.name);
    // A caller's watermark counts only once its member's address was tried, because a clone's could stop the member.
    if (dialledAddress !== null || this.hasTriedAddressOf(peer)) watermarks.meet(peer);
    if (!isCliProbe(peer) && peer.clusterId !== null) {
      this.#countedRuns.set(peer.name, peer);
      cut((other) => other.name === peer.name && !this.counts(other));
    }
    return lostData === null ? null : this.#stopAsOlderCopy(lostData);
  }

  /** Records on disk that this node has lost data, stops it, and returns the refusal for the peer that has proven it. */
  #stopAsOlderCopy(lostData: string): PeerRefusal {
    const { formation, onFailed, options } = this.#options;
    try {
      formation.foundOlder(lostData);
    } finally {
      onFailed(new OlderCopyError(options.dataDir, formation.record, lostData));
    }
    const message = `the data directory of ${options.name} is an older copy: ${lostData}`;
    return { code: "OLDER_COPY", message };
  }

  /** Stops this node if a recovery has replaced its cluster. Only a member at its recorded address is believed (R38). */
  #stopIfRecovered(name: string, address: string, clusterId: string | null): void {
    const { formation, onFailed, options } = this.#options;
    const member = formation.record.members.find((one) => one.name === name);
    if (clusterId === null || member?.peer !== address || member.serverId === null) return;
    try {
      saveRecovered(options.dataDir, formation.record, clusterId);
    } finally {
      onFailed(new RecoveredError(options, clusterId));
    }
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
