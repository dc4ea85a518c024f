import { NewerFormatError } from "../errors.js";

/**
 * The newest log format. Each format adds features that older versions do not understand, and a command is tagged with
 * the lowest format that can express it. The leader proposes nothing above the `logFormat` setting, and raises that
 * setting only once every member supports the new format. This allows rolling upgrades.
 *
 * - 1: command kinds 1 to 13 and settings 1 to 10.
 * - 2: kind 14 (`hashCheck`) and setting 11 (`logFormat`).
 * - 3: configurations with leader leases. Configuration entries carry no format, but older members would forget
 *   their lease promises on restart (R8, R19).
 * - 4: a transaction that counts or skips more than `rangeDeleteKeysMax` keys is refused. Older versions execute it.
 * - 5: kind 15 (`hashPart`).
 * - 6: kinds 16 to 23, setting 12, a user in the envelope, extra fields in puts, deletes, gets and grants, reserved
 *   stream keys, and the state pieces `streams`, `lease-ids`, `alarms`, `users` and `session-owners`.
 * - 7: kinds 24 to 26, setting 13, the state piece `calendar`, and the changes described at `PERMISSIONS_FORMAT`.
 * - 8: setting 14 (`leaseBase`), kind 27 (`undo`), a client in the envelope, stamps, and the state pieces `authors`
 *   and `origins`.
 * - 9: kind 28 (`backupNote`), the state piece `backup`, and the changes described at `REVERT_FORMAT`.
 * - 10: kind 29 (`quotaChange`), the state pieces `quotas`, `lease-holders`, `session-holders` and `stream-holders`,
 *   and the changes described at `QUOTAS_FORMAT` and `UNDO_TRACE_FORMAT`.
 * - 11: the change described at `SUCCESSORS_FORMAT`.
 * - 12: the change described at `LOOPS_FORMAT`.
 * - 13: the change described at `STEPS_FORMAT`.
 * - 14: the changes described at `OVERDRAFT_FORMAT`.
 */
export const LOG_FORMAT = 14;
/** Always admits a step that only replaces its job, and says in a refusal if the entry can never fit its quota (F19). */
export const OVERDRAFT_FORMAT = 14;
/** Admits a job's step if it does not grow a prefix, or leaves it within twice its quota (F19). */
export const STEPS_FORMAT = 13;
/** Lets an entry that enqueues a job add to a prefix only if the result fits its quota, whatever the queue frees (F19). */
export const LOOPS_FORMAT = 12;
/** Judges a job that takes the place of one that is kept as done or dead like any new job under a quota (F19). */
export const SUCCESSORS_FORMAT = 11;
/** Gives leases, streams and sessions an owner, and keeps a reserve beyond their limits (F18). */
export const QUOTAS_FORMAT = 10;
/** Notes in the stamp of an undo's write how far back the undo went (F17). */
export const UNDO_TRACE_FORMAT = 10;
/** Lets an undo take back several changes of a key, and marks the stamps of undos (F17). */
export const REVERT_FORMAT = 9;
/** Lets a cluster that continues another one's data number its leases from a base of its own. */
export const LEASE_BASE_FORMAT = 8;
/** Gives every change its time and its author. */
export const STAMPS_FORMAT = 8;
/** Adds the wall-clock time agreed by the voters to the log. */
export const CALENDAR_FORMAT = 7;
/**
 * From this format on, renewing a lease needs write permission on its keys, "all keys" has one stored form, and a role
 * may have the access "append".
 */
export const PERMISSIONS_FORMAT = 7;
/** Adds streams, counters, per-key expiry and the features that etcd's API needs. */
export const STREAMS_FORMAT = 6;
/** Refuses transactions that scan too many keys without returning them. */
export const SKIPS_FORMAT = 4;
/** The format that every version supports. It is assumed for members that announce no format. */
export const LOG_FORMAT_BASE = 1;

/** Checks the format byte of an entry's body. Throws `NewerFormatError` if the format is newer than `known`. */
export function demandKnownFormat(format: number, known: number): void {
  if (format > known) throw new NewerFormatError("a log entry", { format, known });
}
