import type { Operation } from "@raftkv/checker";
import type { ReportFault } from "../../report/run-report.js";
import { ELECTION_TIMEOUT_MS } from "../testbed/knobs.js";
import { TIMEOUT_MS } from "../load.js";
import type { Span } from "../load.js";

/** Nodes that were killed serve again, also when all start at one time. */
const START_MS = 3_000;
/** A voter waits for less than two election timeouts, and once more when the votes were split. */
const ELECTION_MS = 2 * 2 * ELECTION_TIMEOUT_MS;
/** A client stays for so long with a node that says nothing (`silenceTimeoutMs`). */
const SILENCE_MS = 2_500;
/** The longest of all: an appender's batch has twice the time of other calls. */
const DEADLINE_MS = 2 * TIMEOUT_MS;

/**
 * For so long after a fault an error may be its doing: the cluster comes back, clients find it, and what was asked just before
 * that comes to its deadline.
 */
export const GRACE_MS = START_MS + ELECTION_MS + SILENCE_MS + DEADLINE_MS;

/** What explains errors, while it lasts and for the grace after it. */
export type Trouble = Pick<ReportFault, "start" | "end">;

/** An operation that ended with an error while no fault was active. */
export interface Refusal {
  readonly workload: string;
  readonly op: Operation["op"];
  readonly code: string;
  /** When it ended. */
  readonly atMs: number;
  /** From the end of the last trouble, or the run's beginning, until then. */
  readonly sinceMs: number;
}

/** `history` and `spans` go by the same numbers. */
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

/** Whoever waits for a lock in vain was kept from it by its holder. */
function isTaken(op: Operation["op"], code: string): boolean {
  return op === "acquire" && code === "TIMEOUT";
}

/** A healthy cluster refuses nothing. */
export function unexplained(refusals: readonly Refusal[]): string[] {
  const own = refusals.filter(({ sinceMs }) => sinceMs > GRACE_MS);
  const [first] = own;
  if (first === undefined) return [];
  const { atMs, code, op, sinceMs, workload } = first;
  return [
    `a healthy cluster refused operations: ${own.length}; the first is ${workload}'s ${op} with ${code} at ${seconds(atMs)}, ${seconds(sinceMs)} after the last fault, and ${seconds(GRACE_MS)} are allowed`,
  ];
}

/** By code: how many, and how far from a fault. */
export function describeRefusals(refusals: readonly Refusal[]): string {
  const codes = new Map<string, number[]>();
  for (const { code, sinceMs } of refusals) codes.set(code, [...(codes.get(code) ?? []), sinceMs]);
  const told = [...codes].map(
    ([code, since]) => `${code} ${since.length}, up to ${seconds(Math.max(...since))} after one`,
  );
  return told.join("; ") || "none";
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
