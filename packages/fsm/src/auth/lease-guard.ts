import type { Store } from "@raftkv/store";
import type { Leases } from "../state/leases.js";
import type { Rights } from "./rights.js";

/**
 * Whoever attaches a key to a lease, renews it or revokes it must be allowed to write all its keys (A4). Reading them for each put would make a lease with
 * many keys quadratic, so this replica remembers who has passed. It remembers only what reading would find again, so no result depends on it (F1).
 */
export class LeaseGuard {
  readonly #leases: Leases;
  readonly #passed = new Map<number, Rights[]>();

  constructor(leases: Leases) {
    this.#leases = leases;
  }

  /** False: the lease's keys must be read by `forbidden`. */
  isKnownToPass(lease: number, rights: Rights): boolean {
    if (rights.isRoot || !this.#leases.has(lease)) return true;
    if (this.#passed.get(lease)?.includes(rights) === true) return true;
    if (this.#leases.keysOf(lease) > 0) return false;
    this.#note(lease, rights);
    return true;
  }

  /** Finds the leases with a key that these rights do not let write. Nothing may be applied meanwhile. */
  async forbidden(leases: Iterable<number>, rights: Rights, store: Store): Promise<Set<number>> {
    const forbidden = new Set<number>();
    for (const lease of leases) {
      const keys = await store.loadLease(lease);
      if (!keys.every(({ key }) => rights.writable.has(key))) forbidden.add(lease);
      else this.#note(lease, rights);
    }
    return forbidden;
  }

  /** An entry may attach this key, whoever's entry it is. */
  attaching(lease: number, key: Uint8Array): void {
    const passed = this.#passed.get(lease);
    const mayWrite = (rights: Rights): boolean => rights.writable.has(key);
    if (passed !== undefined && !passed.every(mayWrite)) this.#passed.set(lease, passed.filter(mayWrite));
  }

  ended(lease: number): void {
    this.#passed.delete(lease);
  }

  usersChanged(): void {
    this.#passed.clear();
  }

  #note(lease: number, rights: Rights): void {
    this.#passed.set(lease, [...(this.#passed.get(lease) ?? []), rights]);
  }
}
