import type { CommandResult } from "@raftkv/fsm";
import type { DataMessage, LeaderHint, LeaderLeases, PeerFrame, PeerMessage } from "@raftkv/protocol";
import type { LogIndex, RaftEvent, RaftStatus, Ready, ServerId, StorageWrite, Term } from "raft-ts";
import { setImmediate } from "@raftkv/protocol/timers";
import type { GroupHost } from "./group-host.js";
import { assembleGroup } from "./group-parts.js";
import type { GroupParts, RecoveredGroup } from "./group-parts.js";
import type { Healing } from "./healing/healing.js";
import { incoming } from "./incoming.js";
import { isOwn } from "./leader-duties.js";
import type { Leadership } from "./leadership.js";
import { leasesOf } from "./members/leases.js";
import type { Members } from "./members/members.js";
import { monotonicMicros } from "./monotonic-clock.js";
import type { PendingReads, ReadRequest } from "./pending-reads.js";
import type { Pace } from "./raft-options.js";
import type { GroupData } from "./replica/group-data.js";
import type { LeaderCalendar } from "./time/leader-calendar.js";
import type { LogProposal } from "./writes/log-proposal.js";
import { STOPPING, notLeader, rejected } from "../base/refusals.js";

/**
 * The event loop of one Raft group: everything that arrives within one turn of Node's loop is stepped, then one Ready
 * is taken and carried out. So a burst of proposals is one batch, one fsync, and one message to each follower.
 * Nothing is awaited between reading the core's state and acting on it (R16).
 */
export class Group {
  readonly members: Members;
  readonly time: LeaderCalendar;
  /** Null at a witness (R24). */
  readonly data: GroupData | null;
  /** Null at a witness. */
  readonly healing: Healing | null;
  readonly #host: GroupHost;
  readonly #parts: GroupParts;
  #turnScheduled = false;
  #stopped = false;
  #committed = 0;

  constructor(host: GroupHost, recovered: RecoveredGroup) {
    this.#host = host;
    this.#parts = assembleGroup(host, recovered, {
      isStopped: () => this.#stopped,
      schedule: () => this.#schedule(),
      step: (event) => this.happened(event),
      receive: (message) => this.#receive(message, monotonicMicros()),
      onPersisted: (write) => this.#persisted(write),
      onResult: (index, term, result) => this.#answer(index, term, result),
      onApplied: (index, entries, bytes) => this.#applied(index, entries, bytes),
      onInstalled: (index) => this.#installed(index),
      onHealing: () => this.#healingBegan(),
      onFailed: (error) => this.#fail(error),
    });
    this.members = this.#parts.members;
    this.time = this.#parts.time;
    this.data = this.#parts.data;
    this.healing = this.#parts.healing;
  }

  get status(): RaftStatus {
    return this.#parts.raft.status();
  }

  get term(): Term {
    return this.#parts.leadership.term ?? this.status.currentTerm;
  }

  get appliedIndex(): LogIndex {
    return this.#parts.applier.appliedIndex;
  }

  /** See `AppliedSurvey.firstReadIndex`. */
  get firstReadIndex(): LogIndex | null {
    return this.#parts.reads.firstReadIndex;
  }

  /** The leader's log time, at others that of the last entry applied (F5). */
  get logTimeMs(): number {
    return this.#parts.duties.logTimeMs();
  }

  /** The newest format of the log that every member understands; null while that is not known. */
  get formatOfAll(): number | null {
    return this.#parts.duties.formatOfAll;
  }

  /** Commands of clients that were applied since the start. */
  get commandsCommitted(): number {
    return this.#committed;
  }

  get pendingWrites(): number {
    return this.#parts.writes.size;
  }

  get pendingReads(): number {
    return this.#parts.reads.size;
  }

  /** The log's disk has finished nothing for long while the others commit, so they could elect another leader. */
  get isStalled(): boolean {
    return this.#parts.logWrites.isStalled && this.status.commitIndex > this.status.durableIndex;
  }

  get pace(): Pace {
    return this.#parts.pace;
  }

  get leaderLeases(): LeaderLeases {
    return leasesOf(this.status, monotonicMicros());
  }

  /** Reads that a lease granted since the start, and how often it had ended before the answer (R19). */
  get leaseReads(): PendingReads["leases"] {
    return this.#parts.reads.leases;
  }

  get elections(): Leadership["elections"] {
    return this.#parts.leadership.elections;
  }

  /** The index of the last checkpoint since the start; null before the first. */
  get checkpointIndex(): LogIndex | null {
    return this.#parts.checkpointer.lastIndex;
  }

  get leader(): LeaderHint | null {
    return this.#parts.leadership.leader;
  }

  /** Whether this server leads at this moment, as the core has it. */
  get leads(): boolean {
    return !this.#stopped && this.#parts.raft.isLeader;
  }

  /** False at a witness (R24). */
  get hasData(): boolean {
    return this.data !== null;
  }

  propose(proposal: LogProposal): void {
    if (this.#stopped) {
      proposal.refused(STOPPING);
      return;
    }
    this.#parts.arriving.add(proposal);
    this.#schedule();
  }

  read(request: ReadRequest): void {
    if (this.#stopped) request.refused();
    else this.#parts.reads.add(request);
    this.#schedule();
  }

  /** A client is about to read this replica, so committed entries are applied without delay for a while. */
  willRead(): void {
    this.#parts.readers.noteRead();
    this.#parts.applier.hurry();
  }

  /** Has a majority confirm the read even if there is a lease, as when the lease ended before the answer was ready (R19). */
  readByMajority(request: ReadRequest): void {
    if (this.#stopped) request.refused();
    else this.#parts.reads.addByMajority(request);
    this.#schedule();
  }

  /**
   * Steps the messages of a peer.
   * @throws {FrameError | BadEntriesError} the bytes are not what they claim to be: the connection is cut (C6).
   */
  receive(frame: PeerFrame): void {
    if (this.#stopped) return;
    // The clock is read after all of them arrived, so a promise to the leader never counts from too early (R19).
    const nowMicros = monotonicMicros();
    for (const received of frame.messages)
      if (!this.#parts.catchUp.holds(received)) this.#receive(received, nowMicros);
  }

  #receive(received: PeerMessage, nowMicros: number): void {
    const { bodies, outgoing, raft } = this.#parts;
    const message = incoming(received, { bodies, space: this.#host.space, hasData: this.hasData });
    if (message === null) return;
    outgoing.received(message);
    this.#step(() => raft.step({ kind: "receive", message }, nowMicros));
  }

  /** Takes a message about the data of a snapshot (R23), a replica's hash, how far a member has applied (R29), or its clock (F11). */
  dataMessage(from: ServerId, message: DataMessage): void {
    if (message.kind === "stateHash") this.data?.hashChecks.received(from, message);
    else if (this.#stopped) return;
    else if ("sentMs" in message) this.time.received(from, message);
    else if ("round" in message) this.#parts.reads.surveyed(from, message);
    else {
      this.data?.snapshots.message(from, message);
      this.healing?.message(from, message);
    }
  }

  /** Steps any other event: from a connection, an operator, or another part of the node. */
  happened(event: RaftEvent<LogProposal>): void {
    const { catchUp, raft } = this.#parts;
    if (event.kind === "connectionLost") {
      catchUp.connectionLost(event.peer);
      this.healing?.connectionLost(event.peer);
    }
    // These events mostly leave the core idle, and a turn for each would cost a follower three turns a batch.
    const isDone = event.kind === "applied" || event.kind === "persisted" || event.kind === "tick";
    this.#step(() => raft.step(event, monotonicMicros()), isDone);
  }

  /** Makes a checkpoint now; null when the group has stopped, or the checkpoint has failed. */
  async checkpoint(): Promise<LogIndex | null> {
    return this.#stopped ? null : this.#parts.checkpointer.now();
  }

  /**
   * Transfers leadership to the best placed member, if there is one (§3.10). It does nothing during another transfer, because the
   * core's refusal would be taken for the end of that one.
   */
  handOver(): void {
    if (this.status.transfer === null) this.happened({ kind: "transferLeadership", to: null });
  }

  /** `ticks`: how many have fallen due since the last call. */
  tick(nowMs: number, ticks: number): void {
    for (let left = ticks; left > 0; left -= 1) {
      this.happened({ kind: "tick" });
      this.#parts.logWrites.tick();
    }
    this.#parts.checkpointer.tick(nowMs);
    this.data?.tick(nowMs);
    this.healing?.tick(nowMs);
    this.members.tick(nowMs);
    this.time.tick(nowMs);
    this.#parts.writes.tick(nowMs);
    this.#parts.reads.tick(nowMs);
    this.#proposeOwn();
  }

  /** The node is broken: nothing more is stepped, sent or applied, and waiting requests are told what is known (W1, C4). */
  halt(): void {
    this.#stopped = true;
    this.#parts.catchUp.drop();
    this.data?.hashChecks.stop();
    void this.#parts.applier.stop();
    this.#abandon();
  }

  /** Takes no more in, and answers what waits with what is known of it (C4). */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#parts.catchUp.drop();
    await this.data?.stop();
    await this.#parts.applier.stop();
    this.#abandon();
    await this.#parts.checkpointer.idle();
  }

  /** Other members apply the writes that wait, the one that met the damage too: this one cannot say with what result (C1). */
  #healingBegan(): void {
    this.#parts.writes.abandon();
    this.#parts.reads.abandon();
    this.#host.onHealing();
  }

  #abandon(): void {
    this.#parts.arriving.abandon();
    this.#parts.writes.abandon();
    this.#parts.reads.abandon();
    this.members.abandon();
  }

  /** Runs an action on the core; an exception ends this server. With `skipsIdleTurn` no turn follows if the core is idle. */
  #step(action: () => void, skipsIdleTurn = false): void {
    if (this.#stopped) return;
    try {
      action();
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (!skipsIdleTurn || !this.#parts.raft.isIdle) this.#schedule();
  }

  #schedule(): void {
    if (this.#turnScheduled || this.#stopped) return;
    this.#turnScheduled = true;
    setImmediate(this.#turn);
  }

  readonly #turn = (): void => {
    this.#turnScheduled = false;
    if (this.#stopped) return;
    try {
      this.#stepArrivals();
      const ready = this.#parts.raft.ready();
      if (ready !== null) this.#carryOut(ready);
      this.members.observe();
      this.#parts.bodies.clear();
    } catch (error) {
      this.#fail(error);
    }
  };

  #proposeOwn(): void {
    const proposal = this.#parts.duties.next();
    if (proposal !== null) this.propose(proposal);
  }

  #stepArrivals(): void {
    const { arriving, raft, reads, writes } = this.#parts;
    const nowMicros = monotonicMicros();
    const proposals = arriving.take(writes.size);
    if (proposals !== null) raft.step({ kind: "propose", proposals }, nowMicros);
    const { byMajorityId, readId } = reads.takeTurn();
    if (readId !== null || byMajorityId !== null) this.willRead();
    if (readId !== null) raft.step({ kind: "read", readId }, nowMicros);
    if (byMajorityId !== null) raft.step({ kind: "readByMajority", readId: byMajorityId }, nowMicros);
  }

  /**
   * The order in here is a rule: the log gets the entries before anybody reads them, and a message that promises that something
   * is on disk waits for `#persisted` (R1).
   */
  #carryOut(ready: Ready<LogProposal>): void {
    const { applier, bodies, data, duties, leadership, logWrites, members } = this.#parts;
    const { outgoing, raft, reads, snapshotTasks, writes } = this.#parts;
    if (ready.softState !== null) {
      leadership.changed(ready.softState);
      if (!raft.isLeader) {
        data?.snapshots.notLeading();
        duties.ended();
      }
    }
    for (const appended of ready.appended) {
      if (appended.kind === "configuration") members.appended(appended.firstIndex, appended.term);
      if (appended.kind === "noop") duties.began(appended.firstIndex, appended.term);
      bodies.encode(appended, duties.stampMs());
      writes.add(appended);
    }
    const carryOutTasks = snapshotTasks.prepare(ready.snapshots);
    if (ready.write !== null) logWrites.write(ready.write);
    carryOutTasks(logWrites.lastSeq);
    outgoing.send(ready.sendNow);
    data?.snapshots.announced(ready.sendNow);
    if (ready.apply !== null) applier.add(ready.apply);
    for (const grant of ready.reads) reads.granted(grant, applier.appliedIndex);
    for (const rejection of ready.rejected) {
      if (rejection.kind === "read") reads.rejected(rejection.readId);
      else rejection.proposal.refused(rejected(rejection.reason, leadership.leader));
    }
    for (const refusal of ready.refused) {
      const { command, reason } = refusal;
      if (!members.refused(refusal))
        this.#host.logger.info({ command, reason }, `${command} was not carried out: ${reason}`);
    }
  }

  #persisted(write: StorageWrite): void {
    if (this.#stopped) return;
    this.#parts.outgoing.send(write.thenSend);
    this.happened({ kind: "persisted", writeSeq: write.writeSeq });
  }

  #applied(index: LogIndex, entries: number, bytes: number): void {
    this.#parts.checkpointer.applied(bytes, entries);
    this.#parts.reads.applied(index);
    this.#host.onApplied();
    this.#proposeOwn();
    this.happened({ kind: "applied", index });
  }

  #installed(index: LogIndex): void {
    this.#parts.writes.covered(index);
    this.#parts.reads.applied(index);
    this.#host.onApplied();
  }

  #answer(index: LogIndex, term: Term, result: CommandResult | null): void {
    this.#parts.duties.applied(index, term);
    if (result !== null && !isOwn(result)) this.#committed += 1;
    this.#parts.writes.applied(index, term, result, this.#lost);
  }

  /** Another leader's entry is committed in its place: it never happened, and may be sent again. */
  readonly #lost = (proposal: LogProposal): void => proposal.refused(notLeader(this.leader));

  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#host.onFailed(error);
  }
}
