import { SlabPool } from "../bytes/slab-pool.js";
import type { Slab } from "../bytes/slab-pool.js";

const SLAB_BYTES = 64 * 1024;
/** Unused slabs are kept in reserve up to this share of the total. */
const SPARE_SHARE = 1 / 4;
/** A larger value gets its own slab. This limits the space wasted at the end of a shared slab. */
const SHARED_BYTES_MAX = SLAB_BYTES / 8;

/** A full cache takes only one in this many of the large values that are read. */
const LARGE_READS_PER_COPY = 16;

/** A shared slab that is being filled, with its number in the cache and the bytes used so far. */
class OpenSlab {
  slab: Slab;
  number = 0;
  used = 0;

  constructor(slab: Slab) {
    this.slab = slab;
  }
}

export interface SlabPosition {
  /** The slab's number, 1 or more. */
  readonly slab: number;
  readonly start: number;
}

/**
 * Caches values in append-only buffers, called slabs. When the cache is full, the oldest slab is evicted as a whole. To
 * keep popular values cached, readers copy a value to a newer slab when its slab gets old (see `isOld`).
 *
 * New writes and values read from disk go into separate slabs. A memtable keeps every slab with one of its writes in
 * memory until it is flushed, and values from disk should not be pinned along with them.
 *
 * An unreferenced slab is reused, unless a caller was given a view of it.
 */
export class ValueSlabs {
  readonly #bytesMax: number;
  readonly #pool: SlabPool;
  /** The cached slabs by number. They are numbered by age, and [#oldestNumber, #nextNumber) are present. */
  readonly #slabs = new Map<number, Slab>();
  #oldestNumber = 1;
  #nextNumber = 1;
  #bytes = 0;
  #largeReads = 0;
  readonly #forWrites: OpenSlab;
  readonly #forReads: OpenSlab;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#pool = new SlabPool({ spareBytesMax: SPARE_SHARE * bytesMax });
    this.#forWrites = new OpenSlab(this.#pool.take(0));
    this.#forReads = new OpenSlab(this.#pool.take(0));
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Reserves up to `bytes` at `slab.bytes[used]`. The caller writes there, and then calls `take`. */
  reserve(bytes: number): { readonly slab: Slab; readonly used: number } {
    if (bytes > SHARED_BYTES_MAX) return { slab: this.#pool.take(bytes), used: 0 };
    return this.#withCapacity(this.#forWrites, bytes);
  }

  /** Commits the last reservation up to offset `end`. Returns the slab's number, which is at least 1. */
  take(slab: Slab, end: number): number {
    if (slab !== this.#forWrites.slab) return this.#addDedicated(slab);
    this.#forWrites.used = end;
    return this.#forWrites.number;
  }

  /**
   * Returns whether a value that was read is worth a `copy`. Among more large values than fit, each copy would evict a
   * slab that only a full garbage collection frees. A popular value is soon taken all the same.
   */
  wants(bytes: number): boolean {
    if (bytes <= SHARED_BYTES_MAX || this.#bytes + 2 * bytes <= this.#bytesMax) return true;
    this.#largeReads = (this.#largeReads + 1) % LARGE_READS_PER_COPY;
    return this.#largeReads === 0;
  }

  /** Copies a value that was read from disk into the cache, so that its read buffer can be freed. */
  copy(source: Buffer, start: number, end: number): SlabPosition {
    const bytes = end - start;
    if (bytes > SHARED_BYTES_MAX) {
      const slab = this.#pool.take(bytes);
      source.copy(slab.bytes, 0, start, end);
      return { slab: this.#addDedicated(slab), start: 0 };
    }
    const openSlab = this.#withCapacity(this.#forReads, bytes);
    const position = { slab: openSlab.number, start: openSlab.used };
    source.copy(openSlab.slab.bytes, openSlab.used, start, end);
    openSlab.used += bytes;
    return position;
  }

  /** Returns a slab's bytes unless it was evicted. The caller may keep them, because a lent slab is never reused. */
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

  /** Returns true if the slab is in the older half of the cache. */
  isOld(number: number): boolean {
    return 2 * number < this.#oldestNumber + this.#nextNumber - 1;
  }

  /** Evicts the oldest slabs until the rest fit in `bytes`. The newest slab always stays. */
  evictDownTo(bytes: number): void {
    while (this.#bytes > bytes && this.#oldestNumber < this.#nextNumber - 1) {
      const oldest = this.#slabs.get(this.#oldestNumber) as Slab;
      this.#bytes -= oldest.bytes.length;
      this.#slabs.delete(this.#oldestNumber);
      this.#oldestNumber += 1;
      this.release(oldest);
    }
  }

  #withCapacity(openSlab: OpenSlab, bytes: number): OpenSlab {
    if (openSlab.used + bytes > openSlab.slab.bytes.length) {
      this.release(openSlab.slab);
      openSlab.slab = this.#pool.take(SLAB_BYTES);
      openSlab.used = 0;
      openSlab.number = this.#add(openSlab.slab);
    } else if (openSlab.number < this.#oldestNumber) {
      // The slab was evicted while it was being filled. Its free part is used under a new number.
      openSlab.number = this.#add(openSlab.slab);
    }
    return openSlab;
  }

  /** Adds a slab that holds one large value. The reference from `#pool.take` is released, so only the cache has one. */
  #addDedicated(slab: Slab): number {
    const number = this.#add(slab);
    this.release(slab);
    return number;
  }

  #add(slab: Slab): number {
    const number = this.#nextNumber;
    this.#nextNumber += 1;
    this.#slabs.set(number, slab);
    this.hold(slab);
    this.#bytes += slab.bytes.length;
    this.evictDownTo(this.#bytesMax);
    return number;
  }
}
