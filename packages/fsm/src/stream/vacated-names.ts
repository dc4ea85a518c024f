import { nameOf } from "../bytes/bytes.js";

/** Fewer deleted chunks than this are passed over in a few milliseconds. */
const LONG_CHUNKS = 1_000;
const NAMES_MAX = 4_096;

/**
 * The names of long streams that were deleted, below which no ordinary key was written since. A new stream of such a name needs no
 * scan over the deleted chunks, for which all later entries would wait. This is the replica's own knowledge, and a replica that
 * lacks it comes to the same answer by the scan (F1).
 */
export class VacatedNames {
  /** The oldest comes first. A name stays while a new stream has it, since the deleted chunks stay too. */
  readonly #names = new Set<string>();

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  has(name: Uint8Array): boolean {
    return this.#names.has(nameOf(name));
  }

  /** A stream is gone, after so many chunks of it were deleted. */
  add(name: Uint8Array, chunks: number): void {
    if (chunks < LONG_CHUNKS) return;
    this.#names.add(nameOf(name));
    const [oldest = ""] = this.#names;
    if (this.#names.size > NAMES_MAX) this.#names.delete(oldest);
  }

  /** To be called before an ordinary key may be written. */
  writing(key: Uint8Array): void {
    const nameBytes = this.isEmpty ? 0 : key.indexOf(0);
    if (nameBytes > 0) this.#names.delete(nameOf(key.subarray(0, nameBytes)));
  }
}
