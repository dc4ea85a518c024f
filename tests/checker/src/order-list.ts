import { endOf } from "./history.js";
import type { Operation } from "./history.js";

/**
 * A doubly linked list of calls and returns in history order. Node `i` is the call of operation `i`, and node `n + i`
 * is its return. The search removes each operation that it places, and restores it when backtracking. Both take
 * constant time (Wing & Gong; Lowe, 2017).
 */
export class OrderList {
  readonly #count: number;
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  /** A sentinel node that precedes the first node. */
  readonly #head: number;

  /** All operations must have returned. A call sorts before a return at the same position, so the two overlap. */
  constructor(operations: readonly Operation[]) {
    const count = operations.length;
    this.#count = count;
    this.#head = 2 * count;
    this.#next = new Int32Array(2 * count + 1).fill(-1);
    this.#previous = new Int32Array(2 * count + 1).fill(-1);
    const nodes = Array.from({ length: 2 * count }, (_, node) => node);
    const positions = operations.map((operation) => operation.call).concat(operations.map(endOf));
    nodes.sort(
      (a, b) => (positions[a] ?? 0) - (positions[b] ?? 0) || Number(a >= count) - Number(b >= count),
    );
    let last = this.#head;
    for (const node of nodes) {
      this.#next[last] = node;
      this.#previous[node] = last;
      last = node;
    }
  }

  /** Returns the first node, which is always a call, or -1 if the list is empty. */
  first(): number {
    return this.#next[this.#head] as number;
  }

  after(node: number): number {
    return this.#next[node] as number;
  }

  isCall(node: number): boolean {
    return node < this.#count;
  }

  operationOf(node: number): number {
    return node < this.#count ? node : node - this.#count;
  }

  take(operation: number): void {
    this.#unlink(operation);
    this.#unlink(operation + this.#count);
  }

  putBack(operation: number): void {
    this.#link(operation + this.#count);
    this.#link(operation);
  }

  #unlink(node: number): void {
    const next = this.#next[node] as number;
    const previous = this.#previous[node] as number;
    this.#next[previous] = next;
    if (next >= 0) this.#previous[next] = previous;
  }

  #link(node: number): void {
    const next = this.#next[node] as number;
    const previous = this.#previous[node] as number;
    this.#next[previous] = node;
    if (next >= 0) this.#previous[next] = node;
  }
}
