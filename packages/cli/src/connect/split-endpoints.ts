import { usageError } from "../errors.js";

const FLAG = "--endpoints";
const HAS_PORT = /:\d+\/?(?:,|$)/;

/**
 * Refuses a list of endpoints that the shell has split at a space beside a comma. The rest of the list would be taken
 * for a key, and `kv del --endpoints a:1, b:2 KEY` would delete the range from `b:2` to KEY.
 * @throws {CliError} USAGE.
 */
export function refuseSplitEndpoints(args: readonly string[]): void {
  for (const [index, arg] of args.entries()) {
    if (arg === "--") return;
    const list =
      args[index - 1] === FLAG ? arg : arg.startsWith(`${FLAG}=`) ? arg.slice(FLAG.length + 1) : null;
    const next = args[index + 1];
    if (list === null || next === undefined || next.startsWith("-")) continue;
    if ((list.endsWith(",") || next.startsWith(",")) && HAS_PORT.test(next))
      throw usageError(
        `${FLAG} ends at the space in "${list} ${next}": leave the space out, or put the list in quotes`,
      );
  }
}
