/** Requests and watches up to this size are not counted. The limits on their number already bound their memory. */
const USUAL_BYTES = 1024;
/** Every client may use this many bytes, regardless of what other clients use. */
const CLIENT_BYTES_MIN = 256 * 1024;

/** Counts the bytes of keys, names and values that the node holds for requests in progress and for watches (C7). */
export class KeptBytes {
  readonly bytesMax: number;
  bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  account(): KeptAccount {
    return new KeptAccount(this);
  }
}

/** Counts the bytes held for one client. A client gets at most half of the limit, so it cannot starve the others. */
export class KeptAccount {
  readonly #all: KeptBytes;
  #bytes = 0;

  constructor(all: KeptBytes) {
    this.#all = all;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get bytesMax(): number {
    return Math.floor(this.#all.bytesMax / 2);
  }

  /** Returns the reason why `bytes` more bytes do not fit, or null if they do. */
  whyNoRoom(bytes: number): string | null {
    const own = this.#bytes + bytes;
    if (bytes <= USUAL_BYTES || own <= CLIENT_BYTES_MIN) return null;
    const all = this.#all;
    if (own <= this.bytesMax && all.bytes + bytes <= all.bytesMax) return null;
    return `requests and watches hold ${all.bytes} bytes, ${this.#bytes} of them for this connection: --max-kept-bytes is ${all.bytesMax}, and one connection may use half`;
  }

  /** The caller must later call `give` with the same number. */
  take(bytes: number): void {
    if (bytes > USUAL_BYTES) this.#add(bytes);
  }

  give(bytes: number): void {
    if (bytes > USUAL_BYTES) this.#add(-bytes);
  }

  #add(bytes: number): void {
    this.#bytes += bytes;
    this.#all.bytes += bytes;
  }
}
