import type { Operation } from "@raftkv/checker";
import type { ReportFault } from "../../report/run-report.js";
import { ELECTION_TIMEOUT_MS } from "../testbed/node-settings.js";
import { TIMEOUT_MS } from "../load.js";
import type { Span } from "../load.js";

/** The time that killed nodes need to serve again, even if all start at once. */
const START_MS = 3_000;
/** An election starts within two election timeouts, and may be repeated once after a split vote. */
const ELECTION_MS = 2 * 2 * ELECTION_TIMEOUT_MS;
/** The time that a client waits before leaving a silent node (`silenceTimeoutMs`). */
const SILENCE_MS = 2_500;
/** The longest deadline in use. An appender's batch gets twice the usual timeout. */
const DEADLINE_MS = 2 * TIMEOUT_MS;

/**
 * Errors are excused for this long after a fault. It covers the restart, an election, the clients' failover, and the
 * deadline of a request sent just before that.
 */
export const GRACE_MS = START_MS + ELECTION_MS + SILENCE_MS + DEADLINE_MS;

/** A period that excuses errors, both while it lasts and for `GRACE_MS` afterwards. */
export type Trouble = Pick<ReportFault, "start" | "end">;

/** An operation that failed while no fault was active. */
export interface Refusal {
  readonly workload: string;
  readonly op: Operation["op"];
  readonly code: string;
  readonly atMs: number;
  /** The time since the end of the last trouble, or since the start of the run. */
  readonly sinceMs: number;
}

/** `history` and `spans` must have the same indexes. */
export function refusalsOf(
  history: readonly Operation[],
  spans: readonly Span[],
  troubles: readonly Trouble[],
): Refusal[] {
  return spans.flatMap(({ endMs, error, workload }, id): Refusal[] => {
    const op = history[id]?.op;
    if (endMs === null || error === null || op === undefined || isTaken(op, error)) return [];
    const ends = troubles.filter(({ start }) => start <= endMs).map(({ end }) => end ?? Infinity);
    const sinceMs = Math.round(endMs - Math.max(0, ...ends));
    return sinceMs <= 0 ? [] : [{ workload, op, code: error, atMs: Math.round(endMs), sinceMs }];
  });
}

/** A lock request that times out is normal, because another client may hold the lock. */
function isTaken(op: Operation["op"], code: string): boolean {
  return op === "acquire" && code === "TIMEOUT";
}

/** Returns a finding if any operation failed after the grace period, when the cluster should be healthy. */
export function unexplained(refusals: readonly Refusal[]): string[] {
  const own = refusals.filter(({ sinceMs }) => sinceMs > GRACE_MS);
  const [first] = own;
  if (first === undefined) return [];
  const { atMs, code, op, sinceMs, workload } = first;
  return [
    `a healthy cluster refused operations: ${own.length}; the first is ${workload}'s ${op} with ${code} at ${seconds(atMs)}, ${seconds(sinceMs)} after the last fault, and ${seconds(GRACE_MS)} are allowed`,
  ];
}

/** Summarizes each error code with its count and its longest distance from a fault. */
export function describeRefusals(refusals: readonly Refusal[]): string {
  const codes = new Map<string, number[]>();
  for (const { code, sinceMs } of refusals) codes.set(code, [...(codes.get(code) ?? []), sinceMs]);
  const told = [...codes].map(
    ([code, since]) => `${code} ${since.length}, up to ${seconds(Math.max(...since))} after it`,
  );
  if (told.length === 0) return "none";
  return `${told.join("; ")} (requests may fail for ${seconds(GRACE_MS)}, while nodes start, elect a leader and are found again)`;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
