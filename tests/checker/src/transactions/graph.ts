/**
 * How an edge's target transaction depends on its source:
 * - `ww`: the target overwrites a value that the source wrote.
 * - `wr`: the target reads a value that the source wrote.
 * - `rw`: the target overwrites a value that the source read.
 * - `realtime`: the target was called after the source returned.
 */
export type DependencyKind = "ww" | "wr" | "rw" | "realtime";

export interface Edge {
  readonly from: number;
  readonly to: number;
  readonly kind: DependencyKind;
  /** The list that causes the dependency, or null for a `realtime` edge. */
  readonly key: string | null;
}

/**
 * An edge means that one transaction must precede another. The first `transactions` nodes are the transactions. The
 * rest are auxiliary nodes, which let n transactions precede m others with n + m edges instead of n × m. Auxiliary
 * nodes do not count toward the length of a path.
 */
export class DependencyGraph {
  readonly transactions: number;
  readonly #outgoing: Edge[][] = [];
  #size: number;

  constructor(transactions: number) {
    this.transactions = transactions;
    this.#size = transactions;
  }

  get size(): number {
    return this.#size;
  }

  addNode(): number {
    this.#size += 1;
    return this.#size - 1;
  }

  add(from: number, to: number, kind: DependencyKind, key: string | null): void {
    if (from === to) return;
    const edge = { from, to, kind, key };
    const edges = this.#outgoing[from];
    if (edges === undefined) this.#outgoing[from] = [edge];
    else edges.push(edge);
  }

  /** Connects every source to every target other than itself. */
  addAll(sources: readonly number[], targets: readonly number[], kind: DependencyKind, key: string): void {
    // The chains cost about four edges for each target, so small sets are cheaper to link directly.
    if (sources.length * targets.length <= 4 * (sources.length + targets.length)) {
      for (const from of sources) for (const to of targets) this.add(from, to, kind, key);
      return;
    }
    const link = (from: number | undefined, to: number | undefined): void => {
      if (from !== undefined && to !== undefined) this.add(from, to, kind, key);
    };
    // Two chains of auxiliary nodes: `upTo[i]` reaches the targets 0 to i, and `onFrom[i]` those from i to the last.
    const upTo = targets.map(() => this.addNode());
    const onFrom = targets.map(() => this.addNode());
    for (const [at, target] of targets.entries()) {
      link(upTo[at], target);
      link(onFrom[at], target);
      link(upTo[at], upTo[at - 1]);
      link(onFrom[at - 1], onFrom[at]);
    }
    const targetIndexes = new Map(targets.map((target, at) => [target, at]));
    for (const source of sources) {
      const at = targetIndexes.get(source);
      if (at === undefined) link(source, onFrom[0]);
      else {
        // This source is a target too, so it reaches only the targets before and after itself.
        link(source, upTo[at - 1]);
        link(source, onFrom[at + 1]);
      }
    }
  }

  from(node: number): readonly Edge[] {
    return this.#outgoing[node] ?? [];
  }

  /** Returns the strongly connected components of two or more nodes over these edge kinds. */
  components(kinds: ReadonlySet<DependencyKind>): number[][] {
    return new Tarjan(this, kinds).run();
  }
}

const UNVISITED = -1;

/** Tarjan's algorithm for strongly connected components. It does not recurse, because a path may be very long. */
class Tarjan {
  readonly #graph: DependencyGraph;
  readonly #kinds: ReadonlySet<DependencyKind>;
  readonly #visitIndex: Int32Array;
  readonly #lowLink: Int32Array;
  readonly #onStack: Uint8Array;
  /** The visited nodes that belong to no component yet. */
  readonly #stack: number[] = [];
  /** The path of the depth-first search, in place of a call stack. */
  readonly #path: { node: number; nextEdge: number }[] = [];
  readonly #components: number[][] = [];
  #visitCount = 0;

  constructor(graph: DependencyGraph, kinds: ReadonlySet<DependencyKind>) {
    this.#graph = graph;
    this.#kinds = kinds;
    this.#visitIndex = new Int32Array(graph.size).fill(UNVISITED);
    this.#lowLink = new Int32Array(graph.size);
    this.#onStack = new Uint8Array(graph.size);
  }

  run(): number[][] {
    for (let root = 0; root < this.#graph.size; root += 1) {
      if (this.#visitIndex[root] === UNVISITED) this.#enter(root);
      for (let top = this.#path.at(-1); top !== undefined; top = this.#path.at(-1)) {
        const edge = this.#graph.from(top.node)[top.nextEdge];
        top.nextEdge += 1;
        if (edge === undefined) this.#leave(top.node);
        else if (this.#kinds.has(edge.kind)) this.#follow(edge);
      }
    }
    return this.#components;
  }

  #enter(node: number): void {
    this.#visitIndex[node] = this.#visitCount;
    this.#lowLink[node] = this.#visitCount;
    this.#visitCount += 1;
    this.#onStack[node] = 1;
    this.#stack.push(node);
    this.#path.push({ node, nextEdge: 0 });
  }

  #follow({ from, to }: Edge): void {
    if (this.#visitIndex[to] === UNVISITED) this.#enter(to);
    else if (this.#onStack[to] === 1) this.#lowerLink(from, this.#visitIndex[to] as number);
  }

  #leave(node: number): void {
    this.#path.pop();
    const parent = this.#path.at(-1)?.node;
    if (parent !== undefined) this.#lowerLink(parent, this.#lowLink[node] as number);
    const isRootOfComponent = this.#lowLink[node] === this.#visitIndex[node];
    if (!isRootOfComponent) return;
    const component = this.#stack.splice(this.#stack.lastIndexOf(node));
    for (const member of component) this.#onStack[member] = 0;
    if (component.length > 1) this.#components.push(component);
  }

  #lowerLink(node: number, index: number): void {
    this.#lowLink[node] = Math.min(this.#lowLink[node] as number, index);
  }
}
