import { splitByKey } from "./history.js";
import type { AppenderOperation, ReadLog, Submit } from "./history.js";
import { validateHistory } from "./validate.js";

export interface AppenderFinding {
  readonly kind: "lost" | "repeated" | "out of order" | "gap" | "unexpected" | "answered out of order";
  readonly key: string;
  readonly appender: string;
  readonly sequence: number;
  readonly operation: AppenderOperation;
  readonly reason: string;
}

export interface AppenderResult {
  readonly ok: boolean;
  readonly findings: readonly AppenderFinding[];
  readonly submitted: number;
  /** The number of successful log reads. A history without any proves nothing, so it is not `ok`. */
  readonly reads: number;
}

type Report = (kind: AppenderFinding["kind"], appender: string, sequence: number, reason: string) => void;
type SubmitsByAppender = ReadonlyMap<string, readonly Submit[]>;

/**
 * Checks pipelined appends (C3). In every read of the log:
 * - each appender's elements appear in sequence order, without duplicates or gaps;
 * - every element that was acknowledged or read before the read began is present;
 * - no element appears that was never submitted or whose submission failed.
 *
 * Each appender must also receive its responses in sequence order.
 * @throws {HistoryError} the history is malformed or has operations other than `submit` and `log`.
 */
export function checkAppenders(history: readonly AppenderOperation[]): AppenderResult {
  validateHistory(history, ["submit", "log"]);
  const findings: AppenderFinding[] = [];
  let submitted = 0;
  let reads = 0;
  for (const [key, operations] of splitByKey(history)) {
    const allSubmits = operations.filter((operation) => operation.op === "submit");
    const logs = operations.filter((each) => each.op === "log").filter(({ outcome }) => outcome === "ok");
    const appenders = groupByAppender(allSubmits);
    submitted += allSubmits.length;
    reads += logs.length;
    for (const [appender, submits] of appenders) checkAnswers(key, appender, submits, findings);
    const certain = new CertainElements(appenders, logs);
    for (const log of logs) {
      const report: Report = (kind, appender, sequence, reason) =>
        void findings.push({ kind, key, appender, sequence, operation: log, reason });
      const contents = checkPresent(log, appenders, report);
      checkMissing(contents, certain.missing(log.call, contents.names), appenders, report);
    }
  }
  return { ok: findings.length === 0 && reads > 0, findings, submitted, reads };
}

function groupByAppender(submits: readonly Submit[]): Map<string, Submit[]> {
  const groups = new Map<string, Submit[]>();
  for (const submit of submits) {
    const group = groups.get(submit.appender) ?? [];
    groups.set(submit.appender, group);
    group.push(submit);
  }
  return groups;
}

function checkAnswers(
  key: string,
  appender: string,
  submits: readonly Submit[],
  findings: AppenderFinding[],
): void {
  const answered = submits.filter(({ outcome }) => outcome === "ok");
  answered.sort((a, b) => (a.return ?? 0) - (b.return ?? 0));
  let highest = 0;
  for (const operation of answered) {
    const { sequence } = operation;
    const reason = `its answer came after that of ${highest}`;
    if (sequence < highest)
      findings.push({ kind: "answered out of order", key, appender, sequence, operation, reason });
    highest = Math.max(highest, sequence);
  }
}

const nameOf = (appender: string, sequence: number): string => `${appender}:${sequence}`;

/** A response that proves an element to be stored. Every read that is called after it must contain the element. */
interface Proof {
  readonly appender: string;
  readonly sequence: number;
  /** The response's position in the history. */
  readonly at: number;
  readonly why: string;
}

/** Keeps the earliest proof of each element. */
class CertainElements {
  readonly #earliestProofs = new Map<string, Proof>();

  constructor(appenders: SubmitsByAppender, logs: readonly ReadLog[]) {
    for (const [appender, submits] of appenders)
      for (const { outcome, return: end, sequence } of submits)
        if (outcome === "ok" && end !== null)
          this.#note(appender, sequence, end, `it was acknowledged at ${end}`);
    for (const { entries, return: end } of logs)
      for (const [appender, sequence] of entries ?? [])
        if (end !== null) this.#note(appender, sequence, end, `it had been read at ${end}`);
  }

  /** Yields the elements that a read called at `call` must contain but that are not in `present`. */
  *missing(call: number, present: ReadonlySet<string>): Generator<Proof> {
    for (const [name, element] of this.#earliestProofs)
      if (element.at < call && !present.has(name)) yield element;
  }

  #note(appender: string, sequence: number, at: number, why: string): void {
    const name = nameOf(appender, sequence);
    const earlierProof = this.#earliestProofs.get(name);
    if (earlierProof === undefined || at < earlierProof.at)
      this.#earliestProofs.set(name, { at, why, appender, sequence });
  }
}

/** What one read has returned: the names of its elements, and each appender's highest sequence number. */
interface LogContents {
  readonly names: ReadonlySet<string>;
  readonly highestByAppender: ReadonlyMap<string, number>;
}

/** Reports the elements of a read that are repeated, unexpected or out of order. */
function checkPresent(log: ReadLog, appenders: SubmitsByAppender, report: Report): LogContents {
  const names = new Set<string>();
  const highestByAppender = new Map<string, number>();
  for (const [appender, sequence] of log.entries ?? []) {
    const name = nameOf(appender, sequence);
    const highestBefore = highestByAppender.get(appender) ?? 0;
    if (names.has(name)) {
      report("repeated", appender, sequence, "it is there twice");
      continue;
    }
    names.add(name);
    const submit = appenders.get(appender)?.find((candidate) => candidate.sequence === sequence);
    if (submit === undefined) report("unexpected", appender, sequence, "nobody submitted it");
    else if (submit.outcome === "fail") report("unexpected", appender, sequence, "it failed");
    else if (submit.call > (log.return ?? 0))
      report("unexpected", appender, sequence, `it was submitted at ${submit.call} only`);
    if (sequence < highestBefore)
      report("out of order", appender, sequence, `it stands behind ${highestBefore}`);
    highestByAppender.set(appender, Math.max(highestBefore, sequence));
  }
  return { names, highestByAppender };
}

/** Reports the elements that a read lacks, if they were proved to be stored (`lost`) or if they leave a gap. */
function checkMissing(
  { names, highestByAppender }: LogContents,
  lost: Iterable<Proof>,
  appenders: SubmitsByAppender,
  report: Report,
): void {
  const reportedAsLost = new Set<string>();
  for (const { appender, sequence, why } of lost) {
    report("lost", appender, sequence, why);
    reportedAsLost.add(nameOf(appender, sequence));
  }
  // A gap is a missing element, acknowledged or not, whose appender has a later element in the log.
  for (const [appender, highest] of highestByAppender) {
    for (const { outcome, sequence } of appenders.get(appender) ?? []) {
      const name = nameOf(appender, sequence);
      const isGap = sequence < highest && outcome !== "fail" && !names.has(name);
      if (isGap && !reportedAsLost.has(name))
        report("gap", appender, sequence, `it is missing, though ${highest} is there`);
    }
  }
}
