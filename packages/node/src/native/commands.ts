import { NO_SESSION, encodedSize } from "@raftkv/fsm";
import type { ClientRef, Command, Envelope } from "@raftkv/fsm";
import { OP_KINDS, Op, isReadOnly, leaseOfId } from "@raftkv/protocol";
import type {
  AppendRequest,
  AuthChangeRequest,
  CatalogChangeRequest,
  ClientRequest,
  CompactRequest,
  DeleteRequest,
  IncrementRequest,
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  LeaseRevokeRequest,
  PutRequest,
  QuotaChangeRequest,
  RevisionRaiseRequest,
  SessionCloseRequest,
  SessionKeepAliveRequest,
  SessionOpenRequest,
  SessionPlace,
  StreamChangeRequest,
  TxnRequest,
  UndoRequest,
} from "@raftkv/protocol";
import type { Store } from "@raftkv/store";
import { isUpkeep } from "../service/scheduling/user-rate.js";

export type WriteRequest =
  | PutRequest
  | DeleteRequest
  | TxnRequest
  | UndoRequest
  | QuotaChangeRequest
  | IncrementRequest
  | AppendRequest
  | StreamChangeRequest
  | RevisionRaiseRequest
  | LeaseGrantRequest
  | LeaseRevokeRequest
  | LeaseKeepAliveRequest
  | SessionOpenRequest
  | SessionCloseRequest
  | SessionKeepAliveRequest
  | CompactRequest
  | CatalogChangeRequest;

/**
 * Converts a request into a command. Keys and values remain views of the request's frame until the command is encoded
 * as a log entry (see `detachFromFrame`). `CalendarGate` adds the command's timestamp later.
 */
export function commandOf(request: WriteRequest): Command {
  switch (request.op) {
    case Op.put: {
      const { key, value, lease, wantPrevious, extra } = request;
      if (extra === undefined) return { kind: "put", key, value, lease, wantPrevious };
      return { kind: "put", key, value, lease, wantPrevious, extra };
    }
    case Op.increment:
      return request.increment;
    case Op.append:
      return request.append;
    case Op.quotaChange:
      return { kind: "quotaChange", change: request.change };
    case Op.undo:
      return request.undo;
    case Op.streamChange:
      return { kind: "streamChange", name: request.name, change: request.change, nowMs: 0 };
    case Op.revisionRaise:
      return { kind: "revisionRaise", revision: request.revision, compact: request.compact };
    case Op.delete:
      return { kind: "delete", range: request.range, wantPrevious: request.wantPrevious };
    case Op.txn:
      return { kind: "txn", compares: request.compares, then: request.then, else: request.else };
    case Op.leaseGrant: {
      const { id, ttlMs } = request;
      if (id === undefined) return { kind: "leaseGrant", ttlMs };
      return { kind: "leaseGrant", ttlMs, chosen: { lease: leaseOfId(id), id } };
    }
    case Op.leaseRevoke:
      return { kind: "leaseRevoke", lease: request.lease };
    case Op.leaseKeepAlive:
      return { kind: "leaseKeepAlive", leases: request.leases };
    case Op.sessionOpen:
      return { kind: "sessionOpen", ttlMs: request.ttlMs };
    case Op.sessionClose:
      return { kind: "sessionClose" };
    case Op.sessionKeepAlive:
      return { kind: "sessionKeepAlive" };
    case Op.compact:
      return { kind: "compact", revision: request.revision };
    case Op.catalogChange:
      return { kind: "catalogChange", expectedVersion: request.expectedVersion, routes: request.routes };
  }
}

/**
 * Returns the envelope, which holds a write's session and sequence number (F3). An idempotent write gets no sequence
 * number, because its result need not be stored for a retry. Lease keep-alives and `sessionOpen` get no session.
 */
export function envelopeOf(
  request: WriteRequest | AuthChangeRequest,
  place: SessionPlace | null,
  user = 0,
  client: ClientRef = 0,
): Envelope {
  const { op } = request;
  if (place === null || op === Op.leaseKeepAlive || op === Op.sessionOpen)
    return { session: 0, number: 0, answeredBelow: 0, predecessor: 0, user, client };
  const number = op === Op.sessionClose || op === Op.sessionKeepAlive ? 0 : request.requestId;
  const predecessor = op === Op.txn || op === Op.append ? request.predecessor : 0;
  return { session: place.session, number, answeredBelow: place.answeredBelow, predecessor, user, client };
}

export function missingSessionMessage(request: WriteRequest): string | null {
  if (request.op === Op.sessionClose || request.op === Op.sessionKeepAlive) {
    return "this operation needs a session, but the frame names none";
  }
  return (request.op === Op.txn || request.op === Op.append) && request.predecessor !== 0
    ? "a write with a predecessor needs a session, but the frame names none"
    : null;
}

/** Classifies a request for the per-client statistics. Requests about logins, members and watches count as reads. */
export function isWrite(request: ClientRequest): boolean {
  const kind = OP_KINDS[request.op];
  return request.op === Op.txn ? !isReadOnly(request) : kind === "write" || kind === "controlWrite";
}

/** Returns the bytes that a request writes, or null if it is none that a user's rate holds back. */
export function ratedBytes(request: ClientRequest, store: Pick<Store, "get"> | null): number | null {
  const kind = OP_KINDS[request.op];
  if (kind !== "write") return kind === "read" ? 0 : null;
  const command = commandOf(request as WriteRequest);
  if (isUpkeep(command, store)) return null;
  return isWrite(request) ? encodedSize(command, NO_SESSION) : 0;
}
