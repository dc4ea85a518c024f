/** The size of the largest pooled slab. Larger slabs are rare, and are allocated at their exact size. */
const POOLED_BYTES_MAX = 512 * 1024;

export interface Slab {
  readonly bytes: Buffer;
  /** The reference count. */
  holders: number;
  /** True if a view of the slab was given to a caller, who may keep it indefinitely. Such a slab is never reused. */
  isLent: boolean;
}

/**
 * Recycles slabs by reference counting. Slabs live long enough to reach V8's old space, so without the pool, V8 would
 * run a full garbage collection for every 64 MiB of slabs allocated.
 */
export class SlabPool {
  readonly #spareBytesMax: number;
  /** Unused slabs, by size. */
  readonly #spares = new Map<number, Slab[]>();
  #spareBytes = 0;

  constructor(options: { readonly spareBytesMax: number }) {
    this.#spareBytesMax = options.spareBytesMax;
  }

  /** Returns a slab of at least `bytes` with a reference count of 1. */
  take(bytes: number): Slab {
    const size = bytes > POOLED_BYTES_MAX ? bytes : roundedUp(bytes);
    const spare = this.#takeSpare(size);
    if (spare === undefined) return { bytes: Buffer.allocUnsafeSlow(size), holders: 1, isLent: false };
    spare.holders = 1;
    return spare;
  }

  release(slab: Slab): void {
    slab.holders -= 1;
    const size = slab.bytes.length;
    if (slab.holders > 0 || slab.isLent || size === 0 || size > POOLED_BYTES_MAX) return;
    // If the pool is full, drop spares of other sizes first, because those sizes may no longer be in use.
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

  #dropOthers(size: number): void {
    const keptMax = this.#spareBytesMax - size;
    for (const [other, spares] of this.#spares) {
      if (other === size) continue;
      while (spares.length > 0 && this.#spareBytes > keptMax) this.#takeSpare(other);
    }
  }
}

/** Rounds up to one of eight size classes per power of two, which wastes at most a ninth of a slab. */
function roundedUp(bytes: number): number {
  // The highest set bit is bit 31 - clz32, and the step is an eighth of its value.
  const step = 1 << Math.max(0, 28 - Math.clz32(bytes));
  return Math.ceil(bytes / step) * step;
}
