import type { EntrySizes } from "./entry-sizes.js";
import { invariant } from "./invariant.js";
import type { EntryShapes, HardState, LogBase, LogIndex, ServerId } from "./types.js";

/** The options of one server in a group. They include every source of nondeterminism. */
export interface RaftOptions {
  readonly id: ServerId;
  /** The seed for the randomized timeouts. */
  readonly seed: number;
  /** Must increase with every start of this server (R18). */
  readonly bootEpoch: number;
  readonly heartbeatTicks: number;
  /** The minimum election timeout, at least 3 heartbeat intervals. The actual timeout is up to 50% longer. */
  readonly electionTimeoutTicks: number;
  /** The maximum size of the entries in one append. A larger entry is sent by itself. */
  readonly messageBytesMax: number;
  /** The maximum number of unacknowledged appends per follower. */
  readonly inflightMessagesMax: number;
  /** The maximum size of the unacknowledged entries per follower. */
  readonly inflightBytesMax: number;
  /** The maximum size of the leader's uncommitted entries (R14). */
  readonly uncommittedBytesMax: number;
  /**
   * The election priority, from 0 to 10. Each point below 10 delays this server's campaign by one election timeout.
   * After the leader's connection drops, a point costs only `fastFailoverTicks` times the number of candidates.
   */
  readonly priority: number;
  /**
   * After the leader's connection drops, the voters campaign one after another, this many ticks apart. A failed
   * campaign is also retried within a few such intervals. With 0, every campaign waits for an election timeout (R4).
   */
  readonly fastFailoverTicks: number;
  /** A learner that is more than this many entries behind is not promoted (R22). */
  readonly promotionLagEntriesMax: number;
}

export const PRIORITY_MAX = 10;

export const DEFAULT_RAFT_LIMITS = {
  messageBytesMax: 256 * 1024,
  inflightMessagesMax: 256,
  inflightBytesMax: 8 * 1024 * 1024,
  uncommittedBytesMax: 256 * 1024 * 1024,
  priority: PRIORITY_MAX,
  fastFailoverTicks: 3,
  promotionLagEntriesMax: 1024,
} as const;

/** The metadata of the recovered entries after the base. */
export interface RestartEntries extends Omit<EntryShapes, "sizes"> {
  /** `Raft` keeps and modifies an `EntrySizes`, so do not share one. An array is copied, but takes more memory. */
  readonly sizes: EntrySizes | ArrayLike<number>;
}

/** The persistent state that a server starts from. */
export interface RaftRestart {
  readonly hardState: HardState;
  readonly base: LogBase;
  readonly entries: RestartEntries;
  /** The index of the store's last checkpoint. Entries up to it are known to be committed. */
  readonly appliedIndex: LogIndex;
  /** Set if the store is unusable. `appliedIndex` must then be `base.index` (R26). */
  readonly isStoreDamaged?: boolean;
}

export function checkOptions(options: RaftOptions): void {
  invariant(options.heartbeatTicks >= 1, "heartbeatTicks is at least 1");
  invariant(
    options.electionTimeoutTicks >= 3 * options.heartbeatTicks,
    "electionTimeoutTicks is at least 3 heartbeats, so that one lost heartbeat is no election",
  );
  invariant(options.messageBytesMax >= 1, "messageBytesMax is at least 1");
  invariant(options.inflightMessagesMax >= 1, "inflightMessagesMax is at least 1");
  invariant(
    options.inflightBytesMax >= options.messageBytesMax,
    "inflightBytesMax holds at least one message",
  );
  invariant(Number.isSafeInteger(options.seed), "seed is a whole number");
  invariant(
    Number.isInteger(options.priority) && options.priority >= 0 && options.priority <= PRIORITY_MAX,
    "priority is a whole number from 0 to 10",
  );
  invariant(options.fastFailoverTicks >= 0, "fastFailoverTicks is at least 0");
  invariant(options.promotionLagEntriesMax >= 0, "promotionLagEntriesMax is at least 0");
}
