// The names of jobs' entries, which are the keys under `due`. A "plain" name is `<due time>-<order>-<tag>`. High and
// low priorities add a prefix, so the entries of each priority form one sorted range, a "line".
//
// A job with options has a "reserved" name, and any other job a plain one. Stored queues have this layout (C17).
import { TTL_MS_MAX } from "@raftkv/protocol";
import type { ClusterClock } from "./clock.js";
import { PRIORITIES } from "./extras.js";
import type { Extras, Priority } from "./extras.js";
import { dueMsOf, isEntryName } from "./layout.js";

/** The names of a line's entries lie in [start, end). */
export interface Line {
  readonly start: string;
  readonly end: string;
}

export type NamingClock = Pick<ClusterClock, "isFresh" | "nameAfter" | "nameAt">;

const PREFIXES: Readonly<Record<Priority, string>> = { high: "high/", normal: "", low: "low/" };
/** Marks a reserved job of normal priority. It is a suffix, so that the job keeps its place among the plain ones. */
const RESERVED = "+";
const ADDITIONS = /^(?:high|low)\/|\+$/;

/** After its prefix, a name begins with a digit. ":" follows the digits in ASCII, so it ends the range. */
export const LINES: readonly Line[] = PRIORITIES.map((priority) => ({
  start: PREFIXES[priority],
  end: `${PREFIXES[priority]}:`,
}));

/** Returns the name of a job's entry, given the name that a plain job would have. */
export function nameInLine(plain: string, extras: Extras = {}): string {
  const { keepMs, priority = "normal", scheduledAtMs } = extras;
  if (priority !== "normal") return PREFIXES[priority] + plain;
  return keepMs === undefined && scheduledAtMs === undefined ? plain : plain + RESERVED;
}

/** Returns a new plain name for a job that is due after `delayMs`. */
export function nameAfter(clock: NamingClock, delayMs: number, extras: Extras | undefined): string {
  // An urgent job gets the due time 0, which is due even for a worker whose estimate of the cluster's time lags.
  return delayMs === 0 && extras?.priority === "high" ? clock.nameAt(0) : clock.nameAfter(delayMs);
}

export function isNameInLine(name: string): boolean {
  return isEntryName(name) || isEntryName(name.replace(ADDITIONS, ""));
}

/**
 * Returns the Unix time at which an entry is due. A name that was made without the cluster's time has only the delay as
 * its due time. The delay is then added to the name's order field, its creator's wall clock in microseconds.
 */
export function readyAtMsOf(name: string): number {
  const dueMs = dueMsOf(name);
  if (dueMs > TTL_MS_MAX) return dueMs;
  return dueMs + Math.floor((parseInt(name.split("-")[1] ?? "", 36) || 0) / 1000);
}
