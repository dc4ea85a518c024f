// The frame decoder (C6). It accepts only a subset of MessagePack: nil, booleans, integers, float 64, str, bin and
// arrays. A frame therefore cannot define records (which msgpackr compiles into functions), build maps or extension
// types, overflow the stack by nesting, or claim an array larger than itself.
import { ProtocolError } from "../errors.js";
import { unpackr } from "./msgpackr.js";
import { describe } from "./values.js";

/**
 * The maximum nesting of arrays. A transaction that exceeds TXN_DEPTH_MAX by one level still fits, so it gets an
 * ordinary error reply instead of making its whole frame invalid.
 */
const DEPTH_MAX = 16;
/** Only arrays up to this length are preallocated, so that a false length cannot waste memory. */
const RESERVED_ELEMENTS_MAX = 16;

/**
 * Decodes a frame, which must be an array. Byte strings are views into `bytes`, so copy any that you retain (J).
 * @throws {ProtocolError} if the frame is malformed or contains more than `valuesMax` values.
 */
export function unpackArray(bytes: Buffer, valuesMax = Infinity): readonly unknown[] {
  const reader = new FrameReader(bytes, valuesMax);
  const frame = reader.values(reader.frameHead(), 1);
  reader.end();
  return frame;
}

/** Reads a frame in a single pass. Every method throws a `ProtocolError` on malformed or unsupported data. */
export class FrameReader {
  readonly frame: Buffer;
  #at = 0;
  #valueCount = 0;
  readonly #valuesMax: number;

  /** @param valuesMax limits the total number of array elements, since each may cost an allocation (C5). */
  constructor(frame: Buffer, valuesMax = Infinity) {
    this.frame = frame;
    this.#valuesMax = valuesMax;
  }

  get at(): number {
    return this.#at;
  }

  /** Reads the header of the outermost array and returns its length. */
  frameHead(): number {
    const length = this.arrayHead();
    if (length >= 0) return length;
    throw new ProtocolError(`a frame is an array, this is ${describe(this.value(0))}`);
  }

  /** Reads an array header and returns its length. Returns -1, consuming nothing, if the next value is not an array. */
  arrayHead(): number {
    const token = this.frame[this.#at] ?? 0;
    // The tokens 0x90 to 0x9f contain the length. After 0xdc it follows in 2 bytes, and after 0xdd in 4.
    if ((token < 0x90 || token >= 0xa0) && token !== 0xdc && token !== 0xdd) return -1;
    this.#at += 1;
    const length = token < 0xa0 ? token - 0x90 : this.#readUnsigned(token === 0xdc ? 2 : 4);
    const bytesLeft = this.frame.length - this.#at;
    if (length > bytesLeft)
      throw new ProtocolError(`an array claims ${length} elements, ${bytesLeft} bytes are left`);
    this.#valueCount += length;
    if (this.#valueCount > this.#valuesMax)
      throw new ProtocolError(`more than ${this.#valuesMax} values are in the frame`);
    return length;
  }

  /** Skips a byte string and returns the offset of its contents, or -1 if the next value is not a byte string. */
  passBytes(): number {
    const token = this.frame[this.#at] ?? 0;
    // After the tokens 0xc4, 0xc5 and 0xc6, the length follows in 1, 2 and 4 bytes respectively.
    if (token < 0xc4 || token > 0xc6) return -1;
    this.#at += 1;
    return this.#advance(this.#readUnsigned(1 << (token - 0xc4)));
  }

  /** Skips to `offset` after the caller has decoded that part of the frame itself. */
  passTo(offset: number): void {
    this.#advance(offset - this.#at);
  }

  /** Reads the next `length` values at nesting level `depth`. */
  values(length: number, depth: number): unknown[] {
    // oxlint-disable-next-line unicorn/no-new-array -- the first push would reserve 17 places, for each request and reply
    const items = length <= RESERVED_ELEMENTS_MAX ? new Array<unknown>(length) : [];
    for (let index = 0; index < length; index += 1) items[index] = this.value(depth);
    return items;
  }

  /** Reads the next value at nesting level `depth`. */
  value(depth: number): unknown {
    const token = this.frame[this.#at];
    if (token === undefined) throw cutShort();
    // Most values are integers. They are handled here so that V8 can inline this path.
    if (token < 0x80) {
      this.#at += 1;
      return token;
    }
    if (token < 0xcc || token > 0xce) return this.#otherValue(token, depth);
    this.#at += 1;
    return this.#readUnsigned(1 << (token - 0xcc)); // uint 8 to 32
  }

  end(): void {
    const bytesLeft = this.frame.length - this.#at;
    if (bytesLeft > 0) throw new ProtocolError(`${bytesLeft} extra bytes follow the end of the frame`);
  }

  #otherValue(token: number, depth: number): unknown {
    const from = this.passBytes();
    if (from >= 0) return this.frame.subarray(from, this.#at);
    const length = this.arrayHead();
    if (length < 0) return this.#scalar(token);
    if (depth === DEPTH_MAX) throw new ProtocolError(`arrays are nested deeper than ${DEPTH_MAX}`);
    return this.values(length, depth + 1);
  }

  #scalar(token: number): unknown {
    const start = this.#at;
    this.#at += 1;
    switch (token) {
      case 0xc0:
        return null;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xcb: // float 64
        return this.frame.readDoubleBE(this.#advance(8));
      default:
        this.#advance(this.#bytesOfRareScalar(token));
        return unpackr.unpack(this.frame, { start, end: this.#at });
    }
  }

  /** Returns the size of a string or rare number format, which msgpackr then decodes. Puts and gets use neither. */
  #bytesOfRareScalar(token: number): number {
    if (token >= 0xe0) return 0; // small negative numbers
    if (token >= 0xa0 && token < 0xc0) return token - 0xa0; // short str
    if (token === 0xcf) return 8; // uint 64
    if (token >= 0xd0 && token <= 0xd3) return 1 << (token - 0xd0); // int 8 to 64
    if (token >= 0xd9 && token <= 0xdb) return this.#readUnsigned(1 << (token - 0xd9)); // str 8 to 32
    throw new ProtocolError(
      `byte 0x${token.toString(16)} at ${this.#at - 1} begins nothing that this protocol uses`,
    );
  }

  #readUnsigned(size: number): number {
    const { frame } = this;
    const at = this.#advance(size);
    const first = frame[at] as number;
    if (size === 1) return first;
    const high = (first << 8) | (frame[at + 1] as number);
    return size === 2
      ? high
      : high * 0x10000 + (((frame[at + 2] as number) << 8) | (frame[at + 3] as number));
  }

  /** Consumes `size` bytes and returns the offset of the first. */
  #advance(size: number): number {
    const from = this.#at;
    if (from + size > this.frame.length) throw cutShort();
    this.#at = from + size;
    return from;
  }
}

function cutShort(): ProtocolError {
  return new ProtocolError("the frame is cut short");
}
