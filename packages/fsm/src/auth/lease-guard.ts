import { simulator } from "@raftkv/base";
import type { Store } from "@raftkv/store";
import type { Leases } from "../state/leases.js";
import type { Rights } from "./rights.js";

/**
 * A user needs write permission on all keys of a lease to renew or revoke the lease or to attach a key (A4). Loading
 * those keys for every put would take quadratic time, so each replica caches which users have passed the check. The
 * cache always agrees with a fresh check, so it never affects an entry's result (F1).
 */
export class LeaseGuard {
  readonly #leases: Pick<Leases, "has" | "keysOf">;
  readonly #passed = new Map<number, Rights[]>();

  constructor(leases: Pick<Leases, "has" | "keysOf">) {
    this.#leases = leases;
  }

  /** If this returns false, the caller must check the lease with `forbidden`. */
  isKnownToPass(lease: number, rights: Rights): boolean {
    if (rights.isRoot || !this.#leases.has(lease)) return true;
    if (this.#passed.get(lease)?.includes(rights) === true) return true;
    if (this.#leases.keysOf(lease) > 0) return false;
    this.#note(lease, rights);
    return true;
  }

  /** Returns the leases with a key that `rights` does not allow writing. No entry may be applied in the meantime. */
  async forbidden(
    leases: Iterable<number>,
    rights: Rights,
    store: Pick<Store, "loadLease">,
  ): Promise<Set<number>> {
    const forbidden = new Set<number>();
    for (const lease of leases) {
      const keys = await store.loadLease(lease);
      if (!keys.every(({ key }) => rights.writable.has(key))) forbidden.add(lease);
      else this.#note(lease, rights);
    }
    return forbidden;
  }

  /**
   * Must be called whenever an entry may attach `key` to the lease. A user who may not write `key` would now fail the
   * check, so such users are dropped from the cache.
   */
  attaching(lease: number, key: Uint8Array): void {
    const passed = this.#passed.get(lease);
    const mayWrite = (rights: Rights): boolean => rights.writable.has(key);
    simulator?.mark("a new key takes a lease from a user", passed?.every(mayWrite) === false);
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
