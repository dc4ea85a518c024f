import { createHash } from "node:crypto";

const SECTOR_BYTES = 512;

/**
 * The optional trailer of a snapshot file: zero padding to a multiple of 512 bytes, then the SHA-256 of all preceding
 * bytes. `etcdctl snapshot save` rejects a file without it.
 */
export class EtcdTrailer {
  readonly #hash = createHash("sha256");
  #bytes = 0;

  add(bytes: Uint8Array): void {
    this.#hash.update(bytes);
    this.#bytes += bytes.length;
  }

  bytes(): Buffer {
    const zeros = Buffer.alloc((SECTOR_BYTES - (this.#bytes % SECTOR_BYTES)) % SECTOR_BYTES);
    return Buffer.concat([zeros, this.#hash.copy().update(zeros).digest()]);
  }
}
