import type { Element, Transaction } from "../history.js";
import type { TransactionAnomaly } from "./list-append.js";
import { widestReads } from "./lists.js";
import type { ListFacts, ListRead, SelfContradiction } from "./lists.js";

// `by` is a transaction's index. A read's `all` is the list that it returned, and `base` is that list without the
// reader's own appends. `strays` are the reads that are no prefix of the `longest`. A writer's `nth` is the position of
// an element among its appends to that list. G1a and G1b are Adya's names for an aborted and an intermediate read.

/** An anomaly that is not a dependency cycle. `by` holds the indexes of the transactions involved. */
export interface ReadAnomaly {
  readonly anomaly: TransactionAnomaly;
  readonly reason: string;
  readonly by: readonly number[];
}

interface Facts {
  readonly transactions: readonly Transaction[];
  readonly lists: readonly ListFacts[];
  readonly contradictions: readonly SelfContradiction[];
  /** For each transaction: true if it was acknowledged, or if its outcome is unknown and a read saw its effect. */
  readonly happened: readonly boolean[];
}

/** Returns the anomalies, simplest first. Each element or pair of reads is reported once per list. */
export function findReadAnomalies({ transactions, lists, contradictions, happened }: Facts): ReadAnomaly[] {
  const anomalies: ReadAnomaly[] = contradictions.map(({ by, reason }) => ({
    anomaly: "internal",
    reason: `${nameOf(transactions, by)}: ${reason}`,
    by: [by],
  }));
  for (const list of lists) {
    findWrongElements(transactions, list, anomalies);
    findIncompatibleOrders(transactions, list, anomalies);
    findLost(transactions, list, happened, anomalies);
  }
  return anomalies;
}

/** Reports elements that a read should not have returned: duplicates, phantoms, G1a and G1b. */
function findWrongElements(
  transactions: readonly Transaction[],
  list: ListFacts,
  anomalies: ReadAnomaly[],
): void {
  const { key, reads, writers } = list;
  const reported = new Set<Element>();
  for (const { all, by } of widestReads(list)) {
    const reader = `${nameOf(transactions, by)} read ${show(key, all)}`;
    const seenInRead = new Set<Element>();
    for (const element of all) {
      const writer = writers.get(element);
      let anomaly: TransactionAnomaly | null = null;
      let reason = "";
      if (seenInRead.has(element)) [anomaly, reason] = ["duplicate element", `${element} is there twice`];
      else if (writer === undefined) [anomaly, reason] = ["phantom element", `nobody appended ${element}`];
      else if (transactions[writer.by]?.outcome === "fail")
        [anomaly, reason] = ["G1a", `${nameOf(transactions, writer.by)}, which appended ${element}, failed`];
      seenInRead.add(element);
      if (anomaly === null || reported.has(element)) continue;
      reported.add(element);
      anomalies.push({
        anomaly,
        reason: `${reader}: ${reason}`,
        by: writer === undefined ? [by] : [by, writer.by],
      });
    }
  }
  for (const read of reads) findIntermediate(transactions, list, { read, reported, found: anomalies });
}

/** Reports a read that saw only some of another transaction's appends (G1b). */
function findIntermediate(
  transactions: readonly Transaction[],
  { appends, key, writers }: ListFacts,
  { found: anomalies, read, reported }: { read: ListRead; reported: Set<Element>; found: ReadAnomaly[] },
): void {
  const { all, base, by } = read;
  const last = base.at(-1);
  const writer = last === undefined ? undefined : writers.get(last);
  if (last === undefined || writer === undefined || writer.by === by || reported.has(last)) return;
  if (transactions[writer.by]?.outcome === "fail") return;
  const next = appends.get(writer.by)?.[writer.nth + 1];
  if (next === undefined || all.includes(next)) return;
  reported.add(last);
  const writerText = `${nameOf(transactions, writer.by)} appended ${last} and then ${next}`;
  const reason = `${nameOf(transactions, by)} read ${show(key, all)}: ${writerText}`;
  anomalies.push({ anomaly: "G1b", reason, by: [by, writer.by] });
}

/** Reports reads that are not prefixes of one list, and transactions whose appends appear out of order. */
function findIncompatibleOrders(
  transactions: readonly Transaction[],
  { key, longest, strays, writers }: ListFacts,
  anomalies: ReadAnomaly[],
): void {
  if (longest === null) return;
  const [strayRead] = strays;
  if (strayRead !== undefined) {
    const describeRead = (read: ListRead): string =>
      `${nameOf(transactions, read.by)} read ${show(key, read.all)}`;
    const by = [strayRead.by, longest.by];
    anomalies.push({
      anomaly: "incompatible order",
      reason: `${describeRead(strayRead)}, but ${describeRead(longest)}`,
      by,
    });
  }
  const lastNthByWriter = new Map<number, number>();
  for (const element of longest.all) {
    const writer = writers.get(element);
    if (writer === undefined || transactions[writer.by]?.outcome === "fail") continue;
    const previousNth = lastNthByWriter.get(writer.by);
    lastNthByWriter.set(writer.by, writer.nth);
    if (previousNth === undefined || previousNth <= writer.nth) continue;
    const reader = `${nameOf(transactions, longest.by)} read ${show(key, longest.all)}`;
    const reason = `${reader}: ${nameOf(transactions, writer.by)} appended ${element} first`;
    anomalies.push({ anomaly: "incompatible order", reason, by: [longest.by, writer.by] });
    return;
  }
}

/** Reports acknowledged elements that no read contains, although a read was called after the acknowledgement. */
function findLost(
  transactions: readonly Transaction[],
  { key, longest, reads, appends }: ListFacts,
  happened: readonly boolean[],
  anomalies: ReadAnomaly[],
): void {
  const elementsRead = new Set(longest?.all);
  let lastRead: ListRead | null = null;
  const callOf = (by: number): number => transactions[by]?.call ?? 0;
  for (const read of reads) if (lastRead === null || callOf(read.by) > callOf(lastRead.by)) lastRead = read;
  if (lastRead === null) return;
  for (const [by, elements] of appends) {
    const end = transactions[by]?.return ?? Number.POSITIVE_INFINITY;
    if (happened[by] !== true || end >= callOf(lastRead.by)) continue;
    const lost = elements.find((element) => !elementsRead.has(element) && !lastRead.all.includes(element));
    if (lost === undefined) continue;
    const writer = `${nameOf(transactions, by)} had appended ${lost} to ${key} and returned`;
    const reader = `${nameOf(transactions, lastRead.by)} was called and read ${show(key, lastRead.all)}`;
    anomalies.push({ anomaly: "lost element", reason: `${writer} before ${reader}`, by: [by, lastRead.by] });
  }
}

function show(key: string, elements: readonly Element[]): string {
  const tail = elements.slice(-12);
  return `${key} -> [${elements.length > tail.length ? "… " : ""}${tail.join(" ")}]`;
}

function nameOf(transactions: readonly Transaction[], by: number): string {
  return `T${transactions[by]?.call}`;
}
