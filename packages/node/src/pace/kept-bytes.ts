/** A request or a watch of this size is bounded well enough by the limits on their numbers, and is not counted. */
const USUAL_BYTES = 1024;
/** A client may keep this much whatever the others keep. */
const CLIENT_BYTES_MIN = 256 * 1024;

/** Counts the keys, names and values that the node keeps for all requests under way and all watches (C7). */
export class KeptBytes {
  readonly bytesMax: number;
  bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Opens the account of one client. */
  account(): KeptAccount {
    return new KeptAccount(this);
  }
}

/** Counts the bytes that one client keeps. A client gets half of the limit at most, so that it cannot shut the others out. */
export class KeptAccount {
  readonly #all: KeptBytes;
  #bytes = 0;

  constructor(all: KeptBytes) {
    this.#all = all;
  }

  get bytesMax(): number {
    return Math.floor(this.#all.bytesMax / 2);
  }

  /** Says why so many more bytes cannot be kept; null if they can. */
  whyNoRoom(bytes: number): string | null {
    const own = this.#bytes + bytes;
    if (bytes <= USUAL_BYTES || own <= CLIENT_BYTES_MIN) return null;
    const all = this.#all;
    if (own <= this.bytesMax && all.bytes + bytes <= all.bytesMax) return null;
    return `requests and watches keep ${all.bytes} bytes, ${this.#bytes} of them this connection's: --max-kept-bytes is ${all.bytesMax}, and a connection gets half`;
  }

  /** `give` must follow with the same number. */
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
