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
    // The chains below cost about four edges for each target, so small sets are cheaper to link directly.
    if (sources.length * targets.length <= 4 * (sources.length + targets.length)) {
      for (const from of sources) for (const to of targets) this.add(from, to, kind, key);
      return;
    }
    // Large sets are linked through two chains of auxiliary nodes. `heads[i]` reaches the targets up to i, and
    // `tails[i]` reaches the targets from i on. Most sources link to `tails[0]`. A source that is also target i links
    // to `heads[i - 1]` and `tails[i + 1]`, and thus to every target but itself.
    const heads = targets.map(() => this.addNode());
    const tails = targets.map(() => this.addNode());
    const targetIndexes = new Map<number, number>();
    for (const [at, target] of targets.entries()) {
      targetIndexes.set(target, at);
      for (const chain of [heads, tails]) this.add(chain[at] as number, target, kind, key);
      if (at === 0) continue;
      this.add(heads[at] as number, heads[at - 1] as number, kind, key);
      this.add(tails[at - 1] as number, tails[at] as number, kind, key);
    }
    for (const from of sources) {
      const indexAsTarget = targetIndexes.get(from);
      const chainEntries =
        indexAsTarget === undefined ? [tails[0]] : [heads[indexAsTarget - 1], tails[indexAsTarget + 1]];
      for (const entry of chainEntries) if (entry !== undefined) this.add(from, entry, kind, key);
    }
  }

  from(node: number): readonly Edge[] {
    return this.#outgoing[node] ?? [];
  }

  /** Returns the strongly connected components of two or more nodes over these edge kinds (iterative Tarjan). */
  components(kinds: ReadonlySet<DependencyKind>): number[][] {
    const visitIndex = new Int32Array(this.#size).fill(-1);
    const lowLink = new Int32Array(this.#size);
    const onStack = new Uint8Array(this.#size);
    const stack: number[] = [];
    const components: number[][] = [];
    let visitCount = 0;
    // `path` replaces the call stack of the recursive algorithm. `next` is the index of the node's next edge.
    const path: { node: number; next: number }[] = [];
    const enter = (node: number): void => {
      visitIndex[node] = visitCount;
      lowLink[node] = visitCount;
      visitCount += 1;
      onStack[node] = 1;
      stack.push(node);
      path.push({ node, next: 0 });
    };
    const leave = (node: number): void => {
      path.pop();
      const parent = path.at(-1)?.node;
      if (parent !== undefined)
        lowLink[parent] = Math.min(lowLink[parent] as number, lowLink[node] as number);
      if (lowLink[node] !== visitIndex[node]) return;
      const component = stack.splice(stack.lastIndexOf(node));
      for (const member of component) onStack[member] = 0;
      if (component.length > 1) components.push(component);
    };
    for (let root = 0; root < this.#size; root += 1) {
      if (visitIndex[root] !== -1) continue;
      enter(root);
      for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
        const edge = this.from(top.node)[top.next];
        top.next += 1;
        if (edge === undefined) leave(top.node);
        else if (!kinds.has(edge.kind)) continue;
        else if (visitIndex[edge.to] === -1) enter(edge.to);
        else if (onStack[edge.to] === 1)
          lowLink[top.node] = Math.min(lowLink[top.node] as number, visitIndex[edge.to] as number);
      }
    }
    return components;
  }
}
