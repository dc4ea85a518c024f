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
 */
export const LOG_FORMAT = 5;
/** From here on a transaction is refused that would look at too many keys which it does not give. */
export const SKIPS_FORMAT = 4;
/** What every version understands, and one that says nothing of it. */
export const LOG_FORMAT_BASE = 1;

/** The lowest format that has this command. */
export function formatOf(command: Command): number {
  switch (command.kind) {
    case "hashCheck":
      return 2;
    case "hashPart":
      return 5;
    case "settingsChange":
      // Who does not understand what comes then must not take part from here on.
      return command.settings.logFormat ?? LOG_FORMAT_BASE;
    default:
      return LOG_FORMAT_BASE;
  }
}

/**
 * Looks at the first byte of an entry's body before anything is done with it.
 * @throws {NewerFormatError} it is of a format that is not known here.
 */
export function demandKnownFormat(format: number, known: number): void {
  if (format > known) throw new NewerFormatError("an entry of the log", { format, known });
}
