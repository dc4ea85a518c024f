const SCRATCH_BYTES = 256;

/**
 * A reusable buffer for callers that copy its contents immediately. It caches the last view, because the next length is
 * usually the same and creating a view costs more than copying a key.
 */
export class Scratch {
  #bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  view: Buffer = this.#bytes;
  /** The buffer behind `view`. Reading `view.buffer` would be slower than creating a new view. */
  #viewed: Buffer = this.#bytes;

  take(length: number): Buffer {
    if (this.#bytes.length < length) this.#bytes = Buffer.allocUnsafeSlow(2 * length);
    if (this.view.length !== length || this.#viewed !== this.#bytes) {
      this.view = this.#bytes.subarray(0, length);
      this.#viewed = this.#bytes;
    }
    return this.view;
  }
}
