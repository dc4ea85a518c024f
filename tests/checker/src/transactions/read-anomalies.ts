import type { Element, Transaction } from "../history.js";
import type { CycleName } from "./cycles.js";
import { widestReads } from "./lists.js";
import type { ListFacts, ListRead, SelfContradiction } from "./lists.js";

/**
 * - `G1a`: a read saw an append of a failed transaction.
 * - `G1b`: a read saw an intermediate state of another transaction.
 * - `internal`: a transaction contradicts itself.
 * - `incompatible order`: the reads cannot all be prefixes of one list.
 * - `duplicate element`, `phantom element` (never appended), `lost element` (acknowledged but later missing).
 * - The others are dependency cycles, see `tests/jepsen-lite/src/check/README.md`.
 */
export type TransactionAnomaly =
  | CycleName
  | "G1a"
  | "G1b"
  | "internal"
  | "incompatible order"
  | "duplicate element"
  | "phantom element"
  | "lost element";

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
export function findReadAnomalies(facts: Facts): ReadAnomaly[] {
  const anomalies: ReadAnomaly[] = facts.contradictions.map(({ by, reason }) => ({
    anomaly: "internal",
    reason: `${nameOf(facts.transactions, by)}: ${reason}`,
    by: [by],
  }));
  for (const list of facts.lists) new ListCheck(facts, list, anomalies).run();
  return anomalies;
}

/** Checks the reads of one list. Transactions are named by their indexes, as in the `by` of a read or a writer. */
class ListCheck {
  readonly #facts: Facts;
  readonly #list: ListFacts;
  readonly #anomalies: ReadAnomaly[];
  readonly #reportedElements = new Set<Element>();

  constructor(facts: Facts, list: ListFacts, anomalies: ReadAnomaly[]) {
    this.#facts = facts;
    this.#list = list;
    this.#anomalies = anomalies;
  }

  run(): void {
    const { longest, reads } = this.#list;
    for (const read of widestReads(this.#list)) this.#findWrongElements(read);
    for (const read of reads) this.#findIntermediateRead(read);
    if (longest !== null) {
      this.#findContradictingRead(longest);
      this.#findReorderedAppends(longest);
    }
    this.#findLostElements();
  }

  /** Reports elements that are there twice, that nobody appended, or whose transaction failed (Adya's G1a). */
  #findWrongElements(read: ListRead): void {
    const seen = new Set<Element>();
    for (const element of read.all) {
      const isDuplicate = seen.has(element);
      seen.add(element);
      if (this.#reportedElements.has(element)) continue;
      const writer = this.#list.writers.get(element);
      if (isDuplicate) this.#reportElement("duplicate element", read, element, `${element} is there twice`);
      else if (writer === undefined)
        this.#reportElement("phantom element", read, element, `nobody appended ${element}`);
      else if (this.#hasFailed(writer.by))
        this.#reportElement(
          "G1a",
          read,
          element,
          `${this.#name(writer.by)}, which appended ${element}, failed`,
        );
    }
  }

  /** Reports a read that saw only some of another transaction's appends (Adya's G1b). */
  #findIntermediateRead(read: ListRead): void {
    const lastOfOthers = read.base.at(-1);
    if (lastOfOthers === undefined || this.#reportedElements.has(lastOfOthers)) return;
    const writer = this.#list.writers.get(lastOfOthers);
    if (writer === undefined || writer.by === read.by || this.#hasFailed(writer.by)) return;
    const writersNext = this.#list.appends.get(writer.by)?.[writer.nth + 1];
    if (writersNext === undefined || read.all.includes(writersNext)) return;
    const fault = `${this.#name(writer.by)} appended ${lastOfOthers} and then ${writersNext}`;
    this.#reportElement("G1b", read, lastOfOthers, fault);
  }

  /** Reports the first read that is no prefix of the longest. */
  #findContradictingRead(longest: ListRead): void {
    const [stray] = this.#list.strays;
    if (stray === undefined) return;
    const reason = `${this.#describe(stray)}, but ${this.#describe(longest)}`;
    this.#anomalies.push({ anomaly: "incompatible order", reason, by: [stray.by, longest.by] });
  }

  /** Reports the first transaction whose appends appear in another order than that of its steps. */
  #findReorderedAppends(longest: ListRead): void {
    const lastNthByWriter = new Map<number, number>();
    for (const element of longest.all) {
      const writer = this.#list.writers.get(element);
      if (writer === undefined || this.#hasFailed(writer.by)) continue;
      const previousNth = lastNthByWriter.get(writer.by);
      lastNthByWriter.set(writer.by, writer.nth);
      if (previousNth === undefined || previousNth <= writer.nth) continue;
      const reason = `${this.#describe(longest)}: ${this.#name(writer.by)} appended ${element} first`;
      this.#anomalies.push({ anomaly: "incompatible order", reason, by: [longest.by, writer.by] });
      return;
    }
  }

  /** Reports acknowledged elements that no read contains, although a read was called after the acknowledgement. */
  #findLostElements(): void {
    const { happened, transactions } = this.#facts;
    const { appends, key, longest, reads } = this.#list;
    const callOf = ({ by }: ListRead): number => transactions[by]?.call ?? 0;
    if (reads.length === 0) return;
    const lastRead = reads.reduce((last, read) => (callOf(read) > callOf(last) ? read : last));
    const elementsRead = new Set(longest?.all);
    for (const [by, elements] of appends) {
      const end = transactions[by]?.return ?? Number.POSITIVE_INFINITY;
      if (happened[by] !== true || end >= callOf(lastRead)) continue;
      const lost = elements.find((element) => !elementsRead.has(element) && !lastRead.all.includes(element));
      if (lost === undefined) continue;
      const writer = `${this.#name(by)} had appended ${lost} to ${key} and returned`;
      const reader = `${this.#name(lastRead.by)} was called and read ${show(key, lastRead.all)}`;
      const reason = `${writer} before ${reader}`;
      this.#anomalies.push({ anomaly: "lost element", reason, by: [by, lastRead.by] });
    }
  }

  #reportElement(anomaly: TransactionAnomaly, read: ListRead, element: Element, fault: string): void {
    this.#reportedElements.add(element);
    const writer = this.#list.writers.get(element);
    const by = writer === undefined ? [read.by] : [read.by, writer.by];
    this.#anomalies.push({ anomaly, reason: `${this.#describe(read)}: ${fault}`, by });
  }

  #hasFailed(by: number): boolean {
    return this.#facts.transactions[by]?.outcome === "fail";
  }

  #describe({ all, by }: ListRead): string {
    return `${this.#name(by)} read ${show(this.#list.key, all)}`;
  }

  #name(by: number): string {
    return nameOf(this.#facts.transactions, by);
  }
}

function show(key: string, elements: readonly Element[]): string {
  const tail = elements.slice(-12);
  return `${key} -> [${elements.length > tail.length ? "… " : ""}${tail.join(" ")}]`;
}

function nameOf(transactions: readonly Transaction[], by: number): string {
  return `T${transactions[by]?.call}`;
}
