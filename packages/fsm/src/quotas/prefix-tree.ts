/** A node of the tree, which has a level for each byte. */
interface Branch<T> {
  value: T | null;
  readonly next: Map<number, Branch<T>>;
}

/** Finds the prefixes that a key begins with. A lookup costs the same for any number of prefixes. */
export class PrefixTree<T> {
  readonly #root: Branch<T> = { value: null, next: new Map() };

  /** @param prefix has one character for each byte. */
  set(prefix: string, value: T): void {
    let branch = this.#root;
    for (const character of prefix) {
      const byte = character.charCodeAt(0);
      const next = branch.next.get(byte) ?? { value: null, next: new Map<number, Branch<T>>() };
      branch.next.set(byte, next);
      branch = next;
    }
    branch.value = value;
  }

  /** Checks whether the key between `from` and `to` begins with any prefix. */
  covers(source: Uint8Array, from: number, to: number): boolean {
    let branch: Branch<T> | undefined = this.#root;
    for (let at = from; branch?.value === null && at < to; at++) branch = branch.next.get(source[at] ?? 0);
    return branch !== undefined && branch.value !== null;
  }

  /** Returns the values of the prefixes that the key begins with, the shortest first. */
  along(key: Uint8Array): T[] {
    const values: T[] = [];
    let branch: Branch<T> | undefined = this.#root;
    for (let at = 0; branch !== undefined; branch = branch.next.get(key[at++] ?? -1))
      if (branch.value !== null) values.push(branch.value);
    return values;
  }
}
