/** An item with a deadline in log time. `dueMs` may increase at any time, but decreasing it requires `add`. */
export interface Due {
  readonly id: number;
  dueMs: number;
  /** Whether the item was removed from the queue. */
  gone: boolean;
}

/** The heap is not rebuilt for fewer removed items than this. */
const GONE_MIN = 64;

interface Place {
  /** `item.dueMs` when the node was last positioned, which is a lower bound on the deadline. */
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
  #goneCount = 0;

  add(item: Item): void {
    const heap = this.#heap;
    heap.push({ atMs: item.dueMs, item });
    this.#up(heap.length - 1);
  }

  /** Removes the item lazily. The heap is rebuilt once half of its items are removed. */
  remove(item: Item): void {
    if (item.gone) return;
    item.gone = true;
    this.#goneCount += 1;
    if (this.#goneCount < GONE_MIN || 2 * this.#goneCount < this.#heap.length) return;
    const left = this.#heap.filter((place) => !place.item.gone);
    this.#heap = [];
    this.#goneCount = 0;
    for (const { item: one } of left) this.add(one);
  }

  /** The size of the heap, including removed items. */
  get places(): number {
    return this.#heap.length;
  }

  /** Returns the item with the earliest deadline, or null if the queue is empty. */
  first(): Item | null {
    for (;;) {
      const top = this.#heap[0];
      if (top === undefined) return null;
      if (top.item.gone) {
        this.#removeFirst();
        this.#goneCount -= 1;
      } else if (top.atMs < top.item.dueMs) {
        top.atMs = top.item.dueMs;
        this.#down(0);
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
    this.#down(0);
  }

  #up(from: number): void {
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (!this.#swapIfEarlier(at, parent)) return;
      at = parent;
    }
  }

  #down(from: number): void {
    const heap = this.#heap;
    let at = from;
    for (;;) {
      const left = 2 * at + 1;
      const right = left + 1;
      const leftPlace = heap[left];
      if (leftPlace === undefined) return;
      const rightPlace = heap[right];
      const child = rightPlace !== undefined && isEarlier(rightPlace, leftPlace) ? right : left;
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

function isEarlier(a: Place, b: Place): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.item.id < b.item.id);
}
