import { tunable } from "@raftkv/base";

/** An item with a deadline in log time. `dueMs` may increase at any time. After a decrease, call `add` again. */
export interface Due {
  readonly id: number;
  dueMs: number;
  removed: boolean;
}

/** The heap is rebuilt only if it holds at least this many removed items. */
const REMOVED_MIN = tunable(64, [2]);

interface HeapNode {
  /** The value of `item.dueMs` when the node was last positioned. The deadline may have been postponed since. */
  atMs: number;
  readonly item: Due;
}

/**
 * A binary min-heap of deadlines, with ties broken by id. Every keep-alive postpones a deadline, so the heap is updated
 * lazily: an item is repositioned only when it reaches the top.
 */
export class DueQueue<Item extends Due> {
  #heap: { atMs: number; readonly item: Item }[] = [];
  /** The number of removed items that are still in the heap. */
  #removedCount = 0;

  add(item: Item): void {
    const heap = this.#heap;
    heap.push({ atMs: item.dueMs, item });
    this.#siftUp(heap.length - 1);
  }

  /** Removes the item lazily. The heap is rebuilt once half of its items are removed. */
  remove(item: Item): void {
    if (item.removed) return;
    item.removed = true;
    this.#removedCount += 1;
    if (this.#removedCount < REMOVED_MIN || 2 * this.#removedCount < this.#heap.length) return;
    const liveNodes = this.#heap.filter((node) => !node.item.removed);
    this.#heap = [];
    this.#removedCount = 0;
    for (const { item: liveItem } of liveNodes) this.add(liveItem);
  }

  /** The size of the heap, including removed items. */
  get heapSize(): number {
    return this.#heap.length;
  }

  first(): Item | null {
    for (;;) {
      const top = this.#heap[0];
      if (top === undefined) return null;
      if (top.item.removed) {
        this.#removeFirst();
        this.#removedCount -= 1;
      } else if (top.atMs < top.item.dueMs) {
        top.atMs = top.item.dueMs;
        this.#siftDown(0);
      } else return top.item;
    }
  }

  /** Returns up to `countMax` items that are due at `nowMs`, earliest first, and leaves them in the queue. */
  due(nowMs: number, countMax: number): Item[] {
    const items: Item[] = [];
    for (let item = this.first(); item !== null && item.dueMs <= nowMs; item = this.first()) {
      if (items.length === countMax) break;
      items.push(item);
      this.#removeFirst();
    }
    for (const item of items) this.add(item);
    return items;
  }

  #removeFirst(): void {
    const last = this.#heap.pop();
    if (last === undefined || this.#heap.length === 0) return;
    this.#heap[0] = last;
    this.#siftDown(0);
  }

  #siftUp(from: number): void {
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (!this.#swapIfEarlier(at, parent)) return;
      at = parent;
    }
  }

  #siftDown(from: number): void {
    const heap = this.#heap;
    let at = from;
    for (;;) {
      const left = 2 * at + 1;
      const right = left + 1;
      const leftNode = heap[left];
      if (leftNode === undefined) return;
      const rightNode = heap[right];
      const child = rightNode !== undefined && isEarlier(rightNode, leftNode) ? right : left;
      if (!this.#swapIfEarlier(child, at)) return;
      at = child;
    }
  }

  #swapIfEarlier(child: number, parent: number): boolean {
    const heap = this.#heap;
    const a = heap[child];
    const b = heap[parent];
    if (a === undefined || b === undefined || !isEarlier(a, b)) return false;
    heap[child] = b;
    heap[parent] = a;
    return true;
  }
}

function isEarlier(a: HeapNode, b: HeapNode): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.item.id < b.item.id);
}
