const SCRATCH_BYTES = 256;

/**
 * Bytes that are written over again and again, for who copies them at once, and a view of the first of them: most often it has the length that is wanted
 * already, where a new one would take longer than a copy of a key.
 */
export class Scratch {
  #bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  view: Buffer = this.#bytes;
  /** What the view is of: asking the view itself takes longer than to make another. */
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
