import { createHash } from "node:crypto";

const SECTOR_BYTES = 512;

/**
 * What may follow the last chunk of a saved snapshot: zeros up to a multiple of 512 bytes, and the SHA-256 of
 * all that. `etcdctl snapshot save` takes no file without it.
 */
export class EtcdTrailer {
  readonly #hash = createHash("sha256");
  #bytes = 0;

  /** Takes the next bytes of the file before the trailer. */
  add(bytes: Uint8Array): void {
    this.#hash.update(bytes);
    this.#bytes += bytes.length;
  }

  /** Returns the trailer that belongs behind the bytes so far. */
  bytes(): Buffer {
    const zeros = Buffer.alloc((SECTOR_BYTES - (this.#bytes % SECTOR_BYTES)) % SECTOR_BYTES);
    return Buffer.concat([zeros, this.#hash.copy().update(zeros).digest()]);
  }
}
