import { countOwnVote, noteOwnDurable } from "./election.js";
import type { Proposal, RaftEvent } from "./event.js";
import { handleConnectionLost, handleRestarted } from "./fast-failover.js";
import { handleStoreDamaged, handleStoreRestored, mayRestoreStore } from "./healing.js";
import { invariant, unreachable } from "./invariant.js";
import { advanceTransfer, handleTransferLeadership } from "./leadership-transfer.js";
import { clockSeen, leaseHolds } from "./lease.js";
import {
  handleChangeLease,
  handleChangeMembership,
  handleLeaveJoint,
  leaveJointWhenCommitted,
  stepDownWhenRemoved,
} from "./membership.js";
import type { RaftOptions, RaftRestart } from "./options.js";
import { handlePropose } from "./propose.js";
import { advanceReads, handleRead, handleReadByMajority } from "./read-index.js";
import type { ReadGrant, Ready, SoftState } from "./ready.js";
import { receive } from "./receive.js";
import { handleUnreachable, replicateToAll } from "./replication.js";
import {
  expectsSnapshot,
  handleCompacted,
  handleSnapshotReceived,
  handleSnapshotReported,
} from "./snapshot.js";
import { startState } from "./start.js";
import type { RaftState } from "./state.js";
import { raftStatus } from "./status.js";
import type { RaftStatus } from "./status.js";
import { tick } from "./tick.js";
import { logIndex } from "./types.js";
import type { Configuration, IndexRange, LogBase, LogIndex, ServerId, Term } from "./types.js";
import { handOverFromWitness, witnessCompactable } from "./witness.js";

/**
 * One server of one Raft group. It takes events and produces effects, synchronously and with no clock, I/O or
 * randomness of its own. The caller, known as the *shell*, provides all of these. The shell must:
 * - step all events that have arrived, then call `ready()` once;
 * - keep the bodies of `appended` and received entries, because `write`, `sendNow` and `apply` refer to them;
 * - send the messages in `sendNow` at once;
 * - persist each `write` in order, and once it is on disk, send its `thenSend` and step `persisted`;
 * - apply the entries in `apply` in order, even while writes are in flight, and then step `applied`;
 * - perform the tasks in `snapshots` in order, before the `apply` of the same Ready;
 * - send the snapshot data after each `installSnapshot` that has `withData` set, then step `snapshotReported`;
 * - never call `step` again after a failed write (R17, W1).
 */
export class Raft<P extends Proposal = Proposal> {
  readonly #state: RaftState<P>;
  /** The values that the shell already knows. A Ready includes them only when they have changed. */
  #reportedSoftState: SoftState;
  #reportedCompactable: LogIndex;

  constructor(options: RaftOptions, restart: RaftRestart) {
    this.#state = startState<P>(options, restart);
    this.#reportedSoftState = { role: "follower", currentTerm: this.#state.currentTerm, leader: null };
    this.#reportedCompactable = this.#state.log.base.index;
  }

  /**
   * Processes one event. Its effects are collected until `ready()` is called.
   * @param nowMicros a monotonic clock in whole microseconds, above 0, read after the event happened. Pass it on
   *   every step or on none. Without it, leases are never used (R19).
   * @throws {InvariantViolation} on a bug in the core or the shell. The process must exit (C6).
   */
  step(event: RaftEvent<P>, nowMicros: number | null = null): void {
    const state = this.#state;
    clockSeen(state, nowMicros);
    switch (event.kind) {
      case "tick":
        tick(state);
        break;
      case "receive":
        receive(state, event.message);
        break;
      case "propose":
        handlePropose(state, event.proposals);
        break;
      case "persisted":
        this.#persisted(event.writeSeq);
        break;
      case "applied":
        this.#applied(event.index);
        break;
      case "read":
        handleRead(state, event.readId);
        break;
      case "readByMajority":
        handleReadByMajority(state, event.readId);
        break;
      case "unreachable":
        if (state.role === "leader") handleUnreachable(state, event.peer);
        break;
      case "connectionLost":
        handleConnectionLost(state, event.peer);
        break;
      case "restarted":
        handleRestarted(state);
        break;
      case "transferLeadership":
        handleTransferLeadership(state, event.to);
        break;
      case "changeMembership":
        handleChangeMembership(state, event.change);
        break;
      case "leaveJoint":
        handleLeaveJoint(state);
        break;
      case "changeLease":
        handleChangeLease(state, event.lease);
        break;
      case "compacted":
        handleCompacted(state, event.index);
        break;
      case "snapshotReceived":
        handleSnapshotReceived(state, event.from, event.term, event.base);
        break;
      case "snapshotReported":
        handleSnapshotReported(state, event.peer, event.ok);
        break;
      case "storeDamaged":
        handleStoreDamaged(state);
        break;
      case "storeRestored":
        handleStoreRestored(state, event.index);
        break;
      default:
        unreachable(event);
    }
    if (state.role === "leader") this.#leaderDuties();
  }

  /** Returns the effects collected since the last call, or null if there are none. */
  ready(): Ready<P> | null {
    const state = this.#state;
    const { log, outbox } = state;
    advanceReads(state);
    if (state.role === "leader") replicateToAll(state);
    const softState = this.#takeSoftState();
    const apply = this.#takeApply();
    const compactable = this.#takeCompactable();
    if (softState === null && apply === null && compactable === null && outbox.isEmpty) return null;
    // `takeWrite` must come first, because it can release held-back messages into `sendNow`.
    const write = outbox.takeWrite(log);
    return {
      softState,
      appended: outbox.takeAppended(),
      sendNow: outbox.takeSendNow(),
      write,
      apply,
      reads: outbox.takeReads(),
      rejected: outbox.takeRejected(),
      refused: outbox.takeRefused(),
      snapshots: outbox.takeSnapshots(),
      compactable,
    };
  }

  status(): RaftStatus {
    return raftStatus(this.#state);
  }

  termAt(index: LogIndex): Term | null {
    return this.#state.log.termAt(index);
  }

  /** Returns the log base for a compaction or snapshot at `index`, or null if `index` is outside the log. */
  baseAt(index: LogIndex): LogBase | null {
    return this.#state.log.baseAt(index);
  }

  /** Whether a granted read may still be answered. Call this after reading the value, since leases expire (R19). */
  leaseHolds(grant: ReadGrant, nowMicros: number): boolean {
    return leaseHolds(this.#state, grant, nowMicros);
  }

  /** Whether to accept chunks of a snapshot that `from` began to send in `sentTerm` (R23). */
  expectsSnapshot(from: ServerId, sentTerm: Term): boolean {
    return expectsSnapshot(this.#state, from, sentTerm);
  }

  /** Whether a snapshot at `index` may replace the damaged store now, while the log is kept (R26). */
  mayRestoreStore(index: LogIndex): boolean {
    return mayRestoreStore(this.#state, index);
  }

  /** If true, `ready()` would return null. Always false on a leader, a candidate or a witness. */
  get isIdle(): boolean {
    const { applyFrom, commitIndex, followerReads, log, options, outbox, role } = this.#state;
    if (role !== "follower" || log.configuration.witnesses.includes(options.id)) return false;
    if (this.#hasSoftStateChanged()) return false;
    return outbox.isEmpty && applyFrom > commitIndex && followerReads.waiting.length === 0;
  }

  get isLeader(): boolean {
    return this.#state.role === "leader";
  }

  /** The latest configuration in the log (R21). A change always produces a new object. */
  get configuration(): Configuration {
    return this.#state.log.configuration;
  }

  get configurationIndex(): LogIndex {
    return this.#state.log.configurationIndex;
  }

  get commitIndex(): LogIndex {
    return this.#state.commitIndex;
  }

  /** @internal The size of the entries that the state machine has yet to store. */
  get unappliedBytes(): number {
    return this.unappliedBytesAbove(0);
  }

  /** @internal */
  unappliedBytesAbove(index: number): number {
    const { appliedIndex, log } = this.#state;
    const from = Math.max(index, appliedIndex, log.base.index) + 1;
    return from > log.lastIndex ? 0 : log.bytesIn(from as LogIndex, (log.lastIndex + 1) as LogIndex);
  }

  #leaderDuties(): void {
    const state = this.#state;
    leaveJointWhenCommitted(state);
    handOverFromWitness(state);
    // `handOverFromWitness` may have made this server step down.
    if (state.role !== "leader") return;
    advanceTransfer(state);
    stepDownWhenRemoved(state);
  }

  #persisted(writeSeq: number): void {
    const state = this.#state;
    const hardState = state.outbox.persisted(writeSeq);
    if (hardState !== null) {
      state.durableTerm = hardState.currentTerm;
      state.durableVote = hardState.votedFor;
      countOwnVote(state);
    }
    if (state.role === "leader") noteOwnDurable(state);
  }

  #applied(index: LogIndex): void {
    const state = this.#state;
    invariant(index < state.applyFrom, "only what was handed out is applied");
    // A snapshot installed in the meantime may already have advanced the index further (R23).
    if (index > state.appliedIndex) state.appliedIndex = index;
  }

  #takeApply(): IndexRange | null {
    const state = this.#state;
    const to = logIndex(state.commitIndex + 1);
    if (state.applyFrom >= to) return null;
    const range: IndexRange = { from: state.applyFrom, to };
    state.applyFrom = to;
    return range;
  }

  #hasSoftStateChanged(): boolean {
    const { role, currentTerm, leader } = this.#state;
    const before = this.#reportedSoftState;
    return before.role !== role || before.currentTerm !== currentTerm || before.leader !== leader;
  }

  #takeSoftState(): SoftState | null {
    if (!this.#hasSoftStateChanged()) return null;
    const { role, currentTerm, leader } = this.#state;
    this.#reportedSoftState = { role, currentTerm, leader };
    return this.#reportedSoftState;
  }

  #takeCompactable(): LogIndex | null {
    const compactable = witnessCompactable(this.#state);
    if (compactable <= this.#reportedCompactable || compactable <= this.#state.log.base.index) return null;
    this.#reportedCompactable = compactable;
    return compactable;
  }
}
