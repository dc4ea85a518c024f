const SCRATCH_BYTES = 256;

/**
 * A reusable buffer for callers that copy its contents immediately. The last view is cached, because the next caller
 * usually needs the same length, and creating a view costs more than copying a key.
 */
export class Scratch {
  #bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  view: Buffer = this.#bytes;
  /** The buffer behind `view`. It is kept here because reading `view.buffer` is slow. */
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
