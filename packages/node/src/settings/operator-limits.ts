// A number that an operator has set is a hard limit, even if it equals the default. A program may also change a number
// in the options after they were parsed.
import { KNOBS } from "./knobs/knobs.js";
import type { NodeOptions } from "./options.js";

/** Returns whether `--snapshot-bytes-per-second` was given a number. `auto` is stored as 0. */
export function hasOwnBandwidth({ hasDefaultBandwidth, snapshotBytesPerSecond: rate }: NodeOptions): boolean {
  return rate !== 0 && (hasDefaultBandwidth !== true || rate !== KNOBS.snapshotBytesPerSecond.default);
}

/** Returns whether `--log-keep-bytes` or `--log-keep-entries` was given. */
export function hasOwnLogTail({ hasDefaultLogTail, logKeepBytes, logKeepEntries }: NodeOptions): boolean {
  const isChanged =
    logKeepBytes !== KNOBS.logKeepBytes.default || logKeepEntries !== KNOBS.logKeepEntries.default;
  return hasDefaultLogTail !== true || isChanged;
}
