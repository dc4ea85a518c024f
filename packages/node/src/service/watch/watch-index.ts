import { asBuffer } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { Change } from "@raftkv/store";
import { IntervalTree } from "./interval-tree.js";

/** The key or range of a watch, as latin1 strings. */
export type WatchedKeys =
  | { readonly kind: "key"; readonly name: string }
  | { readonly kind: "range"; readonly start: string; readonly end: string | null };

/** Returns the smallest range that has the keys of all `items`. */
export function spanOf(items: Iterable<{ readonly keys: WatchedKeys }>): KeyRange {
  let start: string | null = null;
  let end: string | null = "";
  for (const { keys } of items) {
    const [from, to] = keys.kind === "key" ? [keys.name, `${keys.name}\0`] : [keys.start, keys.end];
    if (start === null || from < start) start = from;
    if (end !== null && (to === null || to > end)) end = to;
  }
  return { start: Buffer.from(start ?? "", "latin1"), end: end === null ? null : Buffer.from(end, "latin1") };
}

/** Finds the watches that match a change without scanning all watches (F6). */
export class WatchIndex<Item extends { readonly keys: WatchedKeys }> {
  readonly #keys = new Map<string, Set<Item>>();
  readonly #ranges = new IntervalTree<Item>();

  add(item: Item): void {
    const { keys } = item;
    if (keys.kind === "range") {
      this.#ranges.add(keys.start, keys.end, item);
      return;
    }
    const others = this.#keys.get(keys.name);
    if (others === undefined) this.#keys.set(keys.name, new Set([item]));
    else others.add(item);
  }

  remove(item: Item): void {
    const { keys } = item;
    if (keys.kind === "range") {
      this.#ranges.remove(keys.start, keys.end, item);
      return;
    }
    const all = this.#keys.get(keys.name);
    if (all?.delete(item) === true && all.size === 0) this.#keys.delete(keys.name);
  }

  /** Returns, for each item, the changes that fall within its keys and pass `takes`, in order. */
  matching(changes: readonly Change[], takes: (item: Item, change: Change) => boolean): Map<Item, Change[]> {
    const found = new Map<Item, Change[]>();
    for (const change of changes) {
      const note = (item: Item): void => {
        if (!takes(item, change)) return;
        const before = found.get(item);
        if (before === undefined) found.set(item, [change]);
        else before.push(change);
      };
      const name = asBuffer(change.key).toString("latin1");
      this.#keys.get(name)?.forEach(note);
      this.#ranges.around(name, note);
    }
    return found;
  }
}
