import { KV, Lease } from "@raftkv/etcd";
import type { Id, Init, RequestOp } from "@raftkv/etcd";
import type { Lifetimes } from "../export/lifetimes.js";
import { naming, quoted } from "../export/naming.js";
import { isEqual } from "./copy.js";
import type { Change, Pair } from "./copy.js";
import { isEtcdError } from "./link.js";
import type { Link } from "./link.js";

/** etcd's defaults allow 128 operations and 1.5 MiB. */
const TXN_KEYS = 100;
const TXN_BYTES = 512 * 1024;

/**
 * Writes the keys of an export to etcd. etcd has no time to live for a single key, so each key that has one gets a
 * lease instead. Keys that expire in the same second share a lease.
 */
export class EtcdWriter {
  readonly #etcd: Link;
  readonly #lifetimes: Lifetimes;
  readonly #beganMs = performance.now();
  /** The leases that this writer has granted, by `#dueSecond`. */
  readonly #leases = new Map<number, Id>();

  constructor(etcd: Link, lifetimes: Lifetimes) {
    this.#etcd = etcd;
    this.#lifetimes = lifetimes;
  }

  /** Checks whether etcd has the key as this writer would write it, including the lease for its time to live. */
  readonly isCopied = ([kv, etcdKv]: Pair): boolean => {
    if (kv === undefined || this.#dueSecond(kv.key) === Infinity) return isEqual([kv, etcdKv]);
    const lease = this.#leases.get(this.#dueSecond(kv.key));
    return lease !== undefined && isEqual([{ ...kv, lease }, etcdKv]);
  };

  hasExpired([kv, etcdKv]: Pair): boolean {
    return kv !== undefined && etcdKv === undefined && this.#secondsLeft(kv.key) <= 0;
  }

  /** Sends one transaction at a time, because etcd does not keep concurrent ones in order. */
  async write(changes: readonly Change[]): Promise<void> {
    const sizeOf = ({ key, value }: Change): number => key.length + (value?.length ?? 0);
    let [batch, bytes] = [[] as Change[], 0];
    for (const [at, change] of changes.entries()) {
      const next = changes[at + 1];
      bytes += sizeOf(change);
      if (batch.push(change) < TXN_KEYS && next?.group === change.group && bytes + sizeOf(next) <= TXN_BYTES)
        continue;
      await this.#commit(batch);
      [batch, bytes] = [[], 0];
    }
  }

  async #commit(batch: readonly Change[]): Promise<void> {
    const countExpired = (): number => batch.filter(({ key }) => this.#secondsLeft(key) <= 0).length;
    const [expiredBefore, success] = [countExpired(), [] as Init<RequestOp>[]];
    for (const { key, lease, value } of batch) {
      if (value === null || this.#secondsLeft(key) <= 0) success.push({ request_delete_range: { key } });
      else success.push({ request_put: { key, value, lease: lease || (await this.#leaseOf(key)) } });
    }
    await this.#etcd.call(KV.Txn, { success }).catch((error: unknown) => {
      // A key has expired during the call, and its lease with it. The retry deletes that key instead.
      if (isEtcdError(error, "requested lease not found") && countExpired() > expiredBefore)
        return this.#commit(batch);
      throw naming(`the export has stopped at the key ${quoted((batch[0] as Change).key)}`, error);
    });
  }

  async #leaseOf(key: Buffer): Promise<Id> {
    const due = this.#dueSecond(key);
    if (due !== Infinity && !this.#leases.has(due))
      this.#leases.set(
        due,
        (await this.#etcd.call(Lease.LeaseGrant, { TTL: Math.ceil(this.#secondsLeft(key)) })).ID,
      );
    return this.#leases.get(due) ?? 0;
  }

  /** Returns the second, counted from the start of the export, in which the key expires, or Infinity. */
  #dueSecond(key: Buffer): number {
    return Math.ceil(this.#lifetimes.remainingMs({ key, lease: 0, modRevision: 0 }) / 1_000) || Infinity;
  }

  #secondsLeft(key: Buffer): number {
    return this.#dueSecond(key) - (performance.now() - this.#beganMs) / 1_000;
  }
}
