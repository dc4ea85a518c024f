import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { ItemsSamples } from "./items-sample.js";

interface Handle {
  readonly place: number;
  readonly lease: number;
  readonly id: bigint;
  /** The store's revision when the lease had ended; 0 while it lives. */
  readonly endedAt: number;
}

/** The 64-bit ids behind the handles of leases. One is kept after its lease's end, since old versions of keys show it. */
export class LeaseIds {
  /** In the order of their last change, which is the same after a restart. */
  readonly #byLease = new Map<number, Handle>();
  /** In the order in which they ended. */
  readonly #ended = new Set<Handle>();
  readonly #samples = new ItemsSamples(writeHandle);
  #places = 0;

  get size(): number {
    return this.#byLease.size;
  }

  idOf(lease: number): bigint | null {
    return this.#byLease.get(lease)?.id ?? null;
  }

  granted(lease: number, id: bigint): void {
    this.#set(lease, id, 0);
  }

  /** At most `endedMax` ended ones are kept; the oldest goes first. */
  ended(lease: number, revision: number, endedMax: number): void {
    const handle = this.#byLease.get(lease);
    if (handle === undefined) return;
    this.#set(lease, handle.id, Math.max(1, revision));
    for (const oldest of this.#ended) {
      if (this.#ended.size <= endedMax) break;
      this.#forget(oldest);
    }
  }

  /** No version that can be read shows a lease that ended below the floor. */
  compacted(floor: number): void {
    for (const oldest of this.#ended) {
      if (oldest.endedAt >= floor) break;
      this.#forget(oldest);
    }
  }

  /** As they are at the call. A handle is replaced and never changed, so the sample need not be told. */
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
    const handle = { place: this.#places++, lease, id, endedAt };
    this.#byLease.set(lease, handle);
    if (endedAt !== 0) this.#ended.add(handle);
  }

  #forget(handle: Handle): void {
    this.#byLease.delete(handle.lease);
    this.#ended.delete(handle);
  }
}

function writeHandle(writer: ByteWriter, { lease, id, endedAt }: Handle): void {
  writer.varint(lease);
  writer.wide(id);
  writer.varint(endedAt);
}
