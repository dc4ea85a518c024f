import type { LogIndex, ServerId } from "./types.js";

/** A follower's read index request that is waiting at the leader. */
export interface RemoteRead {
  readonly from: ServerId;
  readonly readRound: number;
  readonly bootEpoch: number;
}

/** One round of heartbeats, and the reads that are granted at `readIndex` once a majority has answered it. */
export interface ReadRound {
  readonly number: number;
  readonly readIndex: LogIndex;
  /** The ids of the leader's own reads. */
  readonly local: readonly number[];
  readonly remote: readonly RemoteRead[];
  readonly startTick: number;
  /** Whether the round was sent to all members, and not just to `fastPeers`. */
  askedAll: boolean;
}

/** The leader's pending reads. One round of heartbeats confirms leadership for all reads that waited for it (R18). */
export interface LeaderReads {
  /** The latest round number in this term, or 0. */
  lastRound: number;
  /** The rounds that await confirmation, oldest first. */
  rounds: ReadRound[];
  /** Whether the last round took so long that the next ones may overlap. */
  isSlow: boolean;
  /** The members that answered the last broadcast round first, or null. Later rounds go only to these members. */
  fastPeers: readonly ServerId[] | null;
  /** Local reads that wait for the next round. */
  waiting: number[];
  /** Like `waiting`, for reads that must not be granted by a lease (R19). */
  waitingForMajority: number[];
  /** The latest waiting request of each follower. */
  readonly waitingRemote: Map<ServerId, RemoteRead>;
}

/** A follower's reads that await a read index from the leader. */
export interface FollowerReads {
  /** Numbers this follower's requests since it started. With the boot epoch, it is unique across restarts (R18). */
  lastRound: number;
  /** Reads whose request was sent. `round` is that request's number. A response also answers all earlier requests. */
  asked: { readonly readId: number; readonly round: number }[];
  /** Reads whose request has not been sent yet. */
  waiting: number[];
  /** The ticks since the last request was sent. */
  elapsedTicks: number;
}
