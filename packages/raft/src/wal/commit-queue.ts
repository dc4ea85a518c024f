import { tunable } from "@raftkv/base";
import type { Append } from "./appender.js";

/** Caps the batch size, so that a large write does not delay a sync for long. */
const BATCH_BYTES = tunable(4 * 1024 * 1024, [256]);

/**
 * The appends that are not yet durable, in order. `snapshot` selects the next batch, but only `commit` removes it from
 * the queue, so a failed write loses nothing (W1).
 */
export class CommitQueue {
  readonly #bytesMax: number;
  #waiting: Append[] = [];
  #taken: Append[] = [];
  #bytes = 0;

  constructor(segmentBytes: number) {
    this.#bytesMax = Math.min(BATCH_BYTES, segmentBytes / 2);
  }

  get length(): number {
    return this.#waiting.length + this.#taken.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  push(append: Append): void {
    this.#waiting.push(append);
    this.#bytes += append.bytes;
  }

  /** Selects the next batch: as many waiting appends as fit, and at least one. */
  snapshot(): readonly Append[] {
    let count = 0;
    for (let bytes = 0; count < this.#waiting.length; count += 1) {
      bytes += this.#waiting[count]?.bytes ?? 0;
      if (bytes > this.#bytesMax && count > 0) break;
    }
    if (count === this.#waiting.length) {
      this.#taken = this.#waiting;
      this.#waiting = [];
    } else {
      this.#taken = this.#waiting.splice(0, count);
    }
    return this.#taken;
  }

  /** Removes and returns the selected appends once they are on disk. */
  commit(): readonly Append[] {
    const taken = this.#taken;
    this.#taken = [];
    for (const append of taken) this.#bytes -= append.bytes;
    return taken;
  }
}
