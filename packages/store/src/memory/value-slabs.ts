import { SlabPool } from "../bytes/slab-pool.js";
import type { Slab } from "../bytes/slab-pool.js";

const SLAB_BYTES = 64 * 1024;
/** Of what is held in all, what is kept in reserve at most while less is needed. */
const SPARE_SHARE = 1 / 4;
/** A larger value gets a slab of its own, so that at most this much of a shared one is left unused. */
const SHARED_BYTES_MAX = SLAB_BYTES / 8;

/** A slab that is being filled, its number, and how far it is. */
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
 * Values in memory: slabs of bytes that are written once, from the front. When there are too many the oldest one goes as a whole. So it costs
 * nothing to evict, memory is bounded in bytes with dead space counted, and what is read again is copied in time, see `isOld`.
 *
 * What is written and what is read fill slabs of their own. An unsettled version holds on to its slab longer than that is counted here, but
 * together they hold no more than was written since the last checkpoint, however much is read meanwhile. A slab that nobody holds any more, and of which nobody saw a part, is
 * filled again.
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
    this.#pool = new SlabPool({ slabBytes: SLAB_BYTES, spareBytesMax: SPARE_SHARE * bytesMax });
    this.#written = new Filling(this.#pool.ofOwn(0));
    this.#read = new Filling(this.#pool.ofOwn(0));
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Room for a record of up to `bytes`, at `slab.bytes[used]`, to be written there. It is taken by the `take` that follows. */
  reserve(bytes: number): { readonly slab: Slab; readonly used: number } {
    if (bytes > SHARED_BYTES_MAX) return { slab: this.#pool.ofOwn(bytes), used: 0 };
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
      const slab = this.#pool.ofOwn(bytes);
      source.copy(slab.bytes, 0, start, end);
      return { slab: this.#addOwn(slab), start: 0 };
    }
    const filling = this.#withRoom(this.#read, bytes);
    const place = { slab: filling.number, start: filling.used };
    source.copy(filling.slab.bytes, filling.used, start, end);
    filling.used += bytes;
    return place;
  }

  /** What a slab that was taken before holds, while it is there. These bytes never change. */
  get(number: number): Buffer | undefined {
    const slab = this.#slabs.get(number);
    if (slab === undefined) return undefined;
    slab.isLent = true;
    return slab.bytes;
  }

  /** Counts on what stands in the slab from now on, until `release`, for longer than `get` finds it. */
  hold(slab: Slab): void {
    slab.holders += 1;
  }

  release(slab: Slab): void {
    this.#pool.release(slab);
  }

  /** It is in the older half: what is used of it is to be copied, or it goes with the rest. A single one is not old. */
  isOld(number: number): boolean {
    return 2 * number < this.#first + this.#next - 1;
  }

  #withRoom(filling: Filling, bytes: number): Filling {
    if (filling.used + bytes > filling.slab.bytes.length) {
      this.release(filling.slab);
      filling.slab = this.#pool.take();
      filling.used = 0;
      filling.number = this.#add(filling.slab);
    } else if (filling.number < this.#first) {
      // It went with the oldest. What is in it is not found any more, and the rest of it is as good as a new one.
      filling.number = this.#add(filling.slab);
    }
    return filling;
  }

  /** Adds one that nothing more is written to. */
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
