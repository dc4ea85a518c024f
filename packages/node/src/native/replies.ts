import type { CommandResult } from "@raftkv/fsm";
import {
  appendReply,
  authChangeReply,
  catalogChangeReply,
  compactReply,
  deleteReply,
  incrementReply,
  leaseGrantReply,
  leaseKeepAliveReply,
  leaseRevokeReply,
  putReply,
  quotaChangeReply,
  revisionRaiseReply,
  sessionCloseReply,
  sessionKeepAliveReply,
  sessionOpenReply,
  streamChangeReply,
  txnReply,
  undoReply,
} from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { InvariantViolation } from "raft-ts";
import { refusalOf, refusalReply } from "../service/refusals.js";

/** Converts the state machine's result of a command into the native protocol's reply. */
export function resultReply(requestId: number, result: CommandResult): WireReply {
  switch (result.kind) {
    case "put":
      return result.previous === null
        ? putReply(requestId, result.revision)
        : putReply(requestId, result.revision, result.previous);
    case "delete":
      return deleteReply(requestId, result.revision, result.deleted, result.previous);
    case "txn":
      return txnReply(requestId, result.revision, result);
    case "increment":
      return incrementReply(requestId, result.revision, result.value);
    case "append":
      return appendReply(requestId, result.revision, result);
    case "streamChange":
      return streamChangeReply(requestId, result.revision, result);
    case "revisionRaise":
      return revisionRaiseReply(requestId, result.revision);
    case "quotaChange":
      return quotaChangeReply(requestId, result);
    case "undo":
      return undoReply(requestId, result);
    case "leaseGrant":
      return leaseGrantReply(requestId, result.lease, result.ttlMs);
    case "leaseRevoke":
      return leaseRevokeReply(requestId, result.revision, result.deleted);
    case "leaseKeepAlive":
      return leaseKeepAliveReply(
        requestId,
        result.leases.map(({ ttlMs }) => ttlMs),
      );
    case "sessionOpen":
      return sessionOpenReply(requestId, result.session, result.ttlMs);
    case "sessionKeepAlive":
      return sessionKeepAliveReply(requestId, result.ttlMs);
    case "sessionClose":
      return sessionCloseReply(requestId);
    case "compact":
      return compactReply(requestId, result.floor);
    case "catalogChange":
      return catalogChangeReply(requestId, result.version);
    case "authChange":
      return authChangeReply(requestId, result.authRevision);
    case "notKept":
      return refusalReply(requestId, {
        code: "OUTCOME_UNKNOWN",
        message: `the write was applied at revision ${result.revision}, but its result was too large to keep or the user may no longer read it`,
        revision: result.revision,
      });
    case "refused":
      return refusalReply(requestId, refusalOf(result));
    case "clock":
    case "settingsChange":
    case "upkeep":
    case "alarm":
    case "hashCheck":
      throw new InvariantViolation(`no client asks for a ${result.kind}`);
  }
}
