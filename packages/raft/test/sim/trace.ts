import { createHash } from "node:crypto";

const BUFFERED = 4096;

/** A running hash of all events. Two runs with the same trace behaved identically. */
export class Trace {
  readonly #hash = createHash("sha256");
  readonly #buffer = new Float64Array(BUFFERED);
  #used = 0;

  add(value: number): void {
    this.#buffer[this.#used] = value;
    this.#used += 1;
    if (this.#used === BUFFERED) this.#flush();
  }

  /** Finishes the trace, and returns it as 64 hex digits. */
  digest(): string {
    this.#flush();
    return this.#hash.digest("hex");
  }

  #flush(): void {
    const bytes = new Uint8Array(this.#buffer.buffer, 0, this.#used * Float64Array.BYTES_PER_ELEMENT);
    this.#hash.update(bytes);
    this.#used = 0;
  }
}
