import type { KeyRange, TxnDelete, TxnIncrement, TxnPut } from "@raftkv/protocol/model";
import { simulator, singleKey } from "@raftkv/base";
import { withOneAllKeys } from "../auth/all-keys.js";
import type { UsersChange } from "../auth/users-change.js";
import { PERMISSIONS_FORMAT } from "../command/log-format.js";
import { changedCatalog, wrongRoute } from "../state/catalog-change.js";
import type { ChosenLease, Command } from "../command/command.js";
import type { MachineState } from "../state/machine-state.js";
import type { MutationBatch } from "@raftkv/store";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import { invariant } from "@raftkv/store";
import { ALARMS_MAX } from "../state/alarms.js";
import type { Alarm } from "../state/alarms.js";
import { HANDLES_FROM, SPARE_LEASES_FROM, dueMark, isDueMark } from "../state/lease-numbers.js";
import { evaluateAppend } from "../stream/append.js";
import { streamRange } from "../stream/chunk.js";
import { refuseStreamKey } from "../stream/reserved-keys.js";
import type { EntryContext } from "./context.js";
import { resolveIncrement, resolvePut } from "./key-writes.js";
import { evaluateTxn } from "./txn.js";

/**
 * Executes a command that reads only single keys, in one event-loop turn. `decide` handles all other commands. Every
 * check comes before the first write, because writes cannot be rolled back.
 */
export function evaluate(command: Command, context: EntryContext): CommandResult {
  const { batch, state } = context;
  switch (command.kind) {
    case "put":
      return evaluatePut(command, batch, state);
    case "increment":
      return evaluateIncrement(command, context);
    case "append": {
      const stream = state.streams.find(command.name);
      invariant(stream !== null, "an append that creates its stream goes through decide()");
      const routeRefusal = state.ownsAllKeys ? null : routeOf(streamRange(command.name), state);
      return routeRefusal ?? evaluateAppend(command, stream, batch, state);
    }
    case "streamChange":
    case "streamUpkeep":
    case "undo":
    case "quotaChange":
      throw new Error(`a ${command.kind} must go through decide()`);
    case "expire":
      return expireKeys(command.keys, context);
    case "revisionRaise":
      if (command.revision > batch.revision) batch.raiseRevision(command.revision);
      if (command.compact) compact(command.revision, context);
      return { kind: "revisionRaise", revision: batch.revision };
    case "authChange":
      return changeUsers(command.change, state);
    case "alarm":
      return setAlarm(command, command.raise, state);
    case "delete":
      return evaluateDelete(command, context);
    case "txn":
      return evaluateTxn(command, context);
    case "leaseGrant":
      return grantLease(command.ttlMs, command.chosen ?? null, context);
    case "leaseRevoke":
      // Revoking an existing lease goes through `decide`, so a revoke that arrives here names an unknown lease.
      return refused("LEASE_NOT_FOUND", { lease: command.lease });
    case "leaseKeepAlive": {
      const keepAlive = (lease: number) => ({ lease, ttlMs: state.leases.keepAlive(lease, state.logTimeMs) });
      return { kind: "leaseKeepAlive", leases: command.leases.map(keepAlive) };
    }
    case "sessionOpen":
      return openSession(command.ttlMs, context);
    case "sessionKeepAlive": {
      const session = state.sessions.find(context.session);
      if (session === null) return refused("SESSION_EXPIRED", { session: context.session });
      return { kind: "sessionKeepAlive", ttlMs: session.ttlMs };
    }
    case "sessionClose":
      if (state.sessions.find(context.session) === null)
        return refused("SESSION_EXPIRED", { session: context.session });
      state.sessions.close(context.session);
      return { kind: "sessionClose" };
    case "compact":
      return compact(command.revision, context);
    case "catalogChange": {
      const catalog = changedCatalog(state.catalog, command);
      if ("kind" in catalog) return catalog;
      state.catalog = catalog;
      return { kind: "catalogChange", version: catalog.version };
    }
    case "clock":
      // A clock entry that expires leases goes through `decide`, so this one can only close sessions.
      return expire([], 0, context);
    case "hashCheck":
    case "hashPart":
      // These entries change nothing. They only mark the point in the log at which the replicas are compared.
      return { kind: "hashCheck" };
    case "settingsChange": {
      const { hasStamps } = state;
      state.changeSettings(command.settings);
      // This change may turn on stamps, the times and authors of changes, which need a wall-clock origin (F16).
      if (!hasStamps) state.noteOrigin(batch.revision);
      return { kind: "settingsChange", settings: state.settings };
    }
    case "calendar":
      state.setOrigin(command.originMs, batch.revision);
      return { kind: "upkeep", deleted: 0 };
    case "historyLimit": {
      const { historyKeepMs: _replaced, ...others } = state.settings;
      state.settings = command.keepMs === null ? others : { ...others, historyKeepMs: command.keepMs };
      return { kind: "upkeep", deleted: 0 };
    }
    case "backupNote": {
      const { text, version } = command;
      // Only the next version is accepted, so that concurrent updates cannot overwrite each other.
      if (version === state.backupNote.version + 1) state.backupNote = { version, text };
      return { kind: "upkeep", deleted: 0 };
    }
    case "expiryResume":
      state.calendar.isHeld = false;
      return { kind: "upkeep", deleted: 0 };
  }
}

/** Takes no `EntryContext`, so that puts, by far the most common entries, need not allocate one. */
export function evaluatePut(command: TxnPut, batch: MutationBatch, state: MachineState): CommandResult {
  const put =
    routeOfKey(command.key, state) ?? resolvePut(command, { keys: batch, state, logTimeMs: state.logTimeMs });
  if (put.kind === "refused") return put;
  const { key, value, lease } = put;
  if (lease !== 0) {
    const { leaseKeysMax } = state.settings;
    const isFull = state.leases.keysOf(lease) >= leaseKeysMax;
    if (isFull && batch.peek(key)?.lease !== lease) return refused("TOO_LARGE", { leaseKeysMax });
  }
  const overQuota = state.sharing.prefixes.refusePut(key, value, batch);
  if (overQuota !== null) return overQuota;
  const previous = put.wantPrevious ? batch.get(key) : null;
  return { kind: "put", revision: batch.put(key, value, lease), previous };
}

function evaluateIncrement(command: TxnIncrement, { batch, state }: EntryContext): CommandResult {
  const resolved =
    routeOfKey(command.key, state) ??
    resolveIncrement(command, { keys: batch, state, logTimeMs: state.logTimeMs });
  if ("kind" in resolved) return resolved;
  const { key, value, lease } = resolved.put;
  const overQuota = state.sharing.prefixes.refusePut(key, value, batch);
  return overQuota ?? { kind: "increment", revision: batch.put(key, value, lease), value: resolved.sum };
}

function routeOfKey(key: Uint8Array, state: MachineState): Refused | null {
  return state.ownsAllKeys ? null : routeOf(singleKey(key), state);
}

/**
 * Deletes the keys that the leader found expired. A key is kept if a later put moved or removed its expiry (F9). A key
 * with a TTL has a "due mark" in its lease field: its expiry time plus an offset (see lease-numbers.ts).
 */
function expireKeys(keys: readonly Uint8Array[], { batch, state }: EntryContext): CommandResult {
  let deleted = 0;
  const isDue = (lease: number): boolean => isDueMark(lease) && lease <= dueMark(state.elapsedMs);
  for (const key of keys) if (batch.delete(key, isDue)) deleted += 1;
  simulator?.mark("a key is put again before its expiry is applied", deleted < keys.length);
  return { kind: "upkeep", deleted };
}

/** Deletes a single key, which is `range.start`. */
function evaluateDelete({ range, wantPrevious }: TxnDelete, { batch, state }: EntryContext): CommandResult {
  const routeRefusal = routeOf(range, state);
  if (routeRefusal !== null) return routeRefusal;
  const streamKeyRefusal = refuseStreamKey(range.start, state);
  if (streamKeyRefusal !== null && batch.peek(range.start) !== null) return streamKeyRefusal;
  const before = wantPrevious ? batch.get(range.start) : null;
  const deleted = batch.delete(range.start) ? 1 : 0;
  return { kind: "delete", revision: batch.revision, deleted, previous: before === null ? [] : [before] };
}

/** Returns a refusal unless the catalog routes the whole range to this Raft group. */
export function routeOf(range: KeyRange, state: MachineState): Refused | null {
  return state.ownsAllKeys ? null : wrongRoute(state.catalog, state.groupId, range);
}

/** `chosen` is null unless the client has picked the lease's id, as etcd's API allows. */
function grantLease(
  ttlMs: number,
  chosen: ChosenLease | null,
  { index, state }: EntryContext,
): CommandResult {
  const { leases, leaseIds } = state;
  const leaseFromIndex = (state.settings.leaseBase ?? 0) + index;
  const lease =
    chosen?.lease ?? (leases.has(leaseFromIndex) ? SPARE_LEASES_FROM + leaseFromIndex : leaseFromIndex);
  // Keys store a lease as a number, and a chosen id that is negative or too large gets a substitute number. The grant
  // is refused if a live lease has the same number, or if the number still maps to a different id.
  if (chosen !== null && (leases.has(lease) || (leaseIds.idOf(lease) ?? chosen.id) !== chosen.id))
    return refused("LEASE_EXISTS", { lease });
  // Without a chosen id, the number is derived from the entry's index, and here that number is already taken. A retry
  // will get a new index and so a new number. OVERLOADED allows the retry, because sessions do not record it.
  if (leases.has(lease)) return refused("OVERLOADED", { lease });
  const refusal = state.sharing.refuseOneMore("leases");
  if (refusal !== null) return refusal;
  leases.grant(lease, ttlMs, state.logTimeMs);
  leases.owners.take(lease, state.sharing.holder);
  if (chosen !== null && lease >= HANDLES_FROM) leaseIds.granted(lease, chosen.id);
  return { kind: "leaseGrant", lease, ttlMs };
}

function setAlarm({ member, type }: Alarm, raise: boolean, state: MachineState): CommandResult {
  const otherAlarms = state.alarms.filter((alarm) => alarm.member !== member || alarm.type !== type);
  const isRaised = otherAlarms.length < state.alarms.length;
  if (isRaised === raise) return { kind: "alarm", changed: false };
  if (raise && otherAlarms.length >= ALARMS_MAX) return refused("TOO_LARGE", { alarmsMax: ALARMS_MAX });
  state.alarms = raise ? [...otherAlarms, { member, type }] : otherAlarms;
  return { kind: "alarm", changed: true };
}

/** Applies a change of users. `authors` keeps a deleted user's name, because stamps name their author only by id. */
function changeUsers(change: UsersChange, state: MachineState): CommandResult {
  const { leaseGuard, settings, users } = state;
  const deleted = change.kind === "userDelete" && state.hasStamps ? users.named(change.name) : null;
  leaseGuard.usersChanged();
  // Newer log formats store "all keys" in one form. An older entry must be applied as it was at first (F1).
  const refusal = users.change(settings.logFormat < PERMISSIONS_FORMAT ? change : withOneAllKeys(change));
  if (refusal === null && deleted !== null) {
    state.authors.userDeleted(deleted.id, deleted.name);
    state.sharing.userDeleted(deleted.name);
  }
  return refusal ?? { kind: "authChange", authRevision: users.revision };
}

function openSession(ttlMs: number, { index: session, owner, state }: EntryContext): CommandResult {
  const refusal = state.sharing.refuseOneMore("sessions");
  if (refusal !== null) return refusal;
  state.sessions.owners.take(session, state.sharing.holder);
  state.sessions.open(session, ttlMs, state.logTimeMs, owner);
  return { kind: "sessionOpen", session, ttlMs };
}

/** Removes the given leases, whose keys are already deleted, and closes expired sessions (F5). */
export function expire(
  leases: readonly number[],
  deleted: number,
  { batch, state }: Pick<EntryContext, "batch" | "state">,
): CommandResult {
  for (const lease of leases) state.endLease(lease, batch.revision);
  const sessions = state.sessions.due(state.logTimeMs, state.settings.leaseExpiryKeysMax);
  for (const session of sessions) state.sessions.close(session);
  return { kind: "clock", leases, sessions, deleted };
}

function compact(revision: number, context: EntryContext): CommandResult {
  const { batch, compactionFloor } = context;
  if (revision <= compactionFloor) return refused("COMPACTED", { floor: compactionFloor });
  if (revision > batch.revision) return refused("FUTURE_REVISION", { revision: batch.revision });
  batch.compact(revision);
  context.state.leaseIds.compacted(revision);
  return { kind: "compact", floor: revision };
}
