// Authorizes an entry against the users and roles that exist when the entry is applied (A2).
import { simulator } from "@raftkv/base";
import type { TxnOp } from "@raftkv/protocol/model";
import type { Command } from "../command/command.js";
import type { CommandReader } from "../command/command-codec.js";
import { COMMAND_KINDS } from "../command/command-kinds.js";
import { PERMISSIONS_FORMAT } from "../command/log-format.js";
import { readPut } from "../command/operation-codec.js";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import type { MachineState } from "../state/machine-state.js";
import { NOT_ROOT, NO_LOGIN } from "./rights.js";
import type { Rights } from "./rights.js";
import { MEMBER_USER } from "./users.js";

/** The entry is authorized if its user may write all keys of these leases. The caller must load the keys to check. */
export interface LeasesToCheck {
  readonly kind: "leases";
  readonly leases: ReadonlySet<number>;
  readonly rights: Rights;
}

export function needsUser({ kind }: Command): boolean {
  return COMMAND_KINDS[kind].needsUser;
}

/**
 * Returns null if the entry is authorized. Changes no replicated state.
 * @param command null for a put, whose fields are read from `reader` without moving its position.
 */
export function authorizeEntry(
  reader: CommandReader,
  command: Command | null,
  state: MachineState,
): Refused | LeasesToCheck | null {
  if (command !== null && !needsUser(command)) return null;
  const rights = state.users.rightsOf(reader.user);
  if (rights === null) return NO_LOGIN;
  if (reader.session !== 0 && !mayUseSession(reader, state))
    return refused("SESSION_EXPIRED", { session: reader.session });
  if (command !== null) return authorizeCommand(command, rights, state);
  const { at } = reader;
  const flags = reader.byte();
  // A put without flags needs only the right to write its key, which is checked without decoding the put.
  if (flags === 0 && reader.isKeyIn(rights.writable)) {
    reader.at = at;
    return null;
  }
  reader.at = at + 1;
  const put = readPut(reader, flags);
  reader.at = at;
  return authorizeCommand(put, rights, state);
}

/**
 * Only a session's owner may use the session, because session ids can be guessed and sessions hold results (A5).
 *
 * A session opened before authentication was enabled has no owner yet. A client may claim such a session only with an
 * entry that acknowledges all stored results. Acknowledged results are discarded, so the client cannot read them.
 */
function mayUseSession(reader: CommandReader, state: MachineState): boolean {
  const session = state.sessions.find(reader.session);
  if (session === null) return true;
  const requester = ownerOf(reader, state);
  simulator?.mark("a session is refused to another user", session.owner !== 0 && session.owner !== requester);
  if (session.owner !== 0) return session.owner === requester;
  const { results } = session;
  return requester === MEMBER_USER || results.end <= Math.max(reader.answeredBelow, results.answeredBelow);
}

/**
 * Returns the id under which the entry's user owns sessions, or 0 if the entry has no user. A member forwards writes in
 * its own session, so they count as `MEMBER_USER`, the user of the members' own requests.
 */
export function ownerOf({ user, isForwarded }: CommandReader, { users }: MachineState): number {
  if (user === 0) return 0;
  return isForwarded || user === MEMBER_USER ? MEMBER_USER : (users.numbered(user)?.id ?? 0);
}

/**
 * Finishes authorizing an entry. `forbidden` holds the leases that have a key which the user may not write. A command
 * that names a forbidden lease is refused.
 *
 * A keep-alive that names both permitted and forbidden leases still runs. Each forbidden lease in it is replaced by 0,
 * which is never a lease id, so only the permitted leases are renewed.
 */
export function withoutForbidden(
  command: Command | null,
  forbidden: ReadonlySet<number>,
): Command | Refused | null {
  const [lease] = forbidden;
  if (lease === undefined) return command;
  if (command?.kind !== "leaseKeepAlive" || command.leases.every((id) => forbidden.has(id)))
    return refused("PERMISSION_DENIED", { lease });
  return { ...command, leases: command.leases.map((id) => (forbidden.has(id) ? 0 : id)) };
}

/**
 * Answers a retry from a user who has lost the permission since the first attempt. If the first attempt took effect, a
 * denial would wrongly tell the client that nothing happened (C1). The answer is `notKept` instead, which confirms that
 * the command ran but does not show its result.
 */
export function withheld(firstResult: CommandResult, denial: Refused, revision: number): CommandResult {
  if (firstResult.kind === "refused") return denial;
  simulator?.mark("a retry's result is withheld after a revocation");
  return { kind: "notKept", revision: "revision" in firstResult ? firstResult.revision : revision };
}

/** Each `rights.to…` method returns a denial, or null if the user has that right. */
function authorizeCommand(
  command: Command,
  rights: Rights,
  state: MachineState,
): Refused | LeasesToCheck | null {
  switch (command.kind) {
    case "put":
    case "txn":
      return rights.toDo(command) ?? leasesToCheck(attachedBy(command, state), rights, state);
    case "delete":
    case "increment":
    case "append":
      return rights.toDo(command);
    case "undo":
      return command.changes.reduce<Refused | null>((denial, { key }) => denial ?? rights.toUndo(key), null);
    case "streamChange":
      return rights.toWriteStream(command.name);
    case "leaseRevoke":
      return leasesToCheck([command.lease], rights, state);
    case "leaseKeepAlive":
      return state.settings.logFormat < PERMISSIONS_FORMAT
        ? null
        : leasesToCheck(command.leases, rights, state);
    case "leaseGrant":
    case "sessionKeepAlive":
    case "sessionClose":
      return null;
    default:
      return rights.isRoot ? null : NOT_ROOT;
  }
}

/**
 * Returns the leases that an operation may attach keys to. It also reports those keys to the lease guard, which caches
 * the users who may write all keys of a lease, and must drop those who may not write the new key.
 */
function attachedBy(op: TxnOp, state: MachineState, leases: number[] = []): number[] {
  if (op.kind === "txn") {
    for (const inner of op.then) attachedBy(inner, state, leases);
    for (const inner of op.else) attachedBy(inner, state, leases);
  } else if (op.kind === "put" && op.lease !== 0) {
    state.leaseGuard.attaching(op.lease, op.key);
    leases.push(op.lease);
  }
  return leases;
}

function leasesToCheck(leases: readonly number[], rights: Rights, state: MachineState): LeasesToCheck | null {
  const uncheckedLeases = leases.filter((lease) => !state.leaseGuard.isKnownToPass(lease, rights));
  return uncheckedLeases.length === 0 ? null : { kind: "leases", leases: new Set(uncheckedLeases), rights };
}
