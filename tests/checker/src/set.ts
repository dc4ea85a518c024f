import { endOf, splitByKey } from "./history.js";
import type { Add, Members, SetOperation } from "./history.js";
import { validateHistory } from "./validate.js";

export interface SetFinding {
  readonly kind: "lost" | "unexpected" | "repeated";
  readonly key: string;
  readonly element: string | number;
  readonly read: Members;
  /** Why the element had to be present or absent. */
  readonly reason: string;
}

export interface SetResult {
  readonly ok: boolean;
  readonly findings: readonly SetFinding[];
  readonly adds: number;
  /** The number of adds with an unknown outcome that a read proved to have taken effect. */
  readonly recovered: number;
  /** The number of successful reads. A history without any proves nothing, so it is not `ok`. */
  readonly reads: number;
}

/**
 * Checks a grow-only set. Every read must contain each element that was acknowledged or seen before the read began. A
 * read must not contain duplicates, or elements whose add failed or was called after the read returned.
 * @throws {HistoryError} the history is malformed or has operations other than `add` and `members`.
 */
export function checkSet(history: readonly SetOperation[]): SetResult {
  validateHistory(history, ["add", "members"]);
  const findings: SetFinding[] = [];
  let adds = 0;
  let reads = 0;
  let recovered = 0;
  for (const [key, operations] of splitByKey(history)) {
    const keyAdds = operations.filter((operation) => operation.op === "add");
    const keyReads = operations.filter(
      (operation) => operation.op === "members" && operation.outcome === "ok",
    ) as Members[];
    adds += keyAdds.length;
    reads += keyReads.length;
    const elements = new Map<string | number, Visibility>();
    for (const add of keyAdds) noteAdd(elements, add);
    for (const members of keyReads) noteRead(elements, members);
    for (const members of keyReads) checkRead(key, members, elements, findings);
    const valuesRead = new Set(keyReads.flatMap((members) => members.values));
    recovered += keyAdds.filter((add) => add.outcome === "unknown" && valuesRead.has(add.value)).length;
  }
  return { ok: findings.length === 0 && reads > 0, findings, adds, recovered, reads };
}

/** The history positions from which reads may and must contain one element. */
interface Visibility {
  /** Every read called after this position must contain the element. Infinity if it may always be missing. */
  certainFrom: number;
  /** No read that returned before this position may contain the element. Infinity if all of its adds failed. */
  possibleFrom: number;
  /** A description of the event at `certainFrom`. */
  why: string;
}

function noteAdd(elements: Map<string | number, Visibility>, add: Add): void {
  let element = elements.get(add.value);
  if (element === undefined) {
    element = { certainFrom: Number.POSITIVE_INFINITY, possibleFrom: Number.POSITIVE_INFINITY, why: "" };
    elements.set(add.value, element);
  }
  if (add.outcome === "fail") return;
  element.possibleFrom = Math.min(element.possibleFrom, add.call);
  if (add.return === null || add.return >= element.certainFrom) return;
  element.certainFrom = add.return;
  element.why = `its add by process ${add.process} was acknowledged at ${add.return}`;
}

function noteRead(elements: ReadonlyMap<string | number, Visibility>, read: Members): void {
  for (const value of read.values) {
    const element = elements.get(value);
    if (element === undefined || endOf(read) >= element.certainFrom) continue;
    element.certainFrom = endOf(read);
    element.why = `process ${read.process} had read it at ${read.return}`;
  }
}

function checkRead(
  key: string,
  read: Members,
  elements: ReadonlyMap<string | number, Visibility>,
  findings: SetFinding[],
): void {
  const values = new Set<string | number>();
  for (const value of read.values) {
    if (values.has(value))
      findings.push({ kind: "repeated", key, element: value, read, reason: "it is there twice" });
    values.add(value);
    const reason = whyUnexpected(elements.get(value), endOf(read));
    if (reason !== null) findings.push({ kind: "unexpected", key, element: value, read, reason });
  }
  for (const [value, element] of elements)
    if (element.certainFrom < read.call && !values.has(value))
      findings.push({ kind: "lost", key, element: value, read, reason: element.why });
}

function whyUnexpected(element: Visibility | undefined, readEnd: number): string | null {
  if (element === undefined) return "nobody added it";
  if (element.possibleFrom === Number.POSITIVE_INFINITY) return "its add failed";
  return element.possibleFrom > readEnd ? `its add was called at ${element.possibleFrom} only` : null;
}
