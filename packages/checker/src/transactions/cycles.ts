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
const EDGE_VISITS_MAX = 5_000_000;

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
  const budget = { left: EDGE_VISITS_MAX };
  let best: Edge[] | null = null;
  // A G-single cycle is searched from its only `rw` edge, so the later edges must be of the other kinds.
  const laterKinds = isSingle ? new Set([...kinds].filter((kind) => kind !== "rw")) : kinds;
  const starts = [...component].filter((node) => node < graph.transactions).sort((a, b) => a - b);
  for (const start of starts) {
    // No cycle has fewer than two edges, so a cycle of two ends the search. The search also ends when the budget runs
    // out, provided that it has found a cycle. A search for G-single (`isSingle`) gives up even without a cycle,
    // because the next class, G2-item, allows any number of `rw` edges and will report the component.
    if (best !== null && best.length <= 2) break;
    if (budget.left <= 0 && (best !== null || isSingle)) break;
    const firstEdges = graph
      .from(start)
      .filter(({ kind, to }) => component.has(to) && (isSingle ? kind === "rw" : kinds.has(kind)));
    const cycle = shortestFrom(graph, firstEdges, { component, kinds: laterKinds, start, budget });
    if (cycle !== null && (best === null || cycle.length < best.length)) best = cycle;
  }
  return best;
}

interface Walk {
  readonly component: ReadonlySet<number>;
  readonly kinds: ReadonlySet<DependencyKind>;
  readonly start: number;
  readonly budget: { left: number };
}

/** Finds the path with the fewest transactions that starts with one of `firstEdges` and ends at `walk.start`. */
function shortestFrom(graph: DependencyGraph, firstEdges: readonly Edge[], walk: Walk): Edge[] | null {
  const incomingEdges = new Map<number, Edge>();
  let level: number[] = [];
  for (const edge of firstEdges) {
    if (incomingEdges.has(edge.to)) continue;
    incomingEdges.set(edge.to, edge);
    level.push(edge.to);
  }
  for (let nextLevel: number[] = []; level.length > 0; level = nextLevel, nextLevel = []) {
    // Nodes numbered from `graph.transactions` up are auxiliary: they only link transactions and add no length to a
    // path. They are therefore visited within the current level of the breadth-first search.
    for (let node = level.pop(); node !== undefined; node = level.pop()) {
      if (node === walk.start) return traceCycle(graph, incomingEdges, walk.start);
      for (const edge of graph.from(node)) {
        walk.budget.left -= 1;
        const canFollow = node >= graph.transactions || walk.kinds.has(edge.kind);
        if (!canFollow || !walk.component.has(edge.to) || incomingEdges.has(edge.to)) continue;
        incomingEdges.set(edge.to, edge);
        (edge.to >= graph.transactions ? level : nextLevel).push(edge.to);
      }
    }
  }
  return null;
}

/** Reconstructs the cycle through `start`, keeping only the nodes that are transactions. */
function traceCycle(graph: DependencyGraph, incomingEdges: ReadonlyMap<number, Edge>, start: number): Edge[] {
  const edges: Edge[] = [];
  let to = start;
  let node = start;
  do {
    const { from, kind, key } = incomingEdges.get(node) as Edge;
    if (from < graph.transactions) {
      edges.unshift({ from, to, kind, key });
      to = from;
    }
    node = from;
  } while (node !== start);
  return edges;
}
