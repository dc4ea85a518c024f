import { isIPv6 } from "node:net";

export interface Queued {
  readonly address: string;
  /** Its connection has sent a wrong password, or has another one waiting. */
  readonly isSuspect?: boolean;
  /** The name that it logs in with. */
  readonly name: string;
}

/** A branch either forks or ends in a line of items. One without items is removed. */
class Branch<Item> {
  size = 0;
  /** The first has the turn. */
  readonly forks = new Map<string, Branch<Item>>();
  line: Item[] = [];
}

/**
 * Addresses take turns; within an address, suspect connections and the others; within those, the names. So whoever guesses passwords delays
 * another address by one check, and its own by about one for each new connection that it opens (A7).
 */
export class FairQueue<Item extends Queued> {
  readonly #sizeMax: number;
  readonly #root = new Branch<Item>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** When it is full, the newest item of the longest line makes room and is returned; that may be this one. */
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
    branch = this.#root;
    for (const key of path) {
      let largest = branch.forks.get(key) ?? new Branch<Item>();
      for (const fork of branch.forks.values()) if (fork.size > largest.size) largest = fork;
      branch = largest;
    }
    return this.#taken(branch.line.pop());
  }

  /** Takes the item whose turn it is. Its line keeps the turn until `passTurn`. */
  take(): Item | null {
    let branch = this.#root;
    while (branch.forks.size > 0) branch = branch.forks.values().next().value as Branch<Item>;
    return this.#taken(branch.line.shift());
  }

  /** Sends an item's branches to the back. */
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

  remove(which: (item: Item) => boolean): Item[] {
    const removed: Item[] = [];
    const sift = (branch: Branch<Item>): void => {
      const kept: Item[] = [];
      for (const item of branch.line) (which(item) ? removed : kept).push(item);
      branch.line = kept;
      for (const fork of branch.forks.values()) sift(fork);
    };
    sift(this.#root);
    for (const item of removed) this.#taken(item);
    return removed;
  }

  /** Counts an item out that has left its line. */
  #taken(item: Item | undefined): Item | null {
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

/** One host usually has a whole /64 of IPv6, so that counts as one address. */
function networkOf(address: string): string {
  if (address.includes(".") || !isIPv6(address)) return address;
  const [head = [], tail = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return [...head, ...zeros, ...tail].slice(0, 4).join(":");
}
