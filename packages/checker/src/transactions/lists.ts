import { HistoryError } from "../errors.js";
import type { Element, Transaction } from "../history.js";

/** The transaction that appended an element. */
export interface Writer {
  /** The index of the transaction. */
  readonly by: number;
  /** The index of this append among the transaction's appends to the same list. */
  readonly nth: number;
}

/** One read of a list, by the transaction with index `by`. */
export interface ListRead {
  readonly by: number;
  readonly key: string;
  /** The elements read, without the reader's own earlier appends. */
  readonly base: readonly Element[];
  readonly all: readonly Element[];
}

export interface ListFacts {
  readonly key: string;
  /** The writer of each element. If a failed append was retried by another transaction, the retry is the writer. */
  readonly writers: ReadonlyMap<Element, Writer>;
  /** The elements that each transaction appended. */
  readonly appends: ReadonlyMap<number, readonly Element[]>;
  readonly reads: readonly ListRead[];
  /** The longest read, which determines the order of the elements. Null if no read returned an element. */
  readonly longest: ListRead | null;
  /** The reads that are not a prefix of `longest`, and therefore contradict it. */
  readonly strays: ReadonlySet<ListRead>;
}

/**
 * Groups the appends and the reads by list. `reads[i]` holds the reads of transaction `i`.
 * @throws {HistoryError} an element was appended twice.
 */
export function collectLists(
  transactions: readonly Transaction[],
  reads: readonly (readonly ListRead[])[],
): ListFacts[] {
  const lists = new Map<
    string,
    { writers: Map<Element, Writer>; appends: Map<number, Element[]>; reads: ListRead[] }
  >();
  const listOf = (key: string) => {
    let list = lists.get(key);
    if (list === undefined) lists.set(key, (list = { writers: new Map(), appends: new Map(), reads: [] }));
    return list;
  };
  for (const [by, transaction] of transactions.entries()) {
    for (const step of transaction.steps) {
      const list = listOf(step[1]);
      if (step[0] !== "append") continue;
      const [, key, element] = step;
      const appendsSoFar = list.appends.get(by) ?? [];
      list.appends.set(by, appendsSoFar);
      const earlierWriter = list.writers.get(element);
      const hasEarlierFailed =
        earlierWriter === undefined ? false : transactions[earlierWriter.by]?.outcome === "fail";
      if (earlierWriter !== undefined && !hasEarlierFailed && transaction.outcome !== "fail")
        throw new HistoryError(
          `${JSON.stringify(element)} is appended twice to ${JSON.stringify(key)}, by process ${transactions[earlierWriter.by]?.process} ` +
            `and by process ${transaction.process} (call ${transaction.call}): elements of a list must differ`,
          null,
        );
      if (earlierWriter === undefined || hasEarlierFailed)
        list.writers.set(element, { by, nth: appendsSoFar.length });
      appendsSoFar.push(element);
    }
    for (const read of reads[by] ?? []) listOf(read.key).reads.push(read);
  }
  return [...lists].map(([key, list]) => {
    const longest = longestOf(list.reads);
    const strays = list.reads.filter(({ all }) => longest !== null && !beginsWith(longest.all, all));
    return { key, ...list, longest, strays: new Set(strays) };
  });
}

/** Returns the longest read and the reads that contradict it. Together they contain every element that was read. */
export function widestReads({ longest, strays }: ListFacts): ListRead[] {
  return longest === null ? [] : [longest, ...strays];
}

function longestOf(reads: readonly ListRead[]): ListRead | null {
  let longest: ListRead | null = null;
  for (const read of reads) if (read.all.length > (longest?.all.length ?? 0)) longest = read;
  return longest;
}

export function beginsWith(list: readonly Element[], beginning: readonly Element[]): boolean {
  return beginning.length <= list.length && beginning.every((element, at) => list[at] === element);
}

/** A read that contradicts the other steps of its own transaction. */
export interface SelfContradiction {
  readonly by: number;
  readonly key: string;
  readonly reason: string;
}

/** Returns a transaction's reads and internal contradictions. The transaction's outcome must be `ok`. */
export function readsOf(
  transaction: Transaction,
  by: number,
): { reads: ListRead[]; contradictions: SelfContradiction[] } {
  const allAppendsByKey = new Map<string, Set<Element>>();
  for (const [kind, key, element] of transaction.steps)
    if (kind === "append") allAppendsByKey.set(key, (allAppendsByKey.get(key) ?? new Set()).add(element));
  const earlierAppendsByKey = new Map<string, Element[]>();
  const bases = new Map<string, readonly Element[]>();
  const reads: ListRead[] = [];
  const contradictions: SelfContradiction[] = [];
  for (const step of transaction.steps) {
    const [kind, key] = step;
    const earlierAppends = earlierAppendsByKey.get(key) ?? [];
    if (kind === "append") {
      earlierAppendsByKey.set(key, [...earlierAppends, step[2]]);
      continue;
    }
    const all = step[2] ?? [];
    const readText = `it read ${key} -> [${all.join(" ")}]`;
    // A read must end with the transaction's earlier appends. The rest, its base, must contain none of the
    // transaction's appends, and must be the same in all its reads of the list.
    const base =
      earlierAppends.length === 0 ? all : all.slice(0, Math.max(all.length - earlierAppends.length, 0));
    if (!earlierAppends.every((element, at) => all[base.length + at] === element)) {
      const reason = `${readText} after it had appended ${earlierAppends.join(", then ")} itself`;
      contradictions.push({ by, key, reason });
      continue;
    }
    const allAppends = allAppendsByKey.get(key);
    const futureElement =
      allAppends === undefined ? undefined : base.find((element) => allAppends.has(element));
    if (futureElement !== undefined) {
      contradictions.push({ by, key, reason: `${readText} before it appended ${futureElement} itself` });
      continue;
    }
    const previousBase = bases.get(key);
    if (
      previousBase !== undefined &&
      !(previousBase.length === base.length && beginsWith(base, previousBase))
    ) {
      const reason = `${readText}, but [${previousBase.join(" ")}] of others before, in the same transaction`;
      contradictions.push({ by, key, reason });
      continue;
    }
    bases.set(key, base);
    // A repeated read is left out unless it also shows appends of this transaction.
    if (previousBase === undefined || earlierAppends.length > 0) reads.push({ by, key, base, all });
  }
  return { reads, contradictions };
}
