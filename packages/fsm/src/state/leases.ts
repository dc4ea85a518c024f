import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { Owners } from "../quotas/owners.js";
import { DueQueue } from "./due-queue.js";
import type { Due } from "./due-queue.js";
import { ItemsSamples } from "./items-sample.js";

interface Lease extends Due {
  /** Numbers the leases in the order of `#byId`, for `ItemsSamples`. */
  readonly serial: number;
  readonly ttlMs: number;
  keys: number;
}

export interface LeaseStatus {
  readonly lease: number;
  readonly ttlMs: number;
  /** Measured in log time. It is 0 if the lease is overdue but no clock entry has removed it yet. */
  readonly remainingMs: number;
}

/** The live leases, with their deadlines in log time and their key counts. The store knows which keys are attached. */
export class Leases {
  readonly owners = new Owners();
  /** In the order in which they were granted. */
  readonly #byId = new Map<number, Lease>();
  readonly #queue = new DueQueue<Lease>();
  /** The snapshots that are being encoded. `changing` must precede every change, so that they keep the old state. */
  readonly #samples = new ItemsSamples(writeLease);
  #nextSerial = 0;

  get size(): number {
    return this.#byId.size;
  }

  get nextDueMs(): number | null {
    return this.#queue.first()?.dueMs ?? null;
  }

  has(id: number): boolean {
    return this.#byId.has(id);
  }

  grant(id: number, ttlMs: number, logTimeMs: number): void {
    this.#add({ id, serial: this.#nextSerial++, ttlMs, dueMs: logTimeMs + ttlMs, keys: 0, removed: false });
  }

  /** Returns the number of keys attached to a lease, or 0 if the lease does not exist. */
  keysOf(id: number): number {
    return this.#byId.get(id)?.keys ?? 0;
  }

  keysChanged(id: number, change: number): void {
    const lease = this.#byId.get(id);
    if (lease === undefined) return;
    this.#samples.changing(lease);
    lease.keys += change;
  }

  /** Restarts the lease's TTL and returns the TTL, or 0 if the lease does not exist. */
  keepAlive(id: number, logTimeMs: number): number {
    const lease = this.#byId.get(id);
    if (lease === undefined) return 0;
    this.#samples.changing(lease);
    lease.dueMs = Math.max(lease.dueMs, logTimeMs + lease.ttlMs);
    return lease.ttlMs;
  }

  /** Called for the first entry of a term, because clients could not renew leases while there was no leader (F5). */
  renewAll(logTimeMs: number): void {
    this.#samples.changingAll(this.#byId.values());
    for (const lease of this.#byId.values()) lease.dueMs = dueMsAfterRenewal(lease, logTimeMs);
  }

  remove(id: number): void {
    const lease = this.#byId.get(id);
    if (lease === undefined) return;
    this.#samples.changing(lease);
    this.#queue.remove(lease);
    this.#byId.delete(id);
    this.owners.release(id);
  }

  /** Whether the lease is overdue at `logTimeMs`. A non-null `renewedMs` treats the lease as renewed at that time. */
  isDue(id: number, logTimeMs: number, renewedMs: number | null): boolean {
    const lease = this.#byId.get(id);
    if (lease === undefined) return false;
    return (renewedMs === null ? lease.dueMs : dueMsAfterRenewal(lease, renewedMs)) <= logTimeMs;
  }

  /** Returns the ids of overdue leases, earliest deadline first. */
  due(logTimeMs: number, countMax: number): number[] {
    return this.#queue.due(logTimeMs, countMax).map((lease) => lease.id);
  }

  status(id: number, logTimeMs: number): LeaseStatus | null {
    const lease = this.#byId.get(id);
    return lease === undefined ? null : statusOf(lease, logTimeMs);
  }

  list(logTimeMs: number): LeaseStatus[] {
    return Array.from(this.#byId.values(), (lease) => statusOf(lease, logTimeMs)).sort(
      (a, b) => a.lease - b.lease,
    );
  }

  /** Returns the `limit` lowest ids from `from` on, in order, without copying the others. */
  idsFrom(from: number, limit: number): number[] {
    const ids: number[] = [];
    for (const id of this.#byId.keys()) {
      if (id < from || (ids.length === limit && id > (ids.at(-1) ?? 0))) continue;
      ids.splice(ids.findLastIndex((other) => other < id) + 1, 0, id);
      if (ids.length > limit) ids.pop();
    }
    return ids;
  }

  slices(sliceBytes: number): Generator<Uint8Array, void, void> {
    return this.#samples.take(this.#byId.values(), sliceBytes);
  }

  read(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--) {
      const id = reader.varint();
      const ttlMs = reader.varint();
      const dueMs = reader.varint();
      this.#add({ id, serial: this.#nextSerial++, ttlMs, dueMs, keys: reader.varint(), removed: false });
    }
  }

  #add(lease: Lease): void {
    this.#byId.set(lease.id, lease);
    this.#queue.add(lease);
  }
}

function dueMsAfterRenewal({ dueMs, ttlMs }: Lease, logTimeMs: number): number {
  return Math.max(dueMs, logTimeMs + ttlMs);
}

function writeLease(writer: ByteWriter, { id, ttlMs, dueMs, keys }: Lease): void {
  writer.varint(id);
  writer.varint(ttlMs);
  writer.varint(dueMs);
  writer.varint(keys);
}

function statusOf(lease: Lease, logTimeMs: number): LeaseStatus {
  const { id, ttlMs, dueMs } = lease;
  return { lease: id, ttlMs, remainingMs: Math.max(0, dueMs - logTimeMs) };
}
