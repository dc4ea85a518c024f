const NOTHING = Buffer.alloc(0);

/** A FIFO of bytes. Input is copied, so no socket chunk is pinned. Bytes are never overwritten, so views stay valid. */
export class ByteQueue {
  #bytes = NOTHING;
  #from = 0;
  #to = 0;

  get length(): number {
    return this.#to - this.#from;
  }

  get capacity(): number {
    return this.#bytes.length;
  }

  /** Pass the queue's final length as `expectedBytes`, if known, to avoid over-allocation. */
  append(bytes: Buffer, from: number, to: number, expectedBytes = Infinity): void {
    if (to - from > this.#bytes.length - this.#to) {
      const { length } = this;
      const larger = Buffer.allocUnsafeSlow(
        Math.max(length + to - from, Math.min(2 * length, expectedBytes)),
      );
      this.#bytes.copy(larger, 0, this.#from, this.#to);
      this.#bytes = larger;
      this.#from = 0;
      this.#to = length;
    }
    this.#to += bytes.copy(this.#bytes, this.#to, from, to);
  }

  view(): Buffer {
    return this.#bytes.subarray(this.#from, this.#to);
  }

  drop(bytes: number): void {
    this.#from += bytes;
    if (this.#from === this.#to) this.clear();
  }

  clear(): void {
    this.#bytes = NOTHING;
    this.#from = 0;
    this.#to = 0;
  }
}
