import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { ItemsSamples } from "./items-sample.js";

interface HandleEntry {
  /** Each change gives the entry a higher serial, by which a snapshot finds its place. */
  readonly serial: number;
  /** This is the handle, which keys store in place of `id`. */
  readonly lease: number;
  readonly id: bigint;
  /** The store's revision after the lease was revoked or expired, or 0 while it is alive. */
  readonly endedAt: number;
}

/**
 * A client may choose a 64-bit lease id that is negative or too large to store with a key. Keys then store a substitute
 * number, called a handle. This class maps handles back to ids. A handle outlives its lease, because old versions of
 * keys still refer to the handle.
 */
export class LeaseIds {
  /** Ordered by last change. A restart preserves the order. */
  readonly #byLease = new Map<number, HandleEntry>();
  /** The handles of dead leases, oldest first. */
  readonly #ended = new Set<HandleEntry>();
  readonly #samples = new ItemsSamples(writeHandle);
  #nextSerial = 0;

  get size(): number {
    return this.#byLease.size;
  }

  idOf(lease: number): bigint | null {
    return this.#byLease.get(lease)?.id ?? null;
  }

  granted(lease: number, id: bigint): void {
    this.#set(lease, id, 0);
  }

  /** Marks a lease as dead. Only the handles of the last `endedMax` dead leases are kept. */
  ended(lease: number, revision: number, endedMax: number): void {
    const handle = this.#byLease.get(lease);
    if (handle === undefined) return;
    // The revision is raised to at least 1, because 0 would mean that the lease is alive.
    this.#set(lease, handle.id, Math.max(1, revision));
    for (const oldest of this.#ended) {
      if (this.#ended.size <= endedMax) break;
      this.#forget(oldest);
    }
  }

  /** Drops the handles of leases that ended below the compaction floor. No readable version of a key refers to them. */
  compacted(floor: number): void {
    for (const oldest of this.#ended) {
      if (oldest.endedAt >= floor) break;
      this.#forget(oldest);
    }
  }

  /** Encodes a snapshot of the handles. A `HandleEntry` is never modified, so the snapshot needs no copy-on-write. */
  slices(sliceBytes: number): Generator<Uint8Array, void, void> {
    return this.#samples.take(this.#byLease.values(), sliceBytes);
  }

  read(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--)
      this.#set(reader.varint(), BigInt.asIntN(64, reader.wide()), reader.varint());
  }

  #set(lease: number, id: bigint, endedAt: number): void {
    const before = this.#byLease.get(lease);
    if (before !== undefined) this.#forget(before);
    const handle = { serial: this.#nextSerial++, lease, id, endedAt };
    this.#byLease.set(lease, handle);
    if (endedAt !== 0) this.#ended.add(handle);
  }

  #forget(handle: HandleEntry): void {
    this.#byLease.delete(handle.lease);
    this.#ended.delete(handle);
  }
}

function writeHandle(writer: ByteWriter, { lease, id, endedAt }: HandleEntry): void {
  writer.varint(lease);
  writer.wide(id);
  writer.varint(endedAt);
}
