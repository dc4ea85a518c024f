// Reads are judged in the turn in which they begin to read, so by the users of the very state that they show (A2).
import type { Refused, Rights, UsersView } from "@raftkv/fsm";
import { Op } from "@raftkv/protocol";
import type { ClientRequest, KeyRange, Txn } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import type { Login } from "./login.js";
import { accessLevelFor } from "./needs.js";
import type { AccessLevel } from "./needs.js";
import { NOT_ROOT, NO_LOGIN, denialOf } from "./refusals.js";

/** A standing, read on a range, or all that a transaction needs. */
export type ReadNeed = AccessLevel | KeyRange | Txn;

/** Null when the login is nobody's. */
export function rightsOf(login: Login | undefined, users: UsersView): Rights | null {
  return users.rightsOf(login?.numberIn(users) ?? 0);
}

/** Null when the login has what is needed. */
export function authorize(need: ReadNeed, login: Login | undefined, users: UsersView): RequestRefusal | null {
  if (!users.enabled || need === "anybody") return null;
  const rights = rightsOf(login, users);
  if (rights === null) return NO_LOGIN;
  if (typeof need === "string") return need === "login" || rights.isRoot ? null : NOT_ROOT;
  return worded("start" in need ? rights.toRead(need) : rights.toRun(need));
}

/** Judges a read of the node's own protocol. Listings are filtered besides, and the keys of a lease judged once they are read. */
export function authorizeRead(
  request: ClientRequest,
  login: Login | undefined,
  users: UsersView,
): RequestRefusal | null {
  // `answerQuery` checks the permission for a query about users, which depends on the query.
  if (!users.enabled || request.op === Op.authQuery) return null;
  const rights = rightsOf(login, users);
  if (rights === null) return NO_LOGIN;
  if (request.op === Op.get) return worded(rights.toReadKey(request.key));
  if (request.op === Op.range) return worded(rights.toRead(request.range));
  if (request.op === Op.txn) return worded(rights.toRun(request));
  if (request.op === Op.streamInfo) return worded(rights.toReadStream(request.name));
  return authorize(accessLevelFor(request.op), login, users);
}

/** The refusal names no key. */
export function authorizeLeaseKeys(
  keys: readonly Uint8Array[],
  rights: Rights | null,
): RequestRefusal | null {
  if (rights === null) return NO_LOGIN;
  if (keys.every((key) => rights.readable.has(key))) return null;
  return { code: "PERMISSION_DENIED", message: "the user may not read all keys of the lease" };
}

function worded(refused: Refused | null): RequestRefusal | null {
  return refused === null ? null : denialOf(refused);
}
