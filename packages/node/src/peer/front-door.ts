// Admits or refuses peers at their handshakes, so that only one process (a *run*) counts as each member, even if another
// was started from a copy of its disk (R41). It gathers the facts of a handshake (a *hello*), and `meet` carries out
// the *verdict* of judge.ts: to admit the peer, to refuse it, only to answer it, to defer the decision, or to stop this
// node because the hello shows it to be outdated or removed.
//
// It also keeps this node's own *role*. A "member" becomes a "copy" when another member tells it so, and then dials
// nobody. While a member calls it, it is a "calledCopy" and dials again. It is a "member" again once it is welcomed.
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
import type { Link } from "./link.js";
import { RUN_ID_DIGITS } from "./pings.js";
import type { Reason } from "./reason.js";
import type { TransportOptions } from "./transport-options.js";
import type { Watermarks } from "./watermarks.js";

/** At most this many run ids of copies are kept, so that one that keeps restarting cannot fill the memory. */
const PROVEN_COPIES_MAX = 64;

interface FrontDoorOptions extends TransportOptions {
  readonly links: ReadonlyMap<string, Link>;
  readonly watermarks: Watermarks;
  /** Closes the matching incoming connections. */
  readonly cut: (isCut: (peer: PeerIdentity) => boolean) => void;
  readonly onRoleChanged: () => void;
}

export class FrontDoor {
  readonly runId: string;
  readonly #options: FrontDoorOptions;
  readonly #copyAdvice: string;
  #role: Role;
  #provenCopies: readonly string[] = [];
  /** The run that was last admitted, by its member's name. */
  readonly #countedRuns = new Map<string, Run>();
  /**
   * A hello that would stop this node may come from a copy, so it waits here until its member's address was dialled.
   * `evidence` is its proof that this node has lost data. That is kept, since a log that grows meanwhile would hide it.
   */
  readonly #deferredHellos = new Map<string, { peer: PeerIdentity; evidence: string | null }>();

  constructor(options: FrontDoorOptions) {
    this.#options = options;
    const { advertisePeer, dataDir, name } = options.options;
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
   * Returns whether a peer's messages count, which they do unless another run was admitted as its member. A node of
   * version 0.1.0 sends no watermarks, and so looks like a command. Whatever looks like one therefore always counts.
   */
  counts(peer: PeerIdentity): boolean {
    return isCommand(peer) || !isOtherRun(peer, this.#countedRuns.get(peer.name) ?? peer);
  }

  /** Returns whether a peer's Raft frames count. None do while a hello is deferred, as this node may be outdated. */
  hearsRaftFrom(peer: PeerIdentity): boolean {
    return this.#deferredHellos.size === 0 && this.hasTried(peer);
  }

  /** Returns whether this node has tried a member's address. Until then, a caller of that name may be a clone. */
  hasTried({ name }: Pick<PeerIdentity, "name">): boolean {
    return this.#options.links.get(name)?.lanes.control.isUntried !== true;
  }

  /** Returns the reason to refuse a peer, or null. `address` is the one that was dialled, or null if the peer has called. */
  meet(peer: PeerIdentity, address: string | null, isFromRecordedAddress = false): PeerRefusal | null {
    const { formation, links, watermarks } = this.#options;
    const { name, runId = "" } = peer;
    const lanes = links.get(name)?.lanes;
    const evidence = watermarks.evidenceOf(peer);
    const notYet = refusal(`another ${name} counts until this one ${WORDING.otherRun}`);
    switch (this.#judge(peer, evidence, isFromRecordedAddress)) {
      case "admit":
      case "stop": // This hello is believed too, and believing it is what stops this node.
        return this.#believe(peer, address, evidence);
      case "defer":
        this.#deferredHellos.set(name, { peer, evidence });
        lanes?.control.hurry();
        return refusal(`it first asks who answers at the address of ${name}`);
      case "answerOnly":
        // A caller gets this node's identity, but is not recorded. A link must not come up to a run that does not count.
        return address === null ? checkPeer(formation, peer) : notYet;
      case "refuseAndProve":
        // This ping also ends a connection that a power loss has left dead.
        if (runId.length === RUN_ID_DIGITS) lanes?.control.ping(Buffer.from(runId, "latin1"));
        return refusal(`another ${name} ${WORDING.otherRun}`);
      case "refuseAsCopy":
        return refusal(`another ${name} ${WORDING.otherRun}, ${WORDING.runsFromCopy}: stop one of them`);
      case "refuseAndDial":
        for (const lane of LANES) lanes?.[lane].dialRecordedAddress();
        return notYet;
    }
  }

  /** Learns addresses from a peer that has dialled this node in place of another member, if it would be admitted. */
  overhear(peer: PeerIdentity): void {
    if (this.#judge(peer, null, false) === "admit") this.#options.formation.overhear(peer);
  }

  /** Notes that a member has echoed another run's id, which proves that run to be a copy. */
  echoed(runId: string): void {
    this.#provenCopies = [...this.#provenCopies.slice(1 - PROVEN_COPIES_MAX), runId];
  }

  /** Judges a member's deferred hello once its control lane is up, or has failed at the recorded address. */
  dialled({ lanes: { control }, name }: Link): void {
    // A member that refuses this run is not out of reach, so a deferred hello goes on waiting.
    if (control.prefersOtherRun) return;
    const { presence } = control;
    if (presence.state === "atRecordedAddress")
      this.#provenCopies = this.#provenCopies.filter((runId) => runId !== presence.run.runId);
    this.#judgeDeferredHello(name, presence);
    const all = [...this.#options.links.values()].map(({ lanes }) => lanes.control);
    if (all.some(({ up }) => up) && !all.some((one) => one.isUntried || one.prefersOtherRun))
      this.step("welcomed");
  }

  forget(name: string): void {
    this.#deferredHellos.delete(name);
    this.#countedRuns.delete(name);
  }

  /** Acts on the refusal that a member has given at `address`. */
  refusedBy({ address: recorded, name }: Link, reason: Reason, address: string): void {
    if (reason.code === "RECOVERED") this.#stopIfRecovered(name, address, reason.otherClusterId);
    this.#options.formation.refusals.refusedBy(name, reason);
    this.noteCluster(name, recorded, reason.otherClusterId);
    if (reason.code === "REMOVED") this.#options.onRemoved();
    if (reason.cause === "copy" && address === recorded) this.step("toldCopy");
  }

  /** Reports a node that runs in another cluster than this one (R33). */
  noteCluster(name: string, peer: string, clusterId: string | null): void {
    const { formation, logger } = this.#options;
    if (!formation.formed || clusterId === null || clusterId === formation.record.clusterId) return;
    const member = { name, peer, clusterId };
    const isReplaced = formation.record.replaces?.includes(clusterId) === true;
    if (formation.foreign.met(member, isReplaced)) logger.error(member, foreignWarning([member]) ?? "");
  }

  /** Advances this node's role, and records on disk when it becomes a copy or ceases to be one. */
  step(event: RoleEvent): void {
    const { formation, logger, onCopyChanged, onFailed, onRoleChanged, options } = this.#options;
    const before = this.#role;
    this.#role = nextRole(before, event);
    if (this.#role === before) return;
    onRoleChanged();
    if (before !== "member" && this.#role !== "member") return;
    logger.warn(this.whyCopy ?? `the members now count this ${options.name}, so it is no longer a copy`);
    onCopyChanged?.();
    try {
      if (this.#role === "member") forgetCopy(options.dataDir);
      else saveCopy(options.dataDir, formation.record, this.runId);
    } catch (error) {
      onFailed(error);
    }
  }

  #judge(peer: PeerIdentity, evidence: string | null, isFromRecordedAddress: boolean): Verdict {
    const { formation, links, watermarks } = this.#options;
    const link = links.get(peer.name);
    const isMember =
      formation.formed && peer.clusterId === formation.record.clusterId && link?.serverId === peer.serverId;
    return judge(this.#role, isMember ? link.lanes.control.presence : { state: "notAMember" }, {
      run: peer,
      isFromRecordedAddress,
      isCommand: isCommand(peer),
      isProvenCopy: this.#provenCopies.includes(peer.runId ?? ""),
      isBelowItsWatermark: (peer.logEnd?.index ?? Infinity) < watermarks.indexOf(peer.serverId),
      wouldStopThisNode: evidence !== null || hasMissedRemoval(formation.record, peer),
    });
  }

  #judgeDeferredHello(name: string, member: Presence): void {
    const { evidence = null, peer } = this.#deferredHellos.get(name) ?? {};
    this.#deferredHellos.delete(name);
    if (peer === undefined || (member.state === "atRecordedAddress" && isOtherRun(peer, member.run))) return;
    try {
      this.#believe(peer, null, evidence);
    } catch (error) {
      this.#options.onFailed(error);
    }
  }

  /** Lets `formation` check and store a peer. With evidence of lost data, this node fails before it can vote (R27). */
  #believe(peer: PeerIdentity, address: string | null, evidence: string | null): PeerRefusal | null {
    const { cut, formation, onFailed, options, watermarks } = this.#options;
    const refused = formation.meet(peer, address);
    if (refused !== null) {
      this.noteCluster(peer.name, address ?? peer.advertisePeer, peer.clusterId);
      return refused;
    }
    formation.foreign.forget(peer.name);
    if (address !== null || this.hasTried(peer)) watermarks.meet(peer);
    if (!isCommand(peer) && peer.clusterId !== null) {
      this.#countedRuns.set(peer.name, peer);
      cut((other) => other.name === peer.name && !this.counts(other));
    }
    if (evidence === null) return null;
    try {
      formation.foundOlder(evidence);
    } finally {
      onFailed(new OlderCopyError(options.dataDir, formation.record, evidence));
    }
    const message = `the data directory of ${options.name} is an older copy: ${evidence}`;
    return { code: "OLDER_COPY", message };
  }

  /** Stops this node if a recovery has replaced its cluster. Only a member at its committed address is believed (R38). */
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

/** Returns whether the peer is a command such as `recover`, which only asks. Unlike a node, it sends no watermarks. */
function isCommand({ floors = [] }: PeerIdentity): boolean {
  return floors.length === 0;
}

/**
 * Returns a refusal with the code WRONG_NODE. Any other code would make some versions of the refused node fail their
 * liveness probe.
 */
function refusal(message: string): PeerRefusal {
  return { code: "WRONG_NODE", message };
}
