export interface RosterItem {
  /** The item's index in its roster, or -1 if it is not in one. */
  rosterIndex: number;
}

/** An unordered set of short-lived items. A built-in `Set` would delay the garbage collection of deleted items. */
export class Roster<Item extends RosterItem> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  add(item: Item): void {
    item.rosterIndex = this.#items.push(item) - 1;
  }

  delete(item: Item): void {
    if (item.rosterIndex < 0) return;
    const last = this.#items.pop() as Item;
    if (last !== item) {
      last.rosterIndex = item.rosterIndex;
      this.#items[item.rosterIndex] = last;
    }
    item.rosterIndex = -1;
  }

  all(): Item[] {
    return this.#items.slice();
  }
}
