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
  readonly hasOneRw: boolean;
}

const WRITES: readonly DependencyKind[] = ["ww"];
const READS: readonly DependencyKind[] = ["ww", "wr"];
const ALL: readonly DependencyKind[] = ["ww", "wr", "rw"];

/** A cycle is named after the first, most severe class that it fits (Adya; Kingsbury & Alvaro, "Elle", 2020). */
const CLASSES: readonly CycleClass[] = [
  { name: "G0", kinds: new Set(WRITES), hasOneRw: false },
  { name: "G1c", kinds: new Set(READS), hasOneRw: false },
  { name: "G-single", kinds: new Set(ALL), hasOneRw: true },
  { name: "G2-item", kinds: new Set(ALL), hasOneRw: false },
  { name: "G0-realtime", kinds: new Set([...WRITES, "realtime"]), hasOneRw: false },
  { name: "G1c-realtime", kinds: new Set([...READS, "realtime"]), hasOneRw: false },
  { name: "G-single-realtime", kinds: new Set([...ALL, "realtime"]), hasOneRw: true },
  { name: "G2-item-realtime", kinds: new Set([...ALL, "realtime"]), hasOneRw: false },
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
  for (const cycleClass of CLASSES) {
    for (const component of graph.components(cycleClass.kinds)) {
      if (component.some((node) => reported.has(node))) continue;
      const edges = shortestCycle(graph, new Set(component), cycleClass);
      if (edges === null) continue;
      cycles.push({ name: cycleClass.name, edges });
      for (const { from } of edges) reported.add(from);
    }
  }
  return cycles;
}

function shortestCycle(
  graph: DependencyGraph,
  component: ReadonlySet<number>,
  { kinds, hasOneRw }: CycleClass,
): Edge[] | null {
  const budget = { left: EDGE_VISITS_MAX };
  let best: Edge[] | null = null;
  // A G-single cycle is searched from its only `rw` edge, so the later edges must be of the other kinds.
  const laterKinds = hasOneRw ? new Set([...kinds].filter((kind) => kind !== "rw")) : kinds;
  const starts = [...component].filter((node) => !isAuxiliary(graph, node)).sort((a, b) => a - b);
  for (const start of starts) {
    // No cycle has fewer than two edges.
    if (best !== null && best.length <= 2) break;
    // G-single can give up without a cycle, because the next class, G2-item, will then report the component.
    const mayGiveUp = best !== null || hasOneRw;
    if (budget.left <= 0 && mayGiveUp) break;
    const firstEdges = graph
      .from(start)
      .filter(({ kind, to }) => component.has(to) && (hasOneRw ? kind === "rw" : kinds.has(kind)));
    const cycle = shortestFrom(graph, firstEdges, { component, kinds: laterKinds, start, budget });
    if (cycle !== null && (best === null || cycle.length < best.length)) best = cycle;
  }
  return best;
}

/** An auxiliary node is no transaction, and only links others. */
function isAuxiliary(graph: DependencyGraph, node: number): boolean {
  return node >= graph.transactions;
}

interface Walk {
  readonly component: ReadonlySet<number>;
  readonly kinds: ReadonlySet<DependencyKind>;
  readonly start: number;
  readonly budget: { left: number };
}

/** Searches breadth-first for the path with the fewest transactions from one of `firstEdges` back to `walk.start`. */
function shortestFrom(graph: DependencyGraph, firstEdges: readonly Edge[], walk: Walk): Edge[] | null {
  const incomingEdges = new Map<number, Edge>();
  let level: number[] = [];
  for (const edge of firstEdges) {
    if (incomingEdges.has(edge.to)) continue;
    incomingEdges.set(edge.to, edge);
    level.push(edge.to);
  }
  while (level.length > 0) {
    const nextLevel: number[] = [];
    for (let node = level.pop(); node !== undefined; node = level.pop()) {
      if (node === walk.start) return traceCycle(graph, incomingEdges, walk.start);
      for (const edge of graph.from(node)) {
        walk.budget.left -= 1;
        const canFollow = isAuxiliary(graph, node) || walk.kinds.has(edge.kind);
        if (!canFollow || !walk.component.has(edge.to) || incomingEdges.has(edge.to)) continue;
        incomingEdges.set(edge.to, edge);
        // An auxiliary node adds no length to a path, so it is visited within the current level.
        if (isAuxiliary(graph, edge.to)) level.push(edge.to);
        else nextLevel.push(edge.to);
      }
    }
    level = nextLevel;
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
    if (!isAuxiliary(graph, from)) {
      edges.unshift({ from, to, kind, key });
      to = from;
    }
    node = from;
  } while (node !== start);
  return edges;
}
