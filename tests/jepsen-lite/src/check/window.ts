import { summarize } from "@raftkv/checker";
import type { Operation } from "@raftkv/checker";
import type { ReportOperation } from "../report/run-report.js";

/** The maximum number of operations drawn in addition to the offending ones. */
const AROUND_MAX = 120;

/**
 * Returns the operations to draw: the offending ones, and concurrent operations on the same keys. A correct history is
 * drawn in full if it is short.
 */
export function windowOf(history: readonly Operation[], offending: readonly Operation[]): ReportOperation[] {
  const marked = new Set(offending);
  if (marked.size === 0)
    return history.length <= AROUND_MAX ? history.map((operation) => draw(operation, false)) : [];
  const from = Math.min(...offending.map(({ call }) => call));
  const to = Math.max(...offending.map((operation) => operation.return ?? operation.call));
  const keys = new Set(offending.map(({ key }) => key));
  const others = history.filter(
    (operation) =>
      !marked.has(operation) &&
      keys.has(operation.key) &&
      operation.outcome !== "fail" &&
      operation.call <= to &&
      (operation.return ?? Number.POSITIVE_INFINITY) >= from,
  );
  // The most recent operations are the most relevant to a reader.
  const shown = others.slice(-AROUND_MAX);
  const drawn = history.filter((operation) => marked.has(operation) || shown.includes(operation));
  return drawn
    .filter((operation) => marked.has(operation) || operation.return !== null || operation.call >= from)
    .map((operation) => draw(operation, marked.has(operation)));
}

function draw(operation: Operation, isOffending: boolean): ReportOperation {
  const { call, key, outcome, process } = operation;
  return {
    process,
    key,
    label: summarize(operation),
    outcome,
    start: call,
    end: operation.return,
    isOffending,
  };
}
