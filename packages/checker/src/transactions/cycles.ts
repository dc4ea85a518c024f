import type { DependencyGraph, DependencyKind, Edge } from "./graph.js";

export type CycleName =
  | "G0"
  | "G1c"
  | "G-single"
  | "G2-item"
  | "G0-realtime"
  | "G1c-realtime"
  | "G-single-realtime"
  | "G2-item-realtime";

interface CycleClass {
  readonly name: CycleName;
  readonly kinds: ReadonlySet<DependencyKind>;
  /** True if the cycle must have exactly one `rw` edge. */
  readonly isSingle: boolean;
}

const WRITES: readonly DependencyKind[] = ["ww"];
const READS: readonly DependencyKind[] = ["ww", "wr"];
const ALL: readonly DependencyKind[] = ["ww", "wr", "rw"];

/** A cycle is named after the first, most severe class that it fits (Adya; Kingsbury & Alvaro, "Elle", 2020). */
const CLASSES: readonly CycleClass[] = [
  { name: "G0", kinds: new Set(WRITES), isSingle: false },
  { name: "G1c", kinds: new Set(READS), isSingle: false },
  { name: "G-single", kinds: new Set(ALL), isSingle: true },
  { name: "G2-item", kinds: new Set(ALL), isSingle: false },
  { name: "G0-realtime", kinds: new Set([...WRITES, "realtime"]), isSingle: false },
  { name: "G1c-realtime", kinds: new Set([...READS, "realtime"]), isSingle: false },
  { name: "G-single-realtime", kinds: new Set([...ALL, "realtime"]), isSingle: true },
  { name: "G2-item-realtime", kinds: new Set([...ALL, "realtime"]), isSingle: false },
];

export interface Cycle {
  readonly name: CycleName;
  readonly edges: readonly Edge[];
}

/** The limit on edges visited per component in the search for a short cycle. It affects the report, not the verdict. */
const WALKED_MAX = 5_000_000;

/** Returns a short cycle for each strongly connected component in which no transaction has been reported yet. */
export function findCycles(graph: DependencyGraph, explained: ReadonlySet<number>): Cycle[] {
  const cycles: Cycle[] = [];
  const reported = new Set(explained);
  for (const { name, kinds, isSingle } of CLASSES) {
    for (const component of graph.components(kinds)) {
      if (component.some((node) => reported.has(node))) continue;
      const edges = shortestCycle(graph, new Set(component), kinds, isSingle);
      if (edges === null) continue;
      cycles.push({ name, edges });
      for (const { from } of edges) reported.add(from);
    }
  }
  return cycles;
}

function shortestCycle(
  graph: DependencyGraph,
  component: ReadonlySet<number>,
  kinds: ReadonlySet<DependencyKind>,
  isSingle: boolean,
): Edge[] | null {
  const budget = { left: WALKED_MAX };
  let best: Edge[] | null = null;
  const rest = isSingle ? new Set([...kinds].filter((kind) => kind !== "rw")) : kinds;
  const starts = [...component].filter((node) => node < graph.transactions).sort((a, b) => a - b);
  for (const start of starts) {
    // No cycle has fewer than two edges, so a cycle of two ends the search. The search also ends when the budget runs
    // out, provided that it has found a cycle. A search for G-single (`isSingle`) gives up even without a cycle,
    // because the next class, G2-item, allows any number of `rw` edges and will report the component.
    if (best !== null && best.length <= 2) break;
    if (budget.left <= 0 && (best !== null || isSingle)) break;
    const firsts = graph
      .from(start)
      .filter(({ kind, to }) => component.has(to) && (isSingle ? kind === "rw" : kinds.has(kind)));
    const found = shortestFrom(graph, firsts, { component, kinds: rest, start, budget });
    if (found !== null && (best === null || found.length < best.length)) best = found;
  }
  return best;
}

interface Walk {
  readonly component: ReadonlySet<number>;
  readonly kinds: ReadonlySet<DependencyKind>;
  readonly start: number;
  readonly budget: { left: number };
}

/** Finds the path with the fewest transactions that starts with one of `firsts` and ends at `walk.start`. */
function shortestFrom(graph: DependencyGraph, firsts: readonly Edge[], walk: Walk): Edge[] | null {
  const cameBy = new Map<number, Edge>();
  let now: number[] = [];
  for (const edge of firsts) {
    if (cameBy.has(edge.to)) continue;
    cameBy.set(edge.to, edge);
    now.push(edge.to);
  }
  for (let next: number[] = []; now.length > 0; now = next, next = []) {
    // Nodes numbered from `graph.transactions` up are auxiliary: they only link transactions and add no length to a
    // path. They are therefore visited within the current level of the breadth-first search.
    for (let node = now.pop(); node !== undefined; node = now.pop()) {
      if (node === walk.start) return between(graph, cameBy, walk.start);
      for (const edge of graph.from(node)) {
        walk.budget.left -= 1;
        const isWay = node >= graph.transactions || walk.kinds.has(edge.kind);
        if (!isWay || !walk.component.has(edge.to) || cameBy.has(edge.to)) continue;
        cameBy.set(edge.to, edge);
        (edge.to >= graph.transactions ? now : next).push(edge.to);
      }
    }
  }
  return null;
}

/** Reconstructs the cycle through `start`, keeping only the nodes that are transactions. */
function between(graph: DependencyGraph, cameBy: ReadonlyMap<number, Edge>, start: number): Edge[] {
  const edges: Edge[] = [];
  let to = start;
  let node = start;
  do {
    const { from, kind, key } = cameBy.get(node) as Edge;
    if (from < graph.transactions) {
      edges.unshift({ from, to, kind, key });
      to = from;
    }
    node = from;
  } while (node !== start);
  return edges;
}
