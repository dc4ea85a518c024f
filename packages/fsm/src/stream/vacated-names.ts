import { tunable } from "@raftkv/base";
import { nameOf } from "../bytes/bytes.js";

/** A stream with fewer chunks than this is not remembered, since scanning its tombstones takes only milliseconds. */
const LONG_CHUNKS = tunable(1_000, [1]);
const NAMES_MAX = 4_096;

/**
 * Remembers the names of large deleted streams, whose key ranges are known to hold no ordinary keys. Creating a stream
 * normally scans its range for such keys. Here the scan would cross many tombstones and delay all later entries, so it
 * is skipped. A name is forgotten when an ordinary key is written in its range. The cache is not replicated, since the
 * scan would give the same answer (F1).
 */
export class VacatedNames {
  /** Oldest first. A name is kept even if a new stream reuses it, because the old stream's tombstones remain. */
  readonly #names = new Set<string>();

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  has(name: Uint8Array): boolean {
    return this.#names.has(nameOf(name));
  }

  /** Called when a stream is removed. `chunks` is the number of its chunks that were deleted. */
  add(name: Uint8Array, chunks: number): void {
    if (chunks < LONG_CHUNKS) return;
    this.#names.add(nameOf(name));
    const [oldest = ""] = this.#names;
    if (this.#names.size > NAMES_MAX) this.#names.delete(oldest);
  }

  /** Must be called before an ordinary key is written. */
  writing(key: Uint8Array): void {
    const nameBytes = this.isEmpty ? 0 : key.indexOf(0);
    if (nameBytes > 0) this.#names.delete(nameOf(key.subarray(0, nameBytes)));
  }
}
