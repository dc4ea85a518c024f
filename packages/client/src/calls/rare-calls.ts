import {
  Op,
  catalogChangeRequest,
  catalogRequest,
  compactRequest,
  keyTimeToLiveRequest,
  leaseGrantRequest,
  leaseKeepAliveRequest,
  leaseListRequest,
  leaseRevokeRequest,
  leaseTimeToLiveRequest,
  revisionRaiseRequest,
  sessionKeepAliveRequest,
  sessionOpenRequest,
  usageRequest,
} from "@raftkv/protocol";
import type { ErrorReply, Reply, RouteChange, WireRequest } from "@raftkv/protocol";
import type { Call } from "./call.js";
import { bytesFault } from "./call.js";

type Answer = Exclude<Reply, ErrorReply>;

/**
 * Makes a call for an infrequent operation, where allocating closures does not matter. Reads take the "write" route
 * too, because only the leader serves leases, sessions and the catalog.
 */
export function rareCall(
  op: Op,
  isWrite: boolean,
  toWire: (id: number, deadlineMs: number) => WireRequest,
  result: (reply: Answer) => unknown = (reply) => reply,
): Call {
  const resultOf = (reply: Answer): unknown => (reply.op === op ? result(reply) : undefined);
  return { op, route: "write", isWrite, isIdempotent: false, fault: () => null, toWire, resultOf };
}

export function fieldsOf(reply: Answer): unknown {
  const { requestId: _id, op: _op, ...fields } = reply;
  return fields;
}

export function leaseGrantCall(ttlMs: number): Call {
  return rareCall(Op.leaseGrant, true, (id, ms) => leaseGrantRequest(id, ms, ttlMs), fieldsOf);
}

export function leaseRevokeCall(lease: number): Call {
  return rareCall(Op.leaseRevoke, true, (id, ms) => leaseRevokeRequest(id, ms, lease), fieldsOf);
}

/** A keep-alive is safe to repeat, so it is not treated as a write. */
export function leaseKeepAliveCall(leases: readonly number[]): Call {
  return rareCall(Op.leaseKeepAlive, false, (id, ms) => leaseKeepAliveRequest(id, ms, leases), fieldsOf);
}

export function leaseTimeToLiveCall(lease: number, keys: (bytes: Uint8Array) => unknown): Call {
  return rareCall(
    Op.leaseTimeToLive,
    false,
    (id, ms) => leaseTimeToLiveRequest(id, ms, lease, true),
    (reply) => {
      if (reply.op !== Op.leaseTimeToLive) return undefined;
      const { ttlMs, remainingMs } = reply;
      return { lease, ttlMs, remainingMs, keys: reply.keys.map(keys) };
    },
  );
}

export function leaseListCall(): Call {
  const result = (reply: Answer): unknown => (reply.op === Op.leaseList ? reply.leases : undefined);
  return rareCall(Op.leaseList, false, leaseListRequest, result);
}

/** This call is safe to repeat, because a duplicate only leaves an unused session that expires. */
export function sessionOpenCall(ttlMs: number): Call {
  return rareCall(Op.sessionOpen, false, (id, ms) => sessionOpenRequest(id, ms, ttlMs), fieldsOf);
}

export function sessionKeepAliveCall(): Call {
  return rareCall(Op.sessionKeepAlive, false, sessionKeepAliveRequest, fieldsOf);
}

export function compactCall(revision: number): Call {
  return rareCall(Op.compact, true, (id, ms) => compactRequest(id, ms, revision), fieldsOf);
}

export function revisionRaiseCall(revision: number): Call {
  const request = (id: number, ms: number): WireRequest => revisionRaiseRequest(id, ms, revision, true);
  return rareCall(Op.revisionRaise, true, request, fieldsOf);
}

export function catalogCall(): Call {
  return rareCall(Op.catalog, false, catalogRequest, fieldsOf);
}

export function catalogChangeCall(expectedVersion: number, routes: readonly RouteChange[]): Call {
  const request = (id: number, ms: number): WireRequest =>
    catalogChangeRequest(id, ms, expectedVersion, routes);
  return rareCall(Op.catalogChange, true, request, fieldsOf);
}

/** This read takes the "write" route to the leader, because only the leader has the clock by which keys expire. */
export function timeToLiveCall(key: Uint8Array): Call {
  const result = (reply: Answer): unknown =>
    reply.op === Op.keyTimeToLive && reply.exists ? { remainingMs: reply.remainingMs } : null;
  return {
    ...rareCall(Op.keyTimeToLive, false, (id, ms) => keyTimeToLiveRequest(id, ms, key), result),
    fault: (limits) => bytesFault(key, null, limits),
  };
}

/** Requests the space used under a prefix. With a null prefix, it requests each client's load instead. */
export function usageCall(prefix: Uint8Array | null, exact: boolean): Call {
  const result = (reply: Answer): unknown => (reply.op === Op.usage ? reply.report : undefined);
  return {
    ...rareCall(Op.usage, false, (id, ms) => usageRequest(id, ms, prefix, exact), result),
    fault: (limits) => (prefix === null ? null : bytesFault(prefix, null, limits)),
  };
}
