import { Inflights } from "./inflights.js";
import { invariant } from "./invariant.js";
import type { RaftOptions } from "./options.js";
import { logIndex } from "./types.js";
import type { LogIndex } from "./types.js";

/**
 * - `probe`: the leader does not know where the logs match, and sends one append at a time until one succeeds.
 * - `replicate`: appends are pipelined, and `nextIndex` runs ahead of the acknowledgements.
 * - `snapshot`: the member needs compacted entries, and gets no appends until it has a snapshot (§5.3).
 */
export type ProgressState = "probe" | "replicate" | "snapshot";

/** The leader's view of one member's log (§3.5). `matchIndex < nextIndex` always holds (R11). */
export class Progress {
  matchIndex: LogIndex = logIndex(0);
  nextIndex: LogIndex;
  state: ProgressState = "probe";
  /** Whether a probe is outstanding. The next probe waits until the member answers this probe or a heartbeat. */
  probeSent = false;
  /** The leader's tick count at the member's last response (R7). */
  heardTick: number;
  /** The index of the snapshot being sent, or 0. */
  snapshotIndex: LogIndex = logIndex(0);
  /** True while the member catches up after a snapshot. The leader keeps more log to avoid another snapshot (R23). */
  catchingUp = false;
  /** The send time of the latest heartbeat that this member answered with a lease promise (R19). */
  promisedSentMicros = 0;
  /** The last commit index sent to this member. */
  commitSent: LogIndex = logIndex(0);
  /** The tick at which a heartbeat response last triggered an empty append or a repeated probe (R12). */
  retransmitTick = -Infinity;
  /** The latest read confirmation round that this member answered (R18). */
  readRoundAcked = 0;
  /** The tick of the last failed leadership transfer to this member, or 0. Such members are tried last (R26). */
  declinedTick = 0;
  readonly inflights: Inflights;

  constructor(nextIndex: LogIndex, options: RaftOptions, nowTick: number) {
    this.nextIndex = nextIndex;
    // A new member gets one election timeout for its first response.
    this.heardTick = nowTick;
    this.inflights = new Inflights(options.inflightMessagesMax, options.inflightBytesMax);
  }

  becomeProbe(): void {
    this.#become("probe");
  }

  becomeReplicate(): void {
    this.#become("replicate");
  }

  becomeSnapshot(index: LogIndex): void {
    this.#become("snapshot");
    this.snapshotIndex = index;
    this.catchingUp = true;
  }

  /** Returns to probing after a snapshot was sent or failed. The next heartbeat response triggers the probe. */
  snapshotDone(ok: boolean): void {
    const expectedMatch = ok ? Math.max(this.matchIndex, this.snapshotIndex) : this.matchIndex;
    this.catchingUp &&= ok;
    this.#become("probe");
    this.nextIndex = logIndex(expectedMatch + 1);
    this.probeSent = true;
  }

  #become(state: ProgressState): void {
    this.state = state;
    this.probeSent = false;
    this.snapshotIndex = logIndex(0);
    this.nextIndex = logIndex(this.matchIndex + 1);
    this.inflights.clear();
  }

  sent(lastIndex: LogIndex, bytes: number): void {
    if (this.state === "probe") {
      this.probeSent = true;
      return;
    }
    this.nextIndex = logIndex(lastIndex + 1);
    this.inflights.add(lastIndex, bytes);
  }

  /** Returns whether `matchIndex` advanced. A stale acknowledgement changes nothing (R11). */
  acknowledged(index: LogIndex): boolean {
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    if (this.nextIndex <= index) this.nextIndex = logIndex(index + 1);
    this.inflights.release(index);
    return true;
  }

  /** Handles a rejected append, or returns false if it is stale (R11). `retryFrom` is the last index that may match. */
  refused(prevLogIndex: LogIndex, retryFrom: LogIndex): boolean {
    // A snapshot is already on its way to repair the log.
    if (this.state === "snapshot") return false;
    if (this.state === "replicate") {
      // The member has since acknowledged this index, so the rejection is stale.
      if (prevLogIndex <= this.matchIndex) return false;
      this.becomeProbe();
      return true;
    }
    // Only the rejection of the current probe counts. The next probe goes back as far as `retryFrom` says, but never to
    // an entry that is known to match.
    if (prevLogIndex !== this.nextIndex - 1) return false;
    const next = Math.max(Math.min(prevLogIndex, retryFrom + 1), this.matchIndex + 1);
    invariant(next >= 1, "nextIndex is at least 1");
    this.nextIndex = logIndex(next);
    this.probeSent = false;
    return true;
  }
}
