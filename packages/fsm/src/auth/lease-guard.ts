import type { Store } from "@raftkv/store";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import type { Leases } from "../state/leases.js";
import type { Rights } from "./rights.js";

/**
 * Who attaches a key to a lease or revokes it must be allowed to write all its keys (A4). Reading them for each put would make a lease with
 * many keys quadratic, so this replica remembers who has passed. It remembers only what reading would find again, so no result depends on it (F1).
 */
export class LeaseGuard {
  readonly #leases: Leases;
  readonly #passed = new Map<number, Rights[]>();

  constructor(leases: Leases) {
    this.#leases = leases;
  }

  /** False: the lease's keys must be read by `check`. */
  isKnownToPass(lease: number, rights: Rights): boolean {
    if (rights.isRoot || !this.#leases.has(lease)) return true;
    if (this.#passed.get(lease)?.includes(rights) === true) return true;
    if (this.#leases.keysOf(lease) > 0) return false;
    this.#note(lease, rights);
    return true;
  }

  /** Nothing may be applied meanwhile. The refusal names no key. */
  async check(leases: Iterable<number>, rights: Rights, store: Store): Promise<Refused | null> {
    for (const lease of leases) {
      const keys = await store.loadLease(lease);
      if (!keys.every(({ key }) => rights.writable.has(key))) return refused("PERMISSION_DENIED", { lease });
      this.#note(lease, rights);
    }
    return null;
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
