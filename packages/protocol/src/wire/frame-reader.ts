/**
 * Reads a frame from front to back, for those whose layout is known beforehand: no array is made of what is only looked at, and
 * the bytes are walked once. Whatever is not as expected, also the end of the bytes, answers -1 or null, and stays so
 * to the end: the general decoder then says what is wrong with it, if anything is.
 */
export class FrameReader {
  /** What is read. */
  readonly frame: Buffer;
  #at = 0;
  /** Where the bytes begin that were read last. */
  from = 0;
  #failed = false;

  constructor(bytes: Buffer) {
    this.frame = bytes;
  }

  /** Everything was as expected, and nothing is left. */
  get isWhole(): boolean {
    return !this.#failed && this.#at === this.frame.length;
  }

  /** Something was not as expected. */
  get hasFailed(): boolean {
    return this.#failed;
  }

  /** Whether an array begins here; one of more than 65,535 elements is not looked for. */
  get isAtArray(): boolean {
    const token = this.frame[this.#at] ?? 0;
    return (token >= 0x90 && token < 0xa0) || token === 0xdc;
  }

  /** The elements of the array that begins here; -1: there is none. */
  array(): number {
    const bytes = this.frame;
    const token = bytes[this.#at] ?? 0;
    if (token >= 0x90 && token < 0xa0) {
      this.#at += 1;
      return token - 0x90;
    }
    if (token !== 0xdc || this.#at + 3 > bytes.length) return this.#fail();
    const length = ((bytes[this.#at + 1] as number) << 8) | (bytes[this.#at + 2] as number);
    this.#at += 3;
    return length;
  }

  /** Passes over a nil, if there is one. */
  nil(): boolean {
    if (this.frame[this.#at] !== 0xc0) return false;
    this.#at += 1;
    return true;
  }

  boolean(): boolean {
    const token = this.frame[this.#at];
    if (token === 0xc2 || token === 0xc3) this.#at += 1;
    else this.#fail();
    return token === 0xc3;
  }

  /** A whole number from 0 to 2^53 - 1; -1: there is none. */
  count(): number {
    const bytes = this.frame;
    const at = this.#at;
    const token = bytes[at] ?? 0xc1;
    if (token < 0x80) {
      this.#at = at + 1;
      return token;
    }
    const size = token === 0xcc ? 1 : token === 0xcd ? 2 : token === 0xce ? 4 : token === 0xcb ? 8 : 0;
    if (size === 0 || at + 1 + size > bytes.length) return this.#fail();
    this.#at = at + 1 + size;
    if (size === 8) {
      const value = bytes.readDoubleBE(at + 1);
      return Number.isSafeInteger(value) && value >= 0 ? value : this.#fail();
    }
    let value = 0;
    for (let index = at + 1; index < this.#at; index += 1) value = value * 256 + (bytes[index] as number);
    return value;
  }

  /** A view of at most `max` bytes (J); null: there are none, or more. */
  bytes(max: number): Buffer | null {
    return this.pass(max) ? this.frame.subarray(this.from, this.#at) : null;
  }

  /** Passes over at most `max` bytes, which lie in [from, at) then. False: there are none, or more. */
  pass(max: number): boolean {
    const bytes = this.frame;
    const at = this.#at;
    const token = bytes[at];
    const size = token === 0xc4 ? 1 : token === 0xc5 ? 2 : token === 0xc6 ? 4 : 0;
    const from = at + 1 + size;
    let length = 0;
    for (let index = at + 1; index < from; index += 1) length = length * 256 + (bytes[index] ?? 0);
    if (size === 0 || length > max || from + length > bytes.length) {
      this.#failed = true;
      return false;
    }
    this.from = from;
    this.#at = from + length;
    return true;
  }

  /** Bytes that were not read yet. */
  get left(): number {
    return this.frame.length - this.#at;
  }

  /** Where the reader is. */
  get at(): number {
    return this.#at;
  }

  #fail(): -1 {
    this.#failed = true;
    return -1;
  }
}
