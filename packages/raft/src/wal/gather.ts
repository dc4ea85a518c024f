const ARENA_BYTES = 256 * 1024;

/** Up to this size, a copy is cheaper than one more `writev` buffer (docs/internals/decisions/0003-log-io.md). */
export const COPY_BYTES_MAX = 1024;

/** Collects the buffers of one `writev`. Small pieces are copied into a reusable arena. Large pieces are not copied. */
export class Gather {
  readonly #first = Buffer.allocUnsafeSlow(ARENA_BYTES);
  #arena = this.#first;
  /** The arena's bytes in [#from, #to) have not been added to #buffers yet. */
  #from = 0;
  #to = 0;
  #buffers: Buffer[] = [];

  /** Reserves space in the arena, which the caller must fill before the write starts. */
  reserve(bytes: number): Buffer {
    if (this.#to + bytes > this.#arena.length) {
      this.#flush();
      this.#arena = Buffer.allocUnsafeSlow(Math.max(bytes, ARENA_BYTES));
      this.#from = 0;
      this.#to = 0;
    }
    const reserved = this.#arena.subarray(this.#to, this.#to + bytes);
    this.#to += bytes;
    return reserved;
  }

  add(piece: Buffer): void {
    if (piece.length <= COPY_BYTES_MAX) {
      this.reserve(piece.length).set(piece);
    } else {
      this.#flush();
      this.#buffers.push(piece);
    }
  }

  /** Returns the pieces in order. The write must finish before the next `reserve` or `add` reuses the arena. */
  take(): Buffer[] {
    this.#flush();
    const buffers = this.#buffers;
    this.#buffers = [];
    this.#arena = this.#first;
    this.#from = 0;
    this.#to = 0;
    return buffers;
  }

  #flush(): void {
    if (this.#to > this.#from) this.#buffers.push(this.#arena.subarray(this.#from, this.#to));
    this.#from = this.#to;
  }
}
