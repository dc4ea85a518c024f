declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** A Raft term. It is 0 before the first election and never decreases (§3.3). */
export type Term = Brand<number, "Term">;
/** A position in the log. The first entry has index 1, and 0 means none (W7). */
export type LogIndex = Brand<number, "LogIndex">;
/** An opaque server id that is unique in the cluster and never reused (R25). */
export type ServerId = Brand<string, "ServerId">;
/** The id of a Raft group. A node currently hosts one group. */
export type GroupId = Brand<number, "GroupId">;

export const term = (value: number): Term => value as Term;
export const logIndex = (value: number): LogIndex => value as LogIndex;
export const serverId = (value: string): ServerId => value as ServerId;
export const groupId = (value: number): GroupId => value as GroupId;

/** The half-open range [from, to). */
export interface IndexRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
}

/**
 * - `command`: an opaque command for the state machine.
 * - `noop`: the empty entry with which a leader starts its term (§6.4).
 * - `configuration`: a complete new configuration (R21).
 */
export type EntryKind = "command" | "noop" | "configuration";

/** The state that must be on disk before any message vouches for it (R1). */
export interface HardState {
  readonly currentTerm: Term;
  readonly votedFor: ServerId | null;
}

/**
 * A group's leader lease settings (§6.4.1, R19). They are part of the configuration and thus of the log. All servers
 * therefore use the same values, and a restarted server knows that it may have to honor a lease (R8).
 */
export interface LeaseSettings {
  /** How long a follower neither campaigns nor votes for another server after hearing from its leader. */
  readonly electionTimeoutMicros: number;
  /** The percentage by which the lease is shortened for clock drift. A drift of ±10% needs at least 19. */
  readonly marginPercent: number;
}

export interface MemberEntry {
  readonly name: string;
  /** Null until the node is first contacted. A node joins the configuration only once its id is known (R25). */
  readonly id: ServerId | null;
  /** The address for other members, as `host:port`. */
  readonly peer: string;
  /** The address for clients, as known when the entry was written. */
  readonly client: string | null;
  readonly witness: boolean;
  /** Whether the leader promotes this learner automatically once it has nearly caught up (R22). */
  readonly willVote: boolean;
}

/**
 * The members' names and addresses. The core never reads the directory, but keeps it in the configuration so that both
 * are persisted and rolled back together (R21).
 */
export interface MemberDirectory {
  readonly members: readonly MemberEntry[];
  /** The most recently removed servers. They are told of their removal and cannot rejoin (R25). */
  readonly removed: readonly ServerId[];
}

/** The members of a group. The configuration is joint if `outgoing` is not empty (§4.3). */
export interface Configuration {
  readonly voters: readonly ServerId[];
  /** The voters of the old configuration, while the configuration is joint. */
  readonly outgoing: readonly ServerId[];
  /** Members that receive the log but have no vote. In a joint configuration, a demoted voter is in `outgoing` too. */
  readonly learners: readonly ServerId[];
  /** The voters and learners that store only the log (R24). */
  readonly witnesses: readonly ServerId[];
  /** Whether the leader leaves a joint configuration automatically once it is committed. */
  readonly autoLeave: boolean;
  /** Absent or null if the group does not use leases. */
  readonly lease?: LeaseSettings | null;
  /** Absent or null if the caller keeps no directory, or if a version without membership changes wrote the entry. */
  readonly directory?: MemberDirectory | null;
}

/** The last entry covered by a snapshot or compaction (§5.1). `index` is 0 if nothing has been compacted. */
export interface LogBase {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** The entries [from, to), which all have the same term. */
export interface TermRun {
  readonly term: Term;
  readonly from: LogIndex;
  readonly to: LogIndex;
}

export interface ConfigurationAt {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/**
 * The metadata of consecutive entries, which is all that the Raft core knows about them. Its caller keeps the bodies.
 * `sizes[i]` is the encoded size of entry `from + i` in bytes.
 */
export interface EntryShapes {
  readonly from: LogIndex;
  readonly to: LogIndex;
  /** Ascending, contiguous runs that cover [from, to). */
  readonly runs: readonly TermRun[];
  readonly sizes: ArrayLike<number>;
  readonly configurations: readonly ConfigurationAt[];
}
