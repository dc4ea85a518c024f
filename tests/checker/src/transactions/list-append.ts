import { inCallOrder } from "../history.js";
import type { Element, Transaction } from "../history.js";
import { validateHistory } from "../validate.js";
import { findCycles } from "./cycles.js";
import { DependencyGraph } from "./graph.js";
import type { DependencyKind } from "./graph.js";
import { beginsWith, collectLists, readsOf, widestReads } from "./lists.js";
import type { ListFacts, ListRead, SelfContradiction } from "./lists.js";
import { findReadAnomalies } from "./read-anomalies.js";
import type { TransactionAnomaly } from "./read-anomalies.js";

/** States that `from` must precede `to`. */
export interface Dependency {
  readonly from: Transaction;
  readonly to: Transaction;
  readonly kind: DependencyKind;
  /** The list that causes the dependency, or null for `realtime`. */
  readonly key: string | null;
}

export interface TransactionFinding {
  readonly anomaly: TransactionAnomaly;
  /** A description of the anomaly. For a cycle, it explains each dependency. */
  readonly reason: string;
  /** The transactions involved: in cycle order for a cycle, otherwise in call order. */
  readonly transactions: readonly Transaction[];
  /** The dependencies that form the cycle. Empty if the anomaly is not a cycle. */
  readonly cycle: readonly Dependency[];
}

export interface ListAppendResult {
  readonly ok: boolean;
  readonly findings: readonly TransactionFinding[];
  readonly transactions: number;
  /** The number of list reads with a response. A history without any is `ok`, but proves nothing. */
  readonly reads: number;
  /** The number of transactions with an unknown outcome that a read proved to have taken effect. */
  readonly recovered: number;
}

/**
 * Checks list-append transactions for strict serializability. Elements are unique within a list, so each read reveals
 * the order of all earlier appends (Kingsbury & Alvaro, "Elle: inferring isolation anomalies from experimental
 * observations", 2020). The check is exact and takes roughly linear time. A transaction with an unknown outcome counts
 * as committed only if one of its elements was read.
 * @throws {HistoryError} the history is malformed, has operations other than `txn`, or appends an element twice.
 */
export function checkListAppend(history: readonly Transaction[]): ListAppendResult {
  validateHistory(history, ["txn"]);
  const transactions = inCallOrder(history);
  // Throughout this file, `by` identifies transactions by their indexes in `transactions`.
  const reads: ListRead[][] = [];
  const contradictions: SelfContradiction[] = [];
  for (const [by, transaction] of transactions.entries()) {
    if (transaction.outcome !== "ok") continue;
    const analysis = readsOf(transaction, by);
    reads[by] = analysis.reads;
    contradictions.push(...analysis.contradictions);
  }
  const lists = collectLists(transactions, reads);
  const happened = whichHappened(transactions, lists);
  const readAnomalies = findReadAnomalies({ transactions, lists, contradictions, happened });
  const graph = buildGraph(transactions, lists, happened);
  const alreadyReported = new Set(readAnomalies.flatMap(({ by }) => by));
  const findings: TransactionFinding[] = readAnomalies.map(({ anomaly, reason, by }) => ({
    anomaly,
    reason,
    transactions: [...new Set(by)].sort((a, b) => a - b).map((index) => transactions[index] as Transaction),
    cycle: [],
  }));
  for (const { name, edges } of findCycles(graph, alreadyReported)) {
    const cycle = edges.map(({ from, to, kind, key }) => ({
      from: transactions[from] as Transaction,
      to: transactions[to] as Transaction,
      kind,
      key,
    }));
    const reason = cycle.map((dependency) => describeDependency(dependency)).join("; ");
    findings.push({ anomaly: name, reason, transactions: cycle.map(({ from }) => from), cycle });
  }
  return {
    ok: findings.length === 0,
    findings,
    transactions: transactions.length,
    reads: lists.reduce((sum, list) => sum + list.reads.length, 0),
    recovered: transactions.filter(({ outcome }, by) => outcome === "unknown" && happened[by] === true)
      .length,
  };
}

/** Marks the transactions that were acknowledged, or had an unknown outcome and were observed by a read. */
function whichHappened(transactions: readonly Transaction[], lists: readonly ListFacts[]): boolean[] {
  const happened = transactions.map(({ outcome }) => outcome === "ok");
  for (const list of lists) {
    for (const { all } of widestReads(list)) {
      for (const element of all) {
        const writer = list.writers.get(element);
        if (writer !== undefined && transactions[writer.by]?.outcome === "unknown")
          happened[writer.by] = true;
      }
    }
  }
  return happened;
}

function buildGraph(
  transactions: readonly Transaction[],
  lists: readonly ListFacts[],
  happened: readonly boolean[],
): DependencyGraph {
  const graph = new DependencyGraph(transactions.length);
  for (const list of lists) addList(graph, list, happened);
  addRealTime(graph, transactions);
  return graph;
}

/**
 * Adds the `ww`, `wr` and `rw` edges of one list, whose longest read gives the order of its elements. A read's `base`
 * is its result without the reader's own appends, and `strays` are the reads that contradict the longest.
 */
function addList(graph: DependencyGraph, list: ListFacts, happened: readonly boolean[]): void {
  const { appends, key, longest, reads, strays, writers } = list;
  const order: readonly Element[] = longest?.all ?? [];
  const link = (from: number | null, to: number | null, kind: DependencyKind): void => {
    if (from !== null && to !== null) graph.add(from, to, kind, key);
  };
  /** Returns null if `order` has no such position, or if its element has no committed writer. */
  const writerAt = (at: number): number | null => {
    const element = order[at];
    const by = element === undefined ? undefined : writers.get(element)?.by;
    return by !== undefined && happened[by] === true ? by : null;
  };
  for (let at = 1; at < order.length; at += 1) link(writerAt(at - 1), writerAt(at), "ww");

  const readersOfWholeList: number[] = [];
  for (const read of reads) {
    const { base, by } = read;
    if (strays.has(read) && !beginsWith(order, base)) continue;
    // The reader comes after the writer of the last element that it saw, and before the writer of the next.
    link(writerAt(base.length - 1), by, "wr");
    if (base.length === order.length) readersOfWholeList.push(by);
    else link(by, writerAt(base.length), "rw");
  }

  // Elements that no read returned must have been appended after all the elements that were read.
  const elementsRead = new Set(order);
  const writersOfUnread = [...appends.keys()].filter(
    (by) => happened[by] === true && appends.get(by)?.some((element) => !elementsRead.has(element)) === true,
  );
  graph.addAll([...new Set(readersOfWholeList)], writersOfUnread, "rw", key);
  const lastWriter = writerAt(order.length - 1);
  if (lastWriter !== null) graph.addAll([lastWriter], writersOfUnread, "ww", key);
}

/**
 * Adds the `realtime` edges. A direct edge for each pair of transactions would take quadratic space. Instead, each
 * return gets an auxiliary node, these nodes are chained in time order, and each call links to the latest one before
 * it.
 */
function addRealTime(graph: DependencyGraph, transactions: readonly Transaction[]): void {
  const byReturn = [...transactions.keys()].filter((by) => transactions[by]?.outcome === "ok");
  const end = (by: number): number => transactions[by]?.return ?? Number.POSITIVE_INFINITY;
  byReturn.sort((a, b) => end(a) - end(b));
  let returnedCount = 0;
  let lastReturnNode: number | null = null;
  for (const [by, { call, outcome }] of transactions.entries()) {
    while (returnedCount < byReturn.length) {
      const returned = byReturn[returnedCount] as number;
      if (end(returned) >= call) break;
      returnedCount += 1;
      const node = graph.addNode();
      graph.add(returned, node, "realtime", null);
      if (lastReturnNode !== null) graph.add(lastReturnNode, node, "realtime", null);
      lastReturnNode = node;
    }
    if (lastReturnNode !== null && outcome !== "fail") graph.add(lastReturnNode, by, "realtime", null);
  }
}

function describeDependency({ from, to, kind, key }: Dependency): string {
  const a = nameOf(from);
  const b = nameOf(to);
  switch (kind) {
    case "ww":
      return `${a} appended to ${key} before ${b} (ww)`;
    case "wr":
      return `${b} read what ${a} had appended to ${key} (wr)`;
    case "rw":
      return `${a} read ${key} without what ${b} appended (rw)`;
    case "realtime":
      return `${a} had returned before ${b} was called (realtime)`;
  }
}

function nameOf(transaction: Transaction): string {
  return `T${transaction.call}`;
}
