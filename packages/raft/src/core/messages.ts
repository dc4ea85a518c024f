import type { EntryShapes, LogBase, LogIndex, ServerId, Term } from "./types.js";

interface Envelope<Kind extends string> {
  readonly kind: Kind;
  readonly from: ServerId;
  readonly to: ServerId;
  /** The sender's term. A pre-vote request and its grant carry the proposed term instead (R2). */
  readonly term: Term;
}

/** Asks whether the receiver would grant a vote, without changing its state (thesis §9.6, R2). */
export interface PreVoteRequest extends Envelope<"preVoteRequest"> {
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

export interface PreVoteResponse extends Envelope<"preVoteResponse"> {
  readonly granted: boolean;
}

export interface VoteRequest extends Envelope<"voteRequest"> {
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /** Set for a leadership transfer, in which servers vote even though they still hear the leader (§3.10, R4). */
  readonly transfer: boolean;
}

export interface VoteResponse extends Envelope<"voteResponse"> {
  readonly granted: boolean;
}

/** AppendEntries (thesis §3.5). The Raft core specifies only the range, and its caller adds the entry bodies. */
export interface AppendRequest extends Envelope<"appendRequest"> {
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: EntryShapes;
  readonly commitIndex: LogIndex;
}

export interface AppendResponse extends Envelope<"appendResponse"> {
  readonly success: boolean;
  /** Echoed from the request, so that the leader can recognize a stale rejection (R11). */
  readonly prevLogIndex: LogIndex;
  /** On success, the follower's durable log matches the leader's up to this index. Otherwise 0. */
  readonly matchIndex: LogIndex;
  /** On rejection, the last index at which the logs may match, and its term (R13). Otherwise 0. */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
}

/** Keeps followers from campaigning and confirms leadership for reads. Never queued behind entries (C5). */
export interface HeartbeatRequest extends Envelope<"heartbeatRequest"> {
  /** The leader's commit index, capped at the receiver's matchIndex (R10). */
  readonly commitIndex: LogIndex;
  /** The leader's latest read confirmation round in this term, or 0 (R18). */
  readonly readRound: number;
  /** The leader's clock at send time, from which its lease runs, or 0 to request no lease promise (R19). */
  readonly sentMicros: number;
  /** All members except witnesses have the log on disk up to this index, so a witness may compact that far (R24). */
  readonly dataDurableIndex: LogIndex;
}

export interface HeartbeatResponse extends Envelope<"heartbeatResponse"> {
  /** Echoed from the request. It confirms this round and all earlier ones (R18). */
  readonly readRound: number;
  /**
   * Echoes the request's `sentMicros`. By echoing it, the follower promises to elect no other leader until an election
   * timeout has passed. A value of 0 makes no promise (R19).
   */
  readonly sentMicros: number;
}

/** Tells a follower the new commit index when there is no append to carry it. There is no response. */
export interface CommitNotice extends Envelope<"commitNotice"> {
  /** The leader's commit index, capped at the receiver's matchIndex (R10). */
  readonly commitIndex: LogIndex;
}

/** A follower's request for a read index (thesis §6.4). */
export interface ReadIndexRequest extends Envelope<"readIndexRequest"> {
  /** Numbers the follower's requests since it started. With `bootEpoch`, it is unique across restarts (R18). */
  readonly readRound: number;
  readonly bootEpoch: number;
}

export interface ReadIndexResponse extends Envelope<"readIndexResponse"> {
  readonly readRound: number;
  readonly bootEpoch: number;
  readonly readIndex: LogIndex;
}

/** Tells the receiver to campaign now (§3.10). Ignored unless the receiver's log ends at `lastLogIndex` (R20). */
export interface TimeoutNow extends Envelope<"timeoutNow"> {
  readonly lastLogIndex: LogIndex;
}

/**
 * Announces a snapshot to a follower that needs compacted entries (§5.3, R23). The data is transferred separately,
 * outside the Raft core. The follower replies with an `AppendResponse` once it has installed the snapshot.
 */
export interface InstallSnapshot extends Envelope<"installSnapshot"> {
  /** The last compacted entry. The snapshot includes at least the entries up to this one. */
  readonly base: LogBase;
  /** False if the receiver is a witness, which needs only the base (R24). */
  readonly withData: boolean;
}

export type Message =
  | PreVoteRequest
  | PreVoteResponse
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | CommitNotice
  | ReadIndexRequest
  | ReadIndexResponse
  | TimeoutNow
  | InstallSnapshot;

export type MessageKind = Message["kind"];
