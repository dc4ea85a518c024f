import { invariant } from "./invariant.js";
import type { Proposal } from "./event.js";
import type { LogShape } from "./log-shape.js";
import type { Message } from "./messages.js";
import type {
  AppendedProposals,
  ReadGrant,
  Refusal,
  Rejection,
  SnapshotTask,
  StorageWrite,
} from "./ready.js";
import { logIndex } from "./types.js";
import type { HardState, LogBase, LogIndex, ServerId, Term } from "./types.js";

/** A shared empty list, since most lists in most Readys are empty. */
const NOTHING: readonly never[] = [];

/** A write that was handed out for persisting but is not yet reported durable. */
interface PendingWrite {
  readonly writeSeq: number;
  readonly hardState: HardState | null;
  /** The last index that this write makes durable, or 0 if none. Lowered if the log is truncated (R15). */
  lastIndex: LogIndex;
}

/**
 * Collects the Raft core's output until its caller, the shell, takes it. Holds back messages that must wait for the
 * disk (R1), and tracks what each pending write will make durable.
 *
 * A change to the term, vote or log is first *unwritten*. `takeWrite` hands it to the shell, which makes it *pending*,
 * and `persisted` reports it *durable*.
 */
export class Outbox<P extends Proposal> {
  appended: AppendedProposals<P>[] = [];
  reads: ReadGrant[] = [];
  /** `rejected` has proposals and reads, and `refused` has administrative commands. */
  rejected: Rejection<P>[] = [];
  refused: Refusal[] = [];
  snapshots: SnapshotTask[] = [];
  #sendNow: Message[] = [];
  #heldBack: Message[] = [];
  #unwrittenHardState: HardState | null = null;
  #unwrittenBase: LogBase | null = null;
  /** The first index that has not been handed to the shell for writing, or null if there is none. */
  #unwrittenFrom: LogIndex | null = null;
  readonly #pendingWrites: PendingWrite[] = [];
  #lastWriteSeq = 0;
  #durableIndex: LogIndex;

  constructor(durableIndex: LogIndex) {
    this.#durableIndex = durableIndex;
  }

  /** The last index that is on this server's own disk. */
  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  /** Queues a message that does not depend on this server's disk. */
  send(message: Message): void {
    this.#sendNow.push(message);
  }

  /** Queues a message that vouches for a term, vote or entries. It waits until all writes so far are synced (R1). */
  sendAfterSync(message: Message): void {
    if (message.kind === "appendResponse" && message.success) this.#dropCoveredAck(message);
    this.#heldBack.push(message);
  }

  saveHardState(currentTerm: Term, votedFor: ServerId | null): void {
    this.#unwrittenHardState = { currentTerm, votedFor };
  }

  /** Schedules the entries from `from` on for writing. They replace any entries on disk at those indexes. */
  saveEntriesFrom(from: LogIndex): void {
    if (this.#unwrittenFrom === null || from < this.#unwrittenFrom) this.#unwrittenFrom = from;
  }

  /** Called after a truncation, so that no pending write marks an index from `from` on as durable (R15). */
  truncated(from: LogIndex): void {
    const last = logIndex(from - 1);
    for (const write of this.#pendingWrites) if (write.lastIndex > last) write.lastIndex = last;
    if (this.#durableIndex > last) this.#durableIndex = last;
    if (this.#unwrittenFrom !== null && this.#unwrittenFrom > from) this.#unwrittenFrom = from;
  }

  /** Called when a snapshot replaces the whole log. Unwritten and pending entries are void. */
  replaced(base: LogBase): void {
    for (const write of this.#pendingWrites) write.lastIndex = logIndex(0);
    if (this.#durableIndex > base.index) this.#durableIndex = base.index;
    this.#unwrittenFrom = null;
    this.#unwrittenBase = base;
  }

  /** Marks all writes up to `writeSeq` as durable, and returns the latest hard state among them. */
  persisted(writeSeq: number): HardState | null {
    invariant(writeSeq <= this.#lastWriteSeq, "only a write that was handed out can be persisted");
    let hardState: HardState | null = null;
    let durableWrites = 0;
    for (const write of this.#pendingWrites) {
      if (write.writeSeq > writeSeq) break;
      hardState = write.hardState ?? hardState;
      if (write.lastIndex > this.#durableIndex) this.#durableIndex = write.lastIndex;
      durableWrites += 1;
    }
    this.#pendingWrites.splice(0, durableWrites);
    return hardState;
  }

  get isEmpty(): boolean {
    return (
      this.#sendNow.length === 0 &&
      this.#heldBack.length === 0 &&
      this.#unwrittenFrom === null &&
      this.#unwrittenHardState === null &&
      this.#unwrittenBase === null &&
      this.appended.length === 0 &&
      this.reads.length === 0 &&
      this.rejected.length === 0 &&
      this.refused.length === 0 &&
      this.snapshots.length === 0
    );
  }

  takeSendNow(): readonly Message[] {
    if (this.#sendNow.length === 0) return NOTHING;
    const messages = this.#sendNow;
    this.#sendNow = [];
    return messages;
  }

  /**
   * Returns the next write, or null. If nothing is unwritten or pending, held-back messages are released for immediate
   * sending, because everything that they vouch for is already on disk.
   */
  takeWrite(log: LogShape): StorageWrite | null {
    const { lastIndex } = log;
    const from = this.#unwrittenFrom;
    const base = this.#unwrittenBase;
    if (from === null && base === null && this.#unwrittenHardState === null) {
      if (this.#heldBack.length === 0) return null;
      // With writes pending, an empty write carries the messages, so that they wait for those writes.
      if (this.#pendingWrites.length === 0) {
        this.#sendNow.push(...this.#heldBack);
        this.#heldBack = [];
        return null;
      }
    }
    this.#lastWriteSeq += 1;
    const write: StorageWrite = {
      writeSeq: this.#lastWriteSeq,
      hardState: this.#unwrittenHardState,
      base,
      entries: from === null ? [] : log.runsIn(from, logIndex(lastIndex + 1)),
      thenSend: this.#heldBack,
    };
    this.#pendingWrites.push({
      writeSeq: write.writeSeq,
      hardState: write.hardState,
      lastIndex: from === null && base === null ? logIndex(0) : lastIndex,
    });
    this.#unwrittenHardState = null;
    this.#unwrittenBase = null;
    this.#unwrittenFrom = null;
    this.#heldBack = [];
    return write;
  }

  takeAppended(): readonly AppendedProposals<P>[] {
    if (this.appended.length === 0) return NOTHING;
    const taken = this.appended;
    this.appended = [];
    return taken;
  }

  takeReads(): readonly ReadGrant[] {
    if (this.reads.length === 0) return NOTHING;
    const taken = this.reads;
    this.reads = [];
    return taken;
  }

  takeRejected(): readonly Rejection<P>[] {
    if (this.rejected.length === 0) return NOTHING;
    const taken = this.rejected;
    this.rejected = [];
    return taken;
  }

  takeRefused(): readonly Refusal[] {
    if (this.refused.length === 0) return NOTHING;
    const taken = this.refused;
    this.refused = [];
    return taken;
  }

  takeSnapshots(): readonly SnapshotTask[] {
    if (this.snapshots.length === 0) return NOTHING;
    const taken = this.snapshots;
    this.snapshots = [];
    return taken;
  }

  /** Drops the last held-back message if it is an acknowledgement that `message` makes redundant. */
  #dropCoveredAck(message: Extract<Message, { kind: "appendResponse" }>): void {
    const last = this.#heldBack.at(-1);
    if (
      last !== undefined &&
      last.kind === "appendResponse" &&
      last.success &&
      last.to === message.to &&
      last.term === message.term &&
      last.matchIndex <= message.matchIndex
    ) {
      this.#heldBack.pop();
    }
  }
}
