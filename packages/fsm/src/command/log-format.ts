import type { TxnOp } from "@raftkv/protocol/model";
import type { Command } from "./command.js";
import { NewerFormatError } from "../errors.js";

/**
 * Formats of the log: each has what the one before has, and something more that older versions of this program do not
 * understand. A command carries the lowest one that has it. A leader proposes nothing of a format above the one in force, the setting
 * `logFormat`, and raises that only once every member understands what comes then: so nodes are upgraded one by one.
 *
 * - 1: the kinds 1 to 13, the settings 1 to 10.
 * - 2: the kind 14, `hashCheck`; the setting 11, `logFormat`.
 * - 3: configurations with leader leases. Their entries are none of the state machine's, and carry no format; but members of an older
 *   version would forget over a restart what they promised (R8, R19).
 * - 4: a transaction that counts more keys than `rangeDeleteKeysMax`, or passes over them for their revisions, is refused. Older versions would carry it out.
 * - 5: the kind 15, `hashPart`.
 * - 6: the kinds 16 to 23; a user in the envelope; puts, deletes, gets and grants with more fields; the setting 12; the pieces `streams`, `lease-ids`, `alarms`, `users` and `session-owners`.
 *   The keys of streams are reserved.
 * - 7: the kinds 24 and 25; the piece `calendar`. A lease's renewal needs write on its keys, and the permission on all keys has one form.
 */
export const LOG_FORMAT = 7;
/** From here on the log has the calendar time on which the voters agree. */
export const CALENDAR_FORMAT = 7;
/** From here on a renewal of a lease needs what a revoke needs, and the permission on all keys has one form. */
export const PERMISSIONS_FORMAT = 7;
/** From here on there are streams, counters, keys with a due time, and what etcd's clients need. */
export const STREAMS_FORMAT = 6;
/** From here on a transaction is refused that would look at too many keys which it does not give. */
export const SKIPS_FORMAT = 4;
/** What every version understands, and one that says nothing of it. */
export const LOG_FORMAT_BASE = 1;

/** The lowest format that has this command. */
export function formatOf(command: Command): number {
  switch (command.kind) {
    case "put":
    case "txn":
      return isNewOp(command) ? STREAMS_FORMAT : LOG_FORMAT_BASE;
    case "delete":
      return command.isLarge === true ? STREAMS_FORMAT : LOG_FORMAT_BASE;
    case "leaseGrant":
      return command.chosen === undefined ? LOG_FORMAT_BASE : STREAMS_FORMAT;
    case "increment":
    case "append":
    case "streamChange":
    case "streamUpkeep":
    case "expire":
    case "revisionRaise":
    case "alarm":
    case "authChange":
      return STREAMS_FORMAT;
    case "calendar":
    case "expiryResume":
      return CALENDAR_FORMAT;
    case "hashCheck":
      return 2;
    case "hashPart":
      return 5;
    case "settingsChange":
      // Who does not understand what comes then must not take part from here on.
      return Math.max(
        command.settings.logFormat ?? LOG_FORMAT_BASE,
        command.settings.streamsMax === undefined ? LOG_FORMAT_BASE : STREAMS_FORMAT,
      );
    default:
      return LOG_FORMAT_BASE;
  }
}

function isNewOp(op: TxnOp): boolean {
  if (op.kind === "put" || op.kind === "get") return op.extra !== undefined;
  return op.kind === "txn" ? op.then.some(isNewOp) || op.else.some(isNewOp) : op.kind !== "delete";
}

/**
 * Looks at the first byte of an entry's body before anything is done with it.
 * @throws {NewerFormatError} it is of a format that is not known here.
 */
export function demandKnownFormat(format: number, known: number): void {
  if (format > known) throw new NewerFormatError("an entry of the log", { format, known });
}
