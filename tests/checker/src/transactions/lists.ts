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

interface GrowingList {
  readonly writers: Map<Element, Writer>;
  readonly appends: Map<number, Element[]>;
  readonly reads: ListRead[];
}

/**
 * Groups the appends and the reads by list. `reads[i]` holds the reads of transaction `i`.
 * @throws {HistoryError} an element was appended twice.
 */
export function collectLists(
  transactions: readonly Transaction[],
  reads: readonly (readonly ListRead[])[],
): ListFacts[] {
  const lists = new Map<string, GrowingList>();
  const listOf = (key: string): GrowingList => {
    const list: GrowingList = lists.get(key) ?? { writers: new Map(), appends: new Map(), reads: [] };
    lists.set(key, list);
    return list;
  };
  for (const [by, transaction] of transactions.entries()) {
    for (const [kind, key, element] of transaction.steps) {
      const { appends, writers } = listOf(key);
      if (kind !== "append") continue;
      const ownAppends = appends.get(by) ?? [];
      appends.set(by, ownAppends);
      const earlierWriter = writers.get(element);
      const earlier = earlierWriter === undefined ? undefined : transactions[earlierWriter.by];
      if (earlier === undefined || earlier.outcome === "fail")
        writers.set(element, { by, nth: ownAppends.length });
      else if (transaction.outcome !== "fail")
        throw new HistoryError(
          `${JSON.stringify(element)} is appended twice to ${JSON.stringify(key)}, by process ${earlier.process} ` +
            `and by process ${transaction.process} (call ${transaction.call}): elements of a list must differ`,
          null,
        );
      ownAppends.push(element);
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
  const views = new Map<string, OwnView>();
  const viewOf = (key: string): OwnView => {
    const view: OwnView = views.get(key) ?? { allAppends: new Set(), appendsSoFar: [], base: null };
    views.set(key, view);
    return view;
  };
  for (const [kind, key, element] of transaction.steps)
    if (kind === "append") viewOf(key).allAppends.add(element);

  const reads: ListRead[] = [];
  const contradictions: SelfContradiction[] = [];
  for (const step of transaction.steps) {
    const key = step[1];
    const view = viewOf(key);
    if (step[0] === "append") {
      view.appendsSoFar.push(step[2]);
      continue;
    }
    const all = step[2] ?? [];
    const ownCount = view.appendsSoFar.length;
    const base = ownCount === 0 ? all : all.slice(0, Math.max(all.length - ownCount, 0));
    const read = { by, key, base, all };
    const reason = contradictionOf(read, view);
    if (reason !== null) {
      contradictions.push({ by, key, reason });
      continue;
    }
    // A repeated read is left out unless it also shows appends of this transaction.
    if (view.base === null || ownCount > 0) reads.push(read);
    view.base = base;
  }
  return { reads, contradictions };
}

/** What one transaction does with one list, up to the step that is being checked. */
interface OwnView {
  /** It includes the appends of later steps. */
  readonly allAppends: Set<Element>;
  readonly appendsSoFar: Element[];
  /** The base of the earlier reads, or null before the first. */
  base: readonly Element[] | null;
}

/**
 * A read must end with its transaction's earlier appends. The rest, its base, must contain none of the transaction's
 * appends, and must be the same in all its reads of the list. Returns how the read breaks this rule, or null.
 */
function contradictionOf({ all, base, key }: ListRead, view: OwnView): string | null {
  const readText = `it read ${key} -> [${all.join(" ")}]`;
  if (!view.appendsSoFar.every((element, at) => all[base.length + at] === element))
    return `${readText} after it had appended ${view.appendsSoFar.join(", then ")} itself`;
  const futureElement = base.find((element) => view.allAppends.has(element));
  if (futureElement !== undefined) return `${readText} before it appended ${futureElement} itself`;
  if (view.base === null || (view.base.length === base.length && beginsWith(base, view.base))) return null;
  return `${readText}, but [${view.base.join(" ")}] of others before, in the same transaction`;
}
