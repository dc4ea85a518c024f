const NO_BYTES = new Uint8Array();

/** Reads the output of a `ByteWriter`. On malformed input it throws the error created by `error`. */
export class ByteReader {
  bytes: Uint8Array = NO_BYTES;
  at = 0;
  #from = 0;
  #to = 0;
  readonly #error: (message: string) => Error;

  constructor(error: (message: string) => Error) {
    this.#error = error;
  }

  /** Starts reading bytes[from, to). */
  open(bytes: Uint8Array, from = 0, to = bytes.length): void {
    this.bytes = bytes;
    this.at = from;
    this.#from = from;
    this.#to = to;
  }

  get isAtEnd(): boolean {
    return this.at >= this.#to;
  }

  byte(): number {
    if (this.at >= this.#to) throw this.#error(`the input ends after ${this.#to - this.#from} bytes`);
    this.at += 1;
    return this.bytes[this.at - 1] ?? 0;
  }

  varint(): number {
    let byte = this.byte();
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    let unit = 0x80;
    do {
      byte = this.byte();
      value += (byte & 0x7f) * unit;
      unit *= 0x80;
    } while (byte >= 0x80 && unit < 2 ** 56);
    if (byte >= 0x80 || !Number.isSafeInteger(value)) {
      throw this.#error(`the number that ends at byte ${this.at - this.#from} is above 2^53 - 1`);
    }
    return value;
  }

  uint48(): number {
    let low = 0;
    for (let shift = 0; shift < 32; shift += 8) low |= this.byte() << shift;
    const high = this.byte() + this.byte() * 0x100;
    // V8 computes `high * 2 ** 32` as a double even if `high` is 0, and doubles slow down later arithmetic. Small
    // values therefore skip the multiplication.
    return high === 0 ? low >>> 0 : high * 2 ** 32 + (low >>> 0);
  }

  wide(): bigint {
    return (BigInt(this.varint()) << 32n) | BigInt(this.varint());
  }

  signed(): number {
    return this.byte() === 0 ? this.varint() : -this.varint();
  }

  /** Returns a view into the input, not a copy. */
  blob(): Uint8Array {
    const length = this.skipBlob();
    return this.bytes.subarray(this.at - length, this.at);
  }

  text(): string {
    return this.list(() => String.fromCharCode(this.varint())).join("");
  }

  /** Reads a count, and then that many items. */
  list<Item>(read: (reader: ByteReader) => Item): Item[] {
    const items: Item[] = [];
    for (let left = this.varint(); left > 0; left--) items.push(read(this));
    return items;
  }

  /** Skips a blob and returns its length. Afterwards the blob's bytes end at `at`. */
  skipBlob(): number {
    const length = this.varint();
    if (length > this.#to - this.at) {
      const at = this.at - this.#from;
      const bytes = this.#to - this.#from;
      throw this.#error(`a field of ${length} bytes does not fit at byte ${at} of ${bytes}`);
    }
    this.at += length;
    return length;
  }

  end(): void {
    const left = this.#to - this.at;
    if (left > 0) throw this.#error(`${left} extra bytes at byte ${this.at - this.#from}`);
  }

  fail(message: string): never {
    throw this.#error(message);
  }
}
