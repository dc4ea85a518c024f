/** A larger slab is rare, and is made to measure. */
const POOLED_BYTES_MAX = 512 * 1024;

/** A piece of memory that keys, headers and values lie in. */
export interface Slab {
  readonly bytes: Buffer;
  /** How many count on what stands in it. */
  holders: number;
  /** Somebody else got to see a part of it, and nobody knows for how long: it is never written over. */
  isLent: boolean;
}

/**
 * Memory that is used again once nobody counts on it. Otherwise V8 has to find out: a slab lives for seconds, long enough to get into the old space, where 64 MiB of them bring
 * a collection of the whole heap.
 */
export class SlabPool {
  readonly #spareBytesMax: number;
  /** Unused slabs by their size. */
  readonly #spares = new Map<number, Slab[]>();
  #spareBytes = 0;

  constructor(options: { readonly spareBytesMax: number }) {
    this.#spareBytesMax = options.spareBytesMax;
  }

  /** One of at least `bytes`, which the caller holds. */
  take(bytes: number): Slab {
    const size = bytes > POOLED_BYTES_MAX ? bytes : roundedUp(bytes);
    const spare = this.#takeSpare(size);
    if (spare === undefined) return { bytes: Buffer.allocUnsafeSlow(size), holders: 1, isLent: false };
    spare.holders = 1;
    return spare;
  }

  /** To be called once by each who held it. */
  release(slab: Slab): void {
    slab.holders -= 1;
    const size = slab.bytes.length;
    if (slab.holders > 0 || slab.isLent || size === 0 || size > POOLED_BYTES_MAX) return;
    // Sizes that nobody asks for any more must not keep the room from those that are in use.
    if (this.#spareBytes + size > this.#spareBytesMax) this.#dropOthers(size);
    if (this.#spareBytes + size > this.#spareBytesMax) return;
    this.#spareBytes += size;
    const spares = this.#spares.get(size);
    if (spares === undefined) this.#spares.set(size, [slab]);
    else spares.push(slab);
  }

  #takeSpare(size: number): Slab | undefined {
    const spare = this.#spares.get(size)?.pop();
    if (spare !== undefined) this.#spareBytes -= size;
    return spare;
  }

  /** Drops spares of other sizes until one of `size` has room. */
  #dropOthers(size: number): void {
    const keptMax = this.#spareBytesMax - size;
    for (const [other, spares] of this.#spares) {
      if (other === size) continue;
      while (spares.length > 0 && this.#spareBytes > keptMax) this.#takeSpare(other);
    }
  }
}

/** Each doubling has eight sizes, so that values of about one size share their slabs and leave at most a ninth unused. */
function roundedUp(bytes: number): number {
  const step = 1 << Math.max(0, 28 - Math.clz32(bytes));
  return Math.ceil(bytes / step) * step;
}
