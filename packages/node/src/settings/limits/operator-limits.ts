// A number that an operator has set is a hard limit, even if it equals the default. A program may also change a number
// in the options after they were parsed.
import { NUMERIC_SETTINGS } from "../numeric/table.js";
import type { NodeOptions } from "../node-options.js";

/** Returns whether `--snapshot-bytes-per-second` was given a number. `auto` is stored as 0. */
export function hasOwnBandwidth({ hasDefaultBandwidth, snapshotBytesPerSecond: rate }: NodeOptions): boolean {
  return (
    rate !== 0 && (hasDefaultBandwidth !== true || rate !== NUMERIC_SETTINGS.snapshotBytesPerSecond.default)
  );
}

/** Returns `--log-keep-bytes` and `--log-keep-entries`, with Infinity for one that was not given. */
export function ownLogTail(options: NodeOptions): { readonly bytes: number; readonly entries: number } {
  const limitOf = (name: "logKeepBytes" | "logKeepEntries"): number =>
    options.unsetLogTail?.includes(name) === true && options[name] === NUMERIC_SETTINGS[name].default
      ? Infinity
      : options[name];
  return { bytes: limitOf("logKeepBytes"), entries: limitOf("logKeepEntries") };
}
