import { PACK_REVISIONS } from "../record/change-place.js";

/** A bit for each of the revisions from one on, where a pack begins: a byte for each pack. */
export class RevisionBits {
  readonly #from: number;
  readonly #bytes: Uint8Array;

  constructor(from: number, to: number) {
    this.#from = from;
    this.#bytes = new Uint8Array(Math.ceil((to - from) / PACK_REVISIONS));
  }

  add(revision: number): void {
    const at = revision - this.#from;
    this.#bytes[at >>> 3] = (this.#bytes[at >>> 3] ?? 0) | (1 << (at & 7));
  }

  /** All of the pack that begins with the revision. */
  addPack(first: number): void {
    this.#bytes[(first - this.#from) >>> 3] = 0xff;
  }

  has(revision: number): boolean {
    const at = revision - this.#from;
    return at >= 0 && ((this.#bytes[at >>> 3] ?? 0) & (1 << (at & 7))) !== 0;
  }

  /** Those of the pack that begins with the revision. */
  ofPack(first: number): number {
    return this.#bytes[(first - this.#from) >>> 3] ?? 0;
  }
}
