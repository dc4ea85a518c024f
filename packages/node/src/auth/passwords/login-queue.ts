import { isIPv6 } from "node:net";

export interface Queued {
  readonly address: string;
  /** True if the connection has sent a wrong password before, or already has a login in the queue. */
  readonly isSuspect?: boolean;
  readonly name: string;
}

/** A node of the queue's tree. Inner nodes have `forks`, and leaves have a `line` of items. Empty nodes are removed. */
class Branch<Item> {
  size = 0;
  /** The children in round-robin order. The first is served next. */
  readonly forks = new Map<string, Branch<Item>>();
  line: Item[] = [];
}

/**
 * A queue of password checks that keeps a password guesser from starving other logins (A7). Client addresses take
 * turns. Within an address, suspect and non-suspect logins take turns, and within each of those groups, user names do.
 *
 * A guesser therefore delays a login from another address by only one check. A login from the guesser's own address
 * waits for about one check per connection that the guesser opens.
 */
export class LoginQueue<Item extends Queued> {
  readonly #sizeMax: number;
  readonly #root = new Branch<Item>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** Adds an item. If the queue is full, evicts and returns the newest item of the longest line, possibly `item`. */
  add(item: Item): Item | null {
    const path = pathOf(item);
    let branch = this.#root;
    for (const key of path) {
      const fork = branch.forks.get(key) ?? new Branch<Item>();
      branch.forks.set(key, fork);
      branch.size += 1;
      branch = fork;
    }
    branch.size = branch.line.push(item);
    if (this.#root.size <= this.#sizeMax) return null;
    // Descend into the largest branch at each level. A tie goes to the branch with the new item's own key.
    branch = this.#root;
    for (const key of path) {
      let largest = branch.forks.get(key) ?? new Branch<Item>();
      for (const fork of branch.forks.values()) if (fork.size > largest.size) largest = fork;
      branch = largest;
    }
    return this.#noteRemoval(branch.line.pop());
  }

  /** Removes and returns the next item. Its line stays at the front until `passTurn` is called. */
  take(): Item | null {
    let branch = this.#root;
    while (branch.forks.size > 0) branch = branch.forks.values().next().value as Branch<Item>;
    return this.#noteRemoval(branch.line.shift());
  }

  /** Moves the item's address, group and name to the back of their round-robin orders. */
  passTurn(item: Item): void {
    let { forks } = this.#root;
    for (const key of pathOf(item)) {
      const fork = forks.get(key);
      if (fork === undefined) return;
      forks.delete(key);
      forks.set(key, fork);
      forks = fork.forks;
    }
  }

  remove(shouldRemove: (item: Item) => boolean): Item[] {
    const removed: Item[] = [];
    const sift = (branch: Branch<Item>): void => {
      const remainingItems: Item[] = [];
      for (const item of branch.line) (shouldRemove(item) ? removed : remainingItems).push(item);
      branch.line = remainingItems;
      for (const fork of branch.forks.values()) sift(fork);
    };
    sift(this.#root);
    for (const item of removed) this.#noteRemoval(item);
    return removed;
  }

  /** Updates the sizes along the path of an item that has left its line, and removes empty branches. */
  #noteRemoval(item: Item | undefined): Item | null {
    if (item === undefined) return null;
    let branch = this.#root;
    branch.size -= 1;
    for (const key of pathOf(item)) {
      const fork = branch.forks.get(key) as Branch<Item>;
      fork.size -= 1;
      if (fork.size === 0) branch.forks.delete(key);
      branch = fork;
    }
    return item;
  }
}

function pathOf({ address, isSuspect, name }: Queued): readonly string[] {
  return [networkOf(address), isSuspect === true ? "suspect" : "other", name];
}

/** A host usually controls a whole IPv6 /64, so the /64 counts as one address. */
function networkOf(address: string): string {
  if (address.includes(".") || !isIPv6(address)) return address;
  const [head = [], tail = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return [...head, ...zeros, ...tail].slice(0, 4).join(":");
}
