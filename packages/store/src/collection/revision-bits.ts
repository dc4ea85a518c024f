import { PACK_REVISIONS } from "../record/change-ref.js";

/** A bitmap of the revisions in [from, to). `from` must be a multiple of 8, the number of revisions in a pack. */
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

  addPack(first: number): void {
    this.#bytes[(first - this.#from) >>> 3] = 0xff;
  }

  has(revision: number): boolean {
    const at = revision - this.#from;
    return at >= 0 && ((this.#bytes[at >>> 3] ?? 0) & (1 << (at & 7))) !== 0;
  }

  ofPack(first: number): number {
    return this.#bytes[(first - this.#from) >>> 3] ?? 0;
  }
}
