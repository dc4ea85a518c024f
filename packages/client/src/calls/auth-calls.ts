import { Op, authChangeRequest, authQueryRequest, loginRequest } from "@raftkv/protocol";
import type { AuthChange, AuthQuery, KeyRange } from "@raftkv/protocol";
import { rangeFault } from "./call.js";
import type { Call } from "./call.js";
import { rareCall } from "./rare-calls.js";

/**
 * Creates the request that changes a user or role, or turns authentication on or off. Authentication needs version 3
 * of the protocol, and the access "append" needs version 4.
 */
export function authChangeCall(change: AuthChange): Call {
  const range = rangeIn(change);
  return {
    ...rareCall(Op.authChange, true, (id, ms) => authChangeRequest(id, ms, change)),
    fault: (limits) => (range === null ? null : rangeFault(range, limits)),
  };
}

/** The call resolves with the raw reply, whose byte arrays are views into the frame. */
export function authQueryCall(query: AuthQuery): Call {
  return {
    ...rareCall(Op.authQuery, false, (id, ms) => authQueryRequest(id, ms, query)),
    route: "linearizable",
  };
}

/** A login of the kind "connection" only asks who is logged in. The call resolves with that user's name, or null. */
export const WHOAMI_CALL: Call = {
  op: Op.login,
  route: "linearizable",
  isWrite: false,
  isIdempotent: false,
  fault: () => null,
  toWire: (id, deadlineMs) => loginRequest(id, deadlineMs, { kind: "connection" }),
  resultOf: (reply) => (reply.op === Op.login ? reply.user : undefined),
};

/** Returns the key range that a change names, whose bounds must be within the cluster's limit for keys. */
function rangeIn(change: AuthChange): KeyRange | null {
  if (change.kind === "roleAllow") return change.permission.range;
  return change.kind === "roleDeny" ? change.range : null;
}
