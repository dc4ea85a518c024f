import type { LeaderHint, ReplyFacts, WireRefusal } from "@raftkv/protocol";
import type { RejectionReason } from "raft-ts";

/** The reason why a request was not executed, as the client receives it. Unknown facts are absent or null. */
export interface RequestRefusal extends ReplyFacts {
  readonly code: WireRefusal["code"];
  readonly message: string;
  /** @internal It is set if a read has lacked only a leader's confirmation. */
  readonly lacksLeader?: true;
}

/** The retry delay after OVERLOADED. A healthy disk stores the maximum backlog of writes within this time. */
const OVERLOADED_RETRY_MS = 100;
/** The retry delay after NO_SPACE. It gives the cluster time to elect a leader that has free space. */
const NO_SPACE_RETRY_MS = 100;

/** A client's long-lived calls wait out a refusal at a rate, or at a quota of connections or watches. */
export function overPassingQuota(message: string, limit: number): RequestRefusal {
  return { code: "QUOTA_EXCEEDED", message, limit, retryAfterMs: 1_000 };
}

export function notLeader(leader: LeaderHint | null): RequestRefusal {
  return leader === null
    ? unavailable("no leader is known")
    : { code: "NOT_LEADER", message: `the leader is ${leader.name}`, leader, retryAfterMs: null };
}

/** The request had no effect. The client can retry it on another node, or on this node later. */
export function unavailable(message: string): RequestRefusal {
  return { code: "UNAVAILABLE", message, leader: null, retryAfterMs: null };
}

/** The request had no effect because the node has no capacity for it now. */
export function overloaded(message: string): RequestRefusal {
  return { code: "OVERLOADED", message, leader: null, retryAfterMs: OVERLOADED_RETRY_MS };
}

/** The write had no effect because the disk is full. A retry may succeed under a new leader or once space is freed. */
export function noSpace(cause: string, remedy: string): RequestRefusal {
  return {
    code: "NO_SPACE",
    message: `${cause}; ${remedy}`,
    leader: null,
    retryAfterMs: NO_SPACE_RETRY_MS,
  };
}

export function rejected(reason: RejectionReason, leader: LeaderHint | null): RequestRefusal {
  switch (reason) {
    case "overloaded":
      return overloaded("too many bytes are waiting to be committed");
    // In the next three cases this node is still the leader. They return `unavailable`, because the leader hint in
    // `notLeader` would send the client back here.
    case "transferring":
      return unavailable("leadership is being handed over");
    case "witness":
      return unavailable(
        "the leader is a witness: it hands over as soon as a member with data is up to date",
      );
    case "storeDamaged":
      return unavailable(
        "the leader's store is damaged: it hands over as soon as another member is up to date",
      );
    default:
      return notLeader(leader);
  }
}

/** The write is in the log, and may or may not be committed later (C1). */
export const OUTCOME_UNKNOWN: RequestRefusal = {
  code: "OUTCOME_UNKNOWN",
  message: "the write was appended, but not committed in time: it may still take effect",
  leader: null,
  retryAfterMs: null,
};

/** A read timed out waiting for this node to apply the entries that the read must reflect (R18, C10). */
export const NOT_SHOWN: RequestRefusal = {
  code: "TIMEOUT",
  message: "the deadline passed before this node had caught up with the latest writes",
};

/** Refuses a read after a restart, when the store is back at its checkpoint and may lack writes that it has shown (S3). */
export const NOT_REPLAYED = unavailable("this node has not caught up with its leader since it started");

/** The log does not record which entries are committed, so only a leader can begin the replay (S3). */
export const CANNOT_REPLAY = unavailable(
  "this node has restarted, and needs a leader to apply its latest writes again: " +
    "start the other members, or run `raftkv recover` if they are gone for good",
);

/** The write was not appended, so the client can retry on another node at once (C4). */
export const STOPPING: RequestRefusal = unavailable("this node stops");
