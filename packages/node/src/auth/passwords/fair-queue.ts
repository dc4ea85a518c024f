import { isIPv6 } from "node:net";

export interface Queued {
  readonly address: string;
  /** The name that it logs in with. */
  readonly name: string;
}

interface Source<Item> {
  size: number;
  readonly byName: Map<string, Item[]>;
}

/**
 * Addresses take turns, and within an address the names do. So whoever guesses passwords delays another address by one check, and from the same
 * address it delays other users by one check for each name that it tries (A7).
 */
export class FairQueue<Item extends Queued> {
  readonly #sizeMax: number;
  /** The first of each map has the turn. */
  readonly #sources = new Map<string, Source<Item>>();
  #size = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** When it is full, the newest item of the longest line makes room and is returned; that may be this one. */
  add(item: Item): Item | null {
    const network = networkOf(item.address);
    const source = this.#sources.get(network) ?? { size: 0, byName: new Map<string, Item[]>() };
    const line = source.byName.get(item.name) ?? [];
    this.#sources.set(network, source);
    source.byName.set(item.name, line);
    line.push(item);
    source.size += 1;
    this.#size += 1;
    if (this.#size <= this.#sizeMax) return null;
    let largest = source;
    for (const other of this.#sources.values()) if (other.size > largest.size) largest = other;
    let longest = largest === source ? line : [];
    for (const other of largest.byName.values()) if (other.length > longest.length) longest = other;
    return this.#taken(longest.pop());
  }

  /** Takes the item whose turn it is. Its line keeps the turn until `passTurn`. */
  take(): Item | null {
    const [source] = this.#sources.values();
    const [line] = source?.byName.values() ?? [];
    return this.#taken(line?.shift());
  }

  /** Sends an item's address and name to the back. */
  passTurn({ address, name }: Item): void {
    const network = networkOf(address);
    toBack(this.#sources, network);
    const source = this.#sources.get(network);
    if (source !== undefined) toBack(source.byName, name);
  }

  remove(which: (item: Item) => boolean): Item[] {
    const removed: Item[] = [];
    for (const { byName } of this.#sources.values()) {
      for (const [name, line] of byName) {
        const kept: Item[] = [];
        for (const item of line) (which(item) ? removed : kept).push(item);
        byName.set(name, kept);
      }
    }
    for (const item of removed) this.#taken(item);
    return removed;
  }

  /** Counts an item out that has left its line. */
  #taken(item: Item | undefined): Item | null {
    if (item === undefined) return null;
    const network = networkOf(item.address);
    const source = this.#sources.get(network) as Source<Item>;
    if (source.byName.get(item.name)?.length === 0) source.byName.delete(item.name);
    source.size -= 1;
    this.#size -= 1;
    if (source.size === 0) this.#sources.delete(network);
    return item;
  }
}

function toBack<Value>(map: Map<string, Value>, key: string): void {
  const value = map.get(key);
  if (map.delete(key)) map.set(key, value as Value);
}

/** One host usually has a whole /64 of IPv6, so that counts as one address. */
function networkOf(address: string): string {
  if (address.includes(".") || !isIPv6(address)) return address;
  const [head = [], tail = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return [...head, ...zeros, ...tail].slice(0, 4).join(":");
}
