import { RaftKvError } from "@raftkv/protocol";

/** Names may come from a program's data, so the memory of warnings has a limit. */
const WARNINGS_MAX = 100;
const warned = new Set<string>();

/**
 * Refuses an option that would do nothing. A program that cannot be changed, and worked while such options were passed
 * over, is run with RAFTKV_UNKNOWN_OPTIONS=warn: it then gets a warning, once for each message, and the call goes on.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 */
export function refuseOption(message: string): void {
  if (process.env["RAFTKV_UNKNOWN_OPTIONS"]?.trim().toLowerCase() !== "warn")
    throw new RaftKvError("INVALID_ARGUMENT", message);
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  process.emitWarning(message, { code: "RAFTKV_UNKNOWN_OPTION" });
}
