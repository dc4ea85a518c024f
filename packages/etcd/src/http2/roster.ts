export interface Listed {
  /** Where the roster keeps it; -1 when it is in none. */
  place: number;
}

/** A set of short-lived items, in no order. A `Set` would keep them alive through its old tables (see `ByNumber`). */
export class Roster<Item extends Listed> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  add(item: Item): void {
    item.place = this.#items.push(item) - 1;
  }

  delete(item: Item): void {
    if (item.place < 0) return;
    const last = this.#items.pop() as Item;
    if (last !== item) {
      last.place = item.place;
      this.#items[item.place] = last;
    }
    item.place = -1;
  }

  /** A copy, so items may come and go while it is read. */
  all(): Item[] {
    return this.#items.slice();
  }
}
