import { usageError } from "../base/errors.js";

const FLAG = "--endpoints";
const HAS_PORT = /:\d+\/?(?:,|$)/;

/**
 * Rejects an endpoint list that the shell split at a space next to a comma. The rest of the list would be parsed as a
 * key, so `kv del --endpoints a:1, b:2 KEY` would delete the range from `b:2` to KEY.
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
