// A read is authorized in the event-loop turn in which it starts, so permissions and data come from one state (A2).
import type { Refused, Rights, UsersView } from "@raftkv/fsm";
import { Op } from "@raftkv/protocol";
import type { ClientRequest, KeyRange, Txn } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import type { Login } from "./login.js";
import { accessLevelFor } from "./needs.js";
import type { AccessLevel } from "./needs.js";
import { NOT_ROOT, NO_LOGIN, denialOf } from "./refusals.js";

/** The permission that a read requires: an access level, read access to a range, or a transaction's permissions. */
export type ReadNeed = AccessLevel | KeyRange | Txn;

export function rightsOf(login: Login | undefined, users: UsersView): Rights | null {
  return users.rightsOf(login?.numberIn(users) ?? 0);
}

export function authorize(need: ReadNeed, login: Login | undefined, users: UsersView): RequestRefusal | null {
  if (!users.enabled || need === "anybody") return null;
  const rights = rightsOf(login, users);
  if (rights === null) return NO_LOGIN;
  if (typeof need === "string") return need === "login" || rights.isRoot ? null : NOT_ROOT;
  return toDenial("start" in need ? rights.toRead(need) : rights.toRun(need));
}

/** Authorizes a read of the native protocol. The caller still filters listings and checks a lease's keys. */
export function authorizeRead(
  request: ClientRequest,
  login: Login | undefined,
  users: UsersView,
): RequestRefusal | null {
  // `answerQuery` checks the permission for a query about users, which depends on the query.
  if (!users.enabled || request.op === Op.authQuery) return null;
  const rights = rightsOf(login, users);
  if (rights === null) return NO_LOGIN;
  if (request.op === Op.get || request.op === Op.keyTimeToLive)
    return toDenial(rights.toReadKey(request.key));
  if (request.op === Op.range) return toDenial(rights.toRead(request.range));
  // A listing of expiry times at a past revision needs the right to read its whole range. So do the history, and the
  // dry run of an undo over a span (`revision` 0). Other such listings and dry runs only omit the unreadable keys.
  if (request.op === Op.expiryList && request.past !== undefined)
    return toDenial(rights.toRead(request.past.range));
  if (request.op === Op.history || (request.op === Op.undoCheck && request.query.revision === 0))
    return toDenial(rights.toRead(request.query.range));
  if (request.op === Op.txn) return toDenial(rights.toRun(request));
  if (request.op === Op.streamInfo) return toDenial(rights.toReadStream(request.name));
  return authorize(accessLevelFor(request.op), login, users);
}

/** Checks that the user may read every key of a lease. A denial does not reveal which key is unreadable. */
export function authorizeLeaseKeys(
  keys: readonly Uint8Array[],
  rights: Rights | null,
): RequestRefusal | null {
  if (rights === null) return NO_LOGIN;
  if (keys.every((key) => rights.readable.has(key))) return null;
  return { code: "PERMISSION_DENIED", message: "the user may not read all keys of the lease" };
}

/** Each `rights.to…` check returns null if the user has that right, and otherwise the refusal that is worded here. */
function toDenial(refused: Refused | null): RequestRefusal | null {
  return refused === null ? null : denialOf(refused);
}
