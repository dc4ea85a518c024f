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
  readonly #slabBytes: number;
  readonly #sparesMax: number;
  readonly #spares: Slab[] = [];

  constructor(options: { readonly slabBytes: number; readonly spareBytesMax: number }) {
    this.#slabBytes = options.slabBytes;
    this.#sparesMax = Math.floor(options.spareBytesMax / options.slabBytes);
  }

  /** One of the usual size, which the caller holds. */
  take(): Slab {
    const spare = this.#spares.pop();
    if (spare === undefined) return this.ofOwn(this.#slabBytes);
    spare.holders = 1;
    return spare;
  }

  /** One for what is too large to share; the caller holds it. */
  ofOwn(bytes: number): Slab {
    return { bytes: Buffer.allocUnsafeSlow(bytes), holders: 1, isLent: false };
  }

  /** To be called once by each who held it. */
  release(slab: Slab): void {
    slab.holders -= 1;
    if (slab.holders > 0 || slab.isLent || slab.bytes.length !== this.#slabBytes) return;
    if (this.#spares.length < this.#sparesMax) this.#spares.push(slab);
  }
}
