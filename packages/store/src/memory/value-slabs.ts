import { SlabPool } from "../bytes/slab-pool.js";
import type { Slab } from "../bytes/slab-pool.js";

const SLAB_BYTES = 64 * 1024;
/** Unused slabs are kept in reserve up to this share of the total. */
const SPARE_SHARE = 1 / 4;
/** A larger value gets a slab of its own, so that at most this much of a shared one is left unused. */
const SHARED_BYTES_MAX = SLAB_BYTES / 8;

/** A slab that is being filled, with its number and the bytes used. */
class Filling {
  slab: Slab;
  number = 0;
  used = 0;

  constructor(slab: Slab) {
    this.slab = slab;
  }
}

/** Where a value was put. */
export interface Place {
  /** The slab's number, 1 or more. */
  readonly slab: number;
  readonly start: number;
}

/**
 * Holds values in slabs of bytes, each written once from the front. When there are too many, the oldest slab
 * is evicted whole. So eviction costs nothing, and the limit counts dead space too. A value that is still
 * being read is copied forward in time (see `isOld`).
 *
 * Written values and read values fill separate slabs. A memtable keeps its slabs alive after their eviction,
 * and this way it holds no more than was written since the last checkpoint, however much is read. A slab is
 * reused once it has no holder, unless a part of it was handed out.
 */
export class ValueSlabs {
  readonly #bytesMax: number;
  readonly #pool: SlabPool;
  readonly #slabs = new Map<number, Slab>();
  #first = 1;
  #next = 1;
  #bytes = 0;
  readonly #written: Filling;
  readonly #read: Filling;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#pool = new SlabPool({ spareBytesMax: SPARE_SHARE * bytesMax });
    this.#written = new Filling(this.#pool.take(0));
    this.#read = new Filling(this.#pool.take(0));
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Reserves up to `bytes` at `slab.bytes[used]`. The caller writes there, and then calls `take`. */
  reserve(bytes: number): { readonly slab: Slab; readonly used: number } {
    if (bytes > SHARED_BYTES_MAX) return { slab: this.#pool.take(bytes), used: 0 };
    return this.#withRoom(this.#written, bytes);
  }

  /** Takes what was reserved last, up to `end`. Returns the slab's number, 1 or more. */
  take(slab: Slab, end: number): number {
    if (slab !== this.#written.slab) return this.#addOwn(slab);
    this.#written.used = end;
    return this.#written.number;
  }

  /** Copies a value that was read, so that it does not hold on to memory of its own. */
  copy(source: Buffer, start: number, end: number): Place {
    const bytes = end - start;
    if (bytes > SHARED_BYTES_MAX) {
      const slab = this.#pool.take(bytes);
      source.copy(slab.bytes, 0, start, end);
      return { slab: this.#addOwn(slab), start: 0 };
    }
    const filling = this.#withRoom(this.#read, bytes);
    const place = { slab: filling.number, start: filling.used };
    source.copy(filling.slab.bytes, filling.used, start, end);
    filling.used += bytes;
    return place;
  }

  /** Returns a slab's bytes unless it was evicted. These bytes never change. */
  get(number: number): Buffer | undefined {
    const slab = this.#slabs.get(number);
    if (slab === undefined) return undefined;
    slab.isLent = true;
    return slab.bytes;
  }

  /** Keeps the slab's bytes valid until `release`, even after its eviction. */
  hold(slab: Slab): void {
    slab.holders += 1;
  }

  release(slab: Slab): void {
    this.#pool.release(slab);
  }

  /**
   * Whether the slab is in the older half, where values in use should be copied forward. A single slab is not
   * old.
   */
  isOld(number: number): boolean {
    return 2 * number < this.#first + this.#next - 1;
  }

  #withRoom(filling: Filling, bytes: number): Filling {
    if (filling.used + bytes > filling.slab.bytes.length) {
      this.release(filling.slab);
      filling.slab = this.#pool.take(SLAB_BYTES);
      filling.used = 0;
      filling.number = this.#add(filling.slab);
    } else if (filling.number < this.#first) {
      // The slab was evicted while it was being filled. Its free part is used under a new number.
      filling.number = this.#add(filling.slab);
    }
    return filling;
  }

  /** Adds a slab that is complete. */
  #addOwn(slab: Slab): number {
    const number = this.#add(slab);
    this.release(slab);
    return number;
  }

  #add(slab: Slab): number {
    const number = this.#next;
    this.#next += 1;
    this.#slabs.set(number, slab);
    this.hold(slab);
    this.#bytes += slab.bytes.length;
    while (this.#bytes > this.#bytesMax && this.#first < number) {
      const oldest = this.#slabs.get(this.#first) as Slab;
      this.#bytes -= oldest.bytes.length;
      this.#slabs.delete(this.#first);
      this.#first += 1;
      this.release(oldest);
    }
    return number;
  }
}
