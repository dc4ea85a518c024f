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
  readonly #out: Edge[][] = [];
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
    const edges = this.#out[from];
    if (edges === undefined) this.#out[from] = [edge];
    else edges.push(edge);
  }

  /** Connects every source to every target other than itself. */
  addAll(sources: readonly number[], targets: readonly number[], kind: DependencyKind, key: string): void {
    if (sources.length * targets.length <= 4 * (sources.length + targets.length)) {
      for (const from of sources) for (const to of targets) this.add(from, to, kind, key);
      return;
    }
    // Large sets are linked through two chains of auxiliary nodes. `heads[i]` reaches the targets up to i, and
    // `tails[i]` reaches the targets from i on. Most sources link to `tails[0]`. A source that is also target i links
    // to `heads[i - 1]` and `tails[i + 1]`, and thus to every target but itself.
    const heads = targets.map(() => this.addNode());
    const tails = targets.map(() => this.addNode());
    const places = new Map<number, number>();
    for (const [at, target] of targets.entries()) {
      places.set(target, at);
      for (const row of [heads, tails]) this.add(row[at] as number, target, kind, key);
      if (at === 0) continue;
      this.add(heads[at] as number, heads[at - 1] as number, kind, key);
      this.add(tails[at - 1] as number, tails[at] as number, kind, key);
    }
    for (const from of sources) {
      const own = places.get(from);
      const ways = own === undefined ? [tails[0]] : [heads[own - 1], tails[own + 1]];
      for (const way of ways) if (way !== undefined) this.add(from, way, kind, key);
    }
  }

  from(node: number): readonly Edge[] {
    return this.#out[node] ?? [];
  }

  /** Returns the strongly connected components of two or more nodes over these edge kinds (iterative Tarjan). */
  components(kinds: ReadonlySet<DependencyKind>): number[][] {
    const order = new Int32Array(this.#size).fill(-1);
    const low = new Int32Array(this.#size);
    const onStack = new Uint8Array(this.#size);
    const stack: number[] = [];
    const found: number[][] = [];
    let count = 0;
    const path: { node: number; next: number }[] = [];
    const enter = (node: number): void => {
      order[node] = count;
      low[node] = count;
      count += 1;
      onStack[node] = 1;
      stack.push(node);
      path.push({ node, next: 0 });
    };
    const leave = (node: number): void => {
      path.pop();
      const above = path.at(-1)?.node;
      if (above !== undefined) low[above] = Math.min(low[above] as number, low[node] as number);
      if (low[node] !== order[node]) return;
      const component = stack.splice(stack.lastIndexOf(node));
      for (const member of component) onStack[member] = 0;
      if (component.length > 1) found.push(component);
    };
    for (let root = 0; root < this.#size; root += 1) {
      if (order[root] !== -1) continue;
      enter(root);
      for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
        const edge = this.from(top.node)[top.next];
        top.next += 1;
        if (edge === undefined) leave(top.node);
        else if (!kinds.has(edge.kind)) continue;
        else if (order[edge.to] === -1) enter(edge.to);
        else if (onStack[edge.to] === 1)
          low[top.node] = Math.min(low[top.node] as number, order[edge.to] as number);
      }
    }
    return found;
  }
}
