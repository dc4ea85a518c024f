import { simulator } from "@raftkv/base";
import { LOG_FORMAT_BASE } from "@raftkv/fsm";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { serverId } from "raft-ts";
import type { Answered } from "../../group/members/view.js";
import { restoreCommand } from "../../settings/backup/backup-location.js";
import { whyNotFound } from "../../settings/founding.js";
import { formatHostPort } from "../../settings/host-port.js";
import { clusterIdOf } from "../../data-dir/identity.js";
import { hasHadCluster } from "../../data-dir/records/cluster-file.js";
import type { MemberRecord, NodeRecord, RestoredFrom } from "../../data-dir/records/node-record.js";
import type { NodeOptions } from "../../settings/node-options.js";
import { Callers } from "./callers.js";
import { NOT_THEIRS, checkPeer, otherCluster } from "./check-peer.js";
import { quietMsOf } from "../../settings/quiet.js";
import { AddressBook } from "./address-book.js";
import { ForeignMembers } from "./foreign-members.js";
import { DrillGuard } from "./drill-guard.js";
import { Founding, hasSameFounders } from "./founding.js";
import { hasMissedRemoval, identityOf, lists } from "./member-lists.js";
import { withPeer } from "./member-records.js";
import type { PeerRefusal, Refused } from "./peer-refusals.js";
import { Roster } from "./roster.js";
import type { RosterContext } from "./roster.js";
import { isSetUpFor } from "./unrelated-nodes.js";
import { Successors, isEmptyWithAuto } from "./successors.js";
import type { WhyNotReplaced } from "./successors.js";
import { waitOf } from "./wait.js";
import type { FormingFacts, Wait } from "./wait.js";

export interface FormationContext extends RosterContext {
  /** The newest log format that this node supports. */
  readonly logFormat: number;
  /** Called once, when this node knows its cluster and may take part in Raft. */
  readonly onFormed: () => void;
  /** Called before the cluster has formed, when the peers must hear this node's identity again. */
  readonly onIdentity: () => void;
  readonly onFailed: (error: unknown) => void;
  readonly whyNotReplaced: WhyNotReplaced;
}

/**
 * Forms or joins a cluster through handshakes with peers (R25). Every node picks a random server id, and takes part in
 * a new cluster only after all other members have confirmed that they stored that id. A member whose disk was wiped
 * returns with a different id and is rejected, so it cannot vote twice in a term or forget an acknowledged entry.
 *
 * Every handshake ends in `meet`, which updates what this node knows. `waitOf` then decides whether the cluster forms.
 *
 * The initial members are called *founders*. Three things can keep an empty node from founding a cluster: members of an
 * existing cluster that contact it (`callers`), a backup that may have to be restored first (`hold`), and the rules of
 * --auto (`#founding`, which is null without that flag).
 *
 * The base class, `Roster`, holds `record` (the contents of node.json), the members and `hold`. Its `save` stores a new
 * record, and its `take` adopts a peer's cluster and members. A record and a peer's identity share two fields:
 * - `clusterId` is null until the node has a cluster. The node is then `formed`.
 * - `membersIndex` is the log index of the member list. It is 0 while the list is still that of the founders.
 *
 * `lists(peer, record)` says whether the peer has stored this node's server id, and `clusterIdOf(record)` is the id of
 * the cluster that the record's members would found.
 */
export class Formation extends Roster {
  readonly foreign = new ForeignMembers();
  /**
   * A silent caller keeps counting only for a plain founder. With --auto, `Founding` remembers the callers instead, and
   * a restored node is meant to take their cluster's place.
   */
  readonly callers: Callers = new Callers(
    () => this.#formWhenComplete(),
    () => this.#founding === null && !this.isJoining && this.record.restored === null,
  );
  readonly #founding: Founding | null;
  /** The empty servers that answer in the place of members that have lost their data (R30). */
  readonly #successors: Successors;
  readonly #hadCluster: boolean;
  readonly #options: NodeOptions;
  readonly #drillGuard = new DrillGuard();
  readonly #context: FormationContext;
  readonly #addressBook: AddressBook;
  /** The names of the members that have confirmed storing this node's id. */
  readonly #confirmedBy = new Set<string>();

  /** The server that answered at each member's address, by name. Answers can arrive before this node's log is open. */
  readonly #answered = new Map<string, Answered>();
  /** What each server said of itself in its last handshake, by server id. */
  readonly #abilities = new Map<string, Pick<PeerIdentity, "logFormat" | "quietMs"> & { isAuto: boolean }>();
  /** The cluster's log format according to the applied entries. Peers that do not support the format are rejected. */
  #logFormat = LOG_FORMAT_BASE;
  #hasStarted = false;

  constructor(options: NodeOptions, record: NodeRecord, context: FormationContext) {
    super(options, record, context);
    this.#options = options;
    this.#context = context;
    this.#hadCluster = hasHadCluster(options);
    this.#addressBook = new AddressBook(options.initialCluster);
    this.#founding = options.auto === true ? new Founding(record) : null;
    this.#successors = new Successors(context.whyNotReplaced);
    this.#abilities.set(record.serverId, {
      logFormat: context.logFormat,
      quietMs: quietMsOf(options),
      isAuto: options.auto === true,
    });
  }

  /** The only cluster that this node may join, or null. A node that has one never forms a cluster (R31). */
  get wantedClusterId(): string | null {
    return this.#options.clusterId ?? this.record.rejoins ?? null;
  }

  /** The `--cluster-file` that shows that this empty node has had a cluster, or null. It then forms none (R33). */
  get lostCluster(): string | null {
    const isEmpty = !this.formed && this.record.restored === null;
    return isEmpty && this.#hadCluster ? (this.#options.clusterFile ?? null) : null;
  }

  get restoreCommand(): string {
    return restoreCommand(this.#options.backupTo);
  }

  get isJoining(): boolean {
    const isTiedToCluster = (this.wantedClusterId ?? this.lostCluster) !== null;
    return this.record.start === "join" || isTiedToCluster || this.#founding?.seesCluster === true;
  }

  /** The names of the members that have not connected yet, or have not confirmed this node's id. */
  get missing(): string[] {
    return this.record.members
      .filter(({ name }) => name !== this.record.name)
      .filter((member) => member.serverId === null || !this.#confirmedBy.has(member.name))
      .map((member) => member.name);
  }

  get wait(): Wait {
    return waitOf(this.#facts());
  }

  /** The refusal that keeps this node out of its cluster, or null. */
  get refusal(): Refused | null {
    return this.refusals.of(this.record, this.wait);
  }

  get logFormat(): number {
    return this.#logFormat;
  }

  /** Records a new log format. Peers that do not support it are disconnected. */
  logFormatRaised(format: number): void {
    this.#logFormat = format;
    this.#context.onMembers();
  }

  /** Returns the newest log format that a server supports, or null if it has not connected yet. */
  logFormatOf(id: string): number | null {
    return this.#abilities.get(id)?.logFormat ?? null;
  }

  /** Returns the pause between an idle leader's heartbeats that a server accepts, or 0 if it wants the usual pace. */
  quietMsOf(id: string): number {
    return this.#abilities.get(id)?.quietMs ?? 0;
  }

  runsWithAuto(id: string): boolean {
    return this.#abilities.get(id)?.isAuto === true;
  }

  /** Returns the id of an empty server that has recently answered in this member's place, or null (R30). */
  successorOf(name: string): string | null {
    const member = this.members.find((one) => one.name === name);
    return member === undefined ? null : this.#successors.of(member);
  }

  /** Returns the server that last answered when this node dialled the member, or null. */
  answered(name: string): Answered | null {
    return this.#answered.get(name) ?? null;
  }

  /** Returns the address that a server advertises, or null if there is no sign that it has moved. */
  runsAt(id: string): string | null {
    return id === this.record.serverId
      ? formatHostPort(this.#options.advertisePeer)
      : this.#addressBook.said(id);
  }

  /** Returns the addresses at which a member may be found, other than its recorded one. */
  elsewhere(member: MemberRecord): string[] {
    return this.#addressBook.elsewhere(member);
  }

  /**
   * Returns the identity that this node sends in every handshake. With --auto, founders exchange their ids in numbered
   * rounds, and start a new round if one of them loses its disk (see `Founding`).
   */
  identity(): PeerIdentity {
    const { members, round = 0 } = this.record;
    return {
      ...identityOf(this.record, this.#options, this.#context.logFormat),
      members: this.#addressBook.asHeard(members),
      ...(this.#founding === null ? {} : { auto: { round, nextRound: this.#founding.nextRound } }),
      ...(this.voters === 0 ? {} : { voters: this.voters }),
    };
  }

  /** Forms a single-node cluster, at once or after listening for the members of an existing one (R33). */
  start(listensFirst: boolean): void {
    this.#hasStarted = true;
    if (listensFirst) this.callers.listen();
    this.#formWhenComplete();
  }

  /**
   * Ends the hold, because the backup location is empty or this node has restored it. The record is written last (B11).
   */
  release(restored: RestoredFrom | null): void {
    if (restored !== null) {
      const { rejoins: _, ...record } = this.record;
      this.save({ ...record, start: "init", restored });
      this.#confirmedBy.clear();
    }
    this.hold.reason = null;
    if (!this.#hasStarted) return;
    this.#context.onIdentity();
    this.#formWhenComplete();
  }

  /**
   * Checks a peer's identity and stores it durably. Returns the reason to reject the peer, or null.
   * @param address the address that this node dialled, or null if the peer dialled.
   */
  meet(peer: PeerIdentity, address: string | null = null): PeerRefusal | null {
    if (hasMissedRemoval(this.record, peer)) this.#context.onRemoved();
    if (this.members.some(({ name }) => name === peer.name)) this.refusals.met(peer);
    // A cluster also probes the nodes that it has removed. That must not keep them from founding a new cluster.
    if (this.#isOutsiderTo(peer) && !peer.members.some(({ name }) => name === this.record.name))
      return NOT_THEIRS;
    this.#noteSignsOfCluster(peer);
    const isClaimed = this.#isOutsiderTo(peer) && this.wantedClusterId === null;
    const drill = isClaimed ? this.#drillGuard.check(this.record, peer) : null;
    if (drill !== null) this.#founding?.metCluster(this.record, peer);
    // This refusal must not fail the liveness probe of a node that waits for its own cluster.
    if (drill !== null) return drill;
    const wrongCluster = otherCluster(this, peer);
    if (wrongCluster !== null) return this.#reject(peer, wrongCluster);
    this.#adopt(peer, address);
    // An empty node welcomes the members of an existing cluster, so that their leader learns who answers here (R30).
    if (this.#founding?.metCluster(this.record, peer) === true) {
      this.refusals.welcomedCluster();
      return null;
    }
    const refusal = this.#check(peer, address);
    if (refusal !== null) return this.#reject(peer, refusal);
    this.#accept(peer, address);
    return null;
  }

  /** Notes what the peer reveals about an existing cluster. That counts even if the peer is then rejected. */
  #noteSignsOfCluster(peer: PeerIdentity): void {
    if (this.#isOutsiderTo(peer)) this.callers.called(peer, this.record.name);
    if (!this.formed && peer.clusterId === null) this.callers.emptied(peer);
    this.hold.met(peer);
    // The peer's cluster was founded with this node, so its backup is no reason for this node to wait.
    if (this.hold.reason !== null && peer.clusterId === clusterIdOf(this.record)) this.hold.reason = null;
  }

  /** Whether this node has no cluster, and the peer has one that does not list this node's server id. */
  #isOutsiderTo(peer: PeerIdentity): boolean {
    return !this.formed && peer.clusterId !== null && !lists(peer, this.record);
  }

  #reject(peer: PeerIdentity, refusal: PeerRefusal): PeerRefusal {
    if (!this.formed && peer.clusterId !== null) this.refusals.refusedCluster(refusal);
    // The peer may have restarted with a different member list, which voids its earlier confirmation.
    if (this.serverIdOf(peer.name) === peer.serverId) this.#confirmedBy.delete(peer.name);
    simulator?.mark("a removed member that still runs is refused", refusal.code === "REMOVED");
    simulator?.mark("a member with a wiped disk is refused", refusal.code === "IDENTITY_CHANGED");
    return refusal;
  }

  /** Records a peer that has passed the checks, and counts its confirmation if the cluster is still forming. */
  #accept(peer: PeerIdentity, address: string | null): void {
    const { logFormat, quietMs = 0 } = peer;
    this.#abilities.set(peer.serverId, { logFormat, quietMs, isAuto: peer.auto !== undefined });
    if (address !== null) {
      const { advertiseClient: client, serverId: id } = peer;
      this.#answered.set(peer.name, { id: serverId(id), peer: address, client });
    }
    this.#remember(peer);
    this.#learnReplaced(peer);
    this.#learnAddresses(peer, address);
    if (this.formed) return;
    const confirms = this.#founding === null ? lists(peer, this.record) : hasSameFounders(this.record, peer);
    if (confirms) this.#confirmedBy.add(peer.name);
    this.#formWhenComplete(peer.clusterId === clusterIdOf(this.record) ? peer : null);
  }

  /** Applies `checkPeer`, and then the rules of --auto for a peer that has no cluster. */
  #check(peer: PeerIdentity, address: string | null): PeerRefusal | null {
    const basicRefusal = checkPeer(this, peer);
    if (this.formed) return this.#checkSuccessor(peer, address, basicRefusal);
    if (this.#founding === null || peer.clusterId !== null) return basicRefusal;
    return this.#checkFounder(this.#founding, peer, basicRefusal);
  }

  /** An empty peer with --auto that has a member's name but another id is judged as that member's successor. */
  #checkSuccessor(
    peer: PeerIdentity,
    address: string | null,
    basicRefusal: PeerRefusal | null,
  ): PeerRefusal | null {
    const member = this.members.find(({ name }) => name === peer.name);
    const isSuccessor = basicRefusal?.code === "IDENTITY_CHANGED" && isEmptyWithAuto(peer);
    // A learner may be too far behind to tell the empty server what happens next.
    if (!isSuccessor || !this.isVoter || member === undefined) return basicRefusal;
    const isVouchedFor = this.#options.peerCertificates !== null || isSetUpFor(this.identity(), peer);
    return this.#successors.meet(peer, member, address, isVouchedFor);
  }

  /** Meeting another founder may start a new round, which voids all confirmations and changes this node's identity. */
  #checkFounder(
    founding: Founding,
    peer: PeerIdentity,
    basicRefusal: PeerRefusal | null,
  ): PeerRefusal | null {
    const nextRoundBefore = founding.nextRound;
    const verdict = founding.metFounder(this.record, peer, basicRefusal);
    const renewedRecord = founding.renewed(this.record);
    if (renewedRecord !== null) {
      this.save(renewedRecord);
      this.#confirmedBy.clear();
    }
    if (renewedRecord !== null || founding.nextRound !== nextRoundBefore) this.#context.onIdentity();
    return verdict;
  }

  /** Learns addresses from a peer that dialled this node by mistake, as happens when two members swap addresses. */
  overhear(peer: PeerIdentity): void {
    if (checkPeer(this, peer) === null) this.#learnAddresses(peer, null);
  }

  /** An empty node may have joined a drill's copy that called it, so only one that was told its cluster does this (R38). */
  #learnReplaced({ clusterId, replaces }: PeerIdentity): void {
    // An empty list stops nobody, and marks every member of a copy as such.
    const trusted = replaces?.length === 0 ? this.record.clusterId : this.record.rejoins;
    if (replaces !== undefined && this.record.replaces === undefined && clusterId === trusted)
      this.save({ ...this.record, replaces });
  }

  /** Only members of this cluster are trusted to report addresses (R25). */
  #learnAddresses(peer: PeerIdentity, address: string | null): void {
    if (!this.formed || peer.clusterId !== this.record.clusterId || this.member(peer.serverId) === null)
      return;
    const alternativeAddresses = (): string =>
      JSON.stringify(this.members.map((member) => this.elsewhere(member)));
    const before = alternativeAddresses();
    this.#addressBook.heard(peer, this.identity(), address);
    if (alternativeAddresses() !== before) this.#context.onMembers();
  }

  /** Adopts a peer's member list that contains this server, if the list is newer or this node is joining. */
  #adopt(peer: PeerIdentity, address: string | null): void {
    const { clusterId, membersIndex, start } = this.record;
    if (peer.clusterId === null || !lists(peer, this.record)) return;
    // With --auto, a founder whose cluster has formed without waiting for it forms that same cluster.
    if (clusterId === null && this.#founding !== null && peer.membersIndex === 0) {
      if (address === null && !this.#founding.trustsCaller(this.record, peer)) return;
      simulator?.mark("a founder adopts the cluster that another one has formed");
      // Only a peer with --auto proves that all founders hold this list, and so cannot be part of another cluster (R31).
      if (peer.auto !== undefined && hasSameFounders(this.record, peer)) this.#form(peer);
      return;
    }
    // An initial member normally forms the cluster with the other initial members. If the cluster's membership has
    // already changed, some of them may be gone, so this node joins like a new one.
    const joins = clusterId === null && (start === "join" || peer.membersIndex > 0);
    const hasNewerList = peer.clusterId === clusterId && peer.membersIndex > membersIndex;
    if (joins) {
      // A joining node starts with an empty configuration, and learns the voters from the leader's log (R21).
      this.take(peer, "join");
      this.#context.onFormed();
    } else if (hasNewerList) this.take(peer, start);
  }

  /** Stores the peer's server id and client address in node.json, if they are new. */
  #remember(peer: PeerIdentity): void {
    const members = withPeer(this.record, peer);
    if (members === null) return;
    this.save({ ...this.record, members });
    this.#context.onMembers();
    const isComplete = this.record.members.every(({ serverId: id }) => id !== null);
    if (this.#founding !== null && !this.formed && isComplete) this.#context.onIdentity();
  }

  #facts(): FormingFacts {
    return {
      isFormed: this.formed,
      holdReason: this.hold.reason,
      holdSeesCluster: this.hold.seesCluster,
      wantedClusterId: this.wantedClusterId,
      lostCluster: this.lostCluster,
      isJoining: this.isJoining,
      isRestored: this.record.restored !== null,
      callers: this.callers.names,
      isListening: this.callers.isListening,
      missing: this.missing,
      isRoundGivenUp: this.#founding?.hasGivenUp(this.record) === true,
    };
  }

  /** @param formedPeer another founder that has formed the cluster already, if this node has met one. */
  #formWhenComplete(formedPeer: PeerIdentity | null = null): void {
    // Callers cannot stop a cluster that another founder has formed with this node's confirmation.
    const withoutCallers = formedPeer === null ? {} : { callers: [], isListening: false };
    if (waitOf({ ...this.#facts(), ...withoutCallers }).kind !== "nothing") return;
    // Only now does a node with --auto know that it founds a cluster, and replaces no member of one.
    const refusal = formedPeer === null && this.record.restored === null ? whyNotFound(this.#options) : null;
    if (refusal === null) this.#form(formedPeer ?? this.identity());
    else this.#context.onFailed(refusal);
  }

  #form({ initialAuth }: PeerIdentity): void {
    const clusterId = clusterIdOf(this.record);
    this.save({ ...this.record, start: "init", clusterId, ...(initialAuth && { initialAuth }) });
    this.#context.onFormed();
  }
}
