import { CommandTooLargeError, InvalidCommandError, validateCommand } from "@raftkv/fsm";
import type { Command, CommandLimits } from "@raftkv/fsm";
import type { RequestRefusal } from "../../base/refusals.js";
import { commandLimits } from "../../settings/limits/limits.js";
import type { NodeOptions } from "../../settings/node-options.js";

/**
 * Returns the limits on commands from non-native protocols. They are looser, because etcd nests transactions more
 * deeply and grants longer leases than the native protocol, and batches all renewals.
 */
export function serviceLimits(options: NodeOptions): CommandLimits {
  return { ...commandLimits(options), nestingMax: 128, leasesMax: Infinity, ttlMsMin: 1, ttlMsMax: 9e12 };
}

/** Returns why a command must not be proposed, or null (C6, C7). */
export function whyInvalid(command: Command, limits: CommandLimits): RequestRefusal | null {
  try {
    validateCommand(command, limits);
    return null;
  } catch (error) {
    if (error instanceof InvalidCommandError) return { code: "INVALID_ARGUMENT", message: error.message };
    if (!(error instanceof CommandTooLargeError)) throw error;
    return { code: "TOO_LARGE", message: error.message, limit: error.max };
  }
}
