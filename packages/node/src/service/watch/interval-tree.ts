/** A tree node, which holds one range and all items with that range. */
interface Branch<Item> {
  readonly start: string;
  /** Null means no upper bound. */
  readonly end: string | null;
  readonly items: Set<Item>;
  /** The treap's heap key: no child has a higher priority. This keeps the tree balanced for any insertion order. */
  readonly priority: number;
  /** The largest `end` in this subtree, or null if any of its ranges is unbounded. */
  reach: string | null;
  left: Tree<Item>;
  right: Tree<Item>;
}
type Tree<Item> = Branch<Item> | null;

/**
 * An interval tree of key ranges [start, end). Keys are latin1 strings, which sort in byte order. The tree is a treap
 * ordered by start and end, and finds the ranges that contain a key in O(log n) steps plus the number of results.
 */
export class IntervalTree<Item> {
  #root: Tree<Item> = null;
  #branchesCreated = 0;

  add(start: string, end: string | null, item: Item): void {
    this.#root = this.#insert(this.#root, start, end, item);
  }

  remove(start: string, end: string | null, item: Item): void {
    this.#root = removeFrom(this.#root, start, end, item);
  }

  /** Calls `visit` for each item whose range contains `key`. `visit` must not modify the tree. */
  around(key: string, visit: (item: Item) => void): void {
    visitAround(this.#root, key, visit);
  }

  /** Returns the subtree's new root. A child with a higher priority than `branch` is rotated above it. */
  #insert(branch: Tree<Item>, start: string, end: string | null, item: Item): Branch<Item> {
    if (branch === null) {
      this.#branchesCreated += 1;
      const priority = scatter(this.#branchesCreated);
      return { start, end, items: new Set([item]), priority, reach: end, left: null, right: null };
    }
    const order = compare(start, end, branch);
    if (order === 0) {
      branch.items.add(item);
      return branch;
    }
    if (order < 0) {
      const left = this.#insert(branch.left, start, end, item);
      branch.left = left;
      if (left.priority > branch.priority) {
        branch.left = left.right;
        left.right = withUpdatedReach(branch);
        return withUpdatedReach(left);
      }
    } else {
      const right = this.#insert(branch.right, start, end, item);
      branch.right = right;
      if (right.priority > branch.priority) {
        branch.right = right.left;
        right.left = withUpdatedReach(branch);
        return withUpdatedReach(right);
      }
    }
    return withUpdatedReach(branch);
  }
}

function removeFrom<Item>(branch: Tree<Item>, start: string, end: string | null, item: Item): Tree<Item> {
  if (branch === null) return null;
  const order = compare(start, end, branch);
  if (order === 0) {
    branch.items.delete(item);
    return branch.items.size > 0 ? branch : mergeTrees(branch.left, branch.right);
  }
  if (order < 0) branch.left = removeFrom(branch.left, start, end, item);
  else branch.right = removeFrom(branch.right, start, end, item);
  return withUpdatedReach(branch);
}

/** Merges two trees. Every range in `low` must sort before every range in `high`. */
function mergeTrees<Item>(low: Tree<Item>, high: Tree<Item>): Tree<Item> {
  if (low === null) return high;
  if (high === null) return low;
  if (low.priority > high.priority) {
    low.right = mergeTrees(low.right, high);
    return withUpdatedReach(low);
  }
  high.left = mergeTrees(low, high.left);
  return withUpdatedReach(high);
}

function visitAround<Item>(branch: Tree<Item>, key: string, visit: (item: Item) => void): void {
  if (branch === null || (branch.reach !== null && branch.reach <= key)) return;
  visitAround(branch.left, key, visit);
  if (branch.start > key) return;
  if (branch.end === null || key < branch.end) branch.items.forEach(visit);
  visitAround(branch.right, key, visit);
}

function withUpdatedReach<Item>(branch: Branch<Item>): Branch<Item> {
  branch.reach = maxReach(maxReach(branch.end, branch.left), branch.right);
  return branch;
}

function maxReach<Item>(reach: string | null, subtree: Tree<Item>): string | null {
  if (reach === null || subtree === null) return reach;
  return subtree.reach === null || subtree.reach > reach ? subtree.reach : reach;
}

function compare(start: string, end: string | null, branch: Branch<unknown>): number {
  if (start !== branch.start) return start < branch.start ? -1 : 1;
  if (end === branch.end) return 0;
  return branch.end === null || (end !== null && end < branch.end) ? -1 : 1;
}

/** Returns a deterministic pseudo-random priority, using the mixing step of SplitMix. */
function scatter(n: number): number {
  let mixed = Math.imul(n, 0x9e3779b1);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
