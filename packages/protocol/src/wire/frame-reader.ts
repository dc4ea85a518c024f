// The one decoder of frames (C6). Only a small part of MessagePack travels: nil, booleans, whole numbers, float 64, str,
// bin, and arrays of these. So no frame can define records (which msgpackr compiles into functions), build maps or
// extension types, nest until the stack is full, or claim an array that is larger than itself.
import { Unpackr } from "msgpackr";
import { ProtocolError } from "../errors.js";
import { describe } from "./values.js";

/** What TXN_DEPTH_MAX transactions in each other take, and a little more, so that one that is too deep can be refused by itself. */
const DEPTH_MAX = 16;
/** Memory for a longer array is taken as its elements come, so that claiming one costs nothing. */
const RESERVED_ELEMENTS_MAX = 16;

/** It gets one text or number at a time. 64-bit integers are numbers, because every index and revision is exact below 2^53. */
const unpackr = new Unpackr({ useRecords: false, int64AsType: "number" });

/**
 * Decodes one frame, an array. Byte strings in it are views of `bytes`, not copies (J): who keeps one copies it.
 * @throws {ProtocolError} `bytes` is anything else, or has more than `valuesMax` values in it.
 */
export function unpackArray(bytes: Buffer, valuesMax = Infinity): readonly unknown[] {
  const reader = new FrameReader(bytes, valuesMax);
  const frame = reader.values(reader.frameHead(), 1);
  reader.end();
  return frame;
}

/** Reads a frame from front to back, in one pass. Every method throws a `ProtocolError` at what does not travel. */
export class FrameReader {
  readonly frame: Buffer;
  #at = 0;
  #values = 0;
  readonly #valuesMax: number;

  /** @param valuesMax in all arrays together: each becomes an object, which takes longer than to read its one byte (C5). */
  constructor(frame: Buffer, valuesMax = Infinity) {
    this.frame = frame;
    this.#valuesMax = valuesMax;
  }

  /** The offset of the next byte. */
  get at(): number {
    return this.#at;
  }

  /** Reads the head of the array that a frame is, and returns its length. */
  frameHead(): number {
    const length = this.arrayHead();
    if (length >= 0) return length;
    throw new ProtocolError(`a frame is an array, this is ${describe(this.value(0))}`);
  }

  /** Reads the head of an array and returns its length; -1, and nothing is read, when something else stands here. */
  arrayHead(): number {
    const token = this.frame[this.#at] ?? 0;
    if ((token < 0x90 || token >= 0xa0) && token !== 0xdc && token !== 0xdd) return -1;
    this.#at += 1;
    const length = token < 0xa0 ? token - 0x90 : this.#unsigned(token === 0xdc ? 2 : 4);
    const left = this.frame.length - this.#at;
    if (length > left) throw new ProtocolError(`an array claims ${length} elements, ${left} bytes are left`);
    this.#values += length;
    if (this.#values > this.#valuesMax)
      throw new ProtocolError(`more than ${this.#valuesMax} values are in the frame`);
    return length;
  }

  /** Passes over a byte string without making a view of it, and returns where its bytes begin; -1 as `arrayHead` does. */
  passBytes(): number {
    const token = this.frame[this.#at] ?? 0;
    if (token < 0xc4 || token > 0xc6) return -1;
    this.#at += 1;
    return this.#pass(this.#unsigned(1 << (token - 0xc4)));
  }

  /** Goes on at `offset`, up to which the caller has read the frame by itself. */
  passTo(offset: number): void {
    this.#pass(offset - this.#at);
  }

  /** The next `length` values, which stand within `depth` arrays. */
  values(length: number, depth: number): unknown[] {
    // oxlint-disable-next-line unicorn/no-new-array -- the first push would reserve 17 places, for each request and reply
    const items = length <= RESERVED_ELEMENTS_MAX ? new Array<unknown>(length) : [];
    for (let index = 0; index < length; index += 1) items[index] = this.value(depth);
    return items;
  }

  /** The next value, which stands within `depth` arrays. */
  value(depth: number): unknown {
    const token = this.frame[this.#at];
    if (token === undefined) throw cutShort();
    // Most values are whole numbers. They are read here, where the engine can inline it.
    if (token < 0x80) {
      this.#at += 1;
      return token;
    }
    if (token < 0xcc || token > 0xce) return this.#otherValue(token, depth);
    this.#at += 1;
    return this.#unsigned(1 << (token - 0xcc)); // uint 8 to 32
  }

  /** Nothing may stand behind what was read. */
  end(): void {
    const left = this.frame.length - this.#at;
    if (left > 0) throw new ProtocolError(`${left} bytes are left behind the frame's end`);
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
        return this.frame.readDoubleBE(this.#pass(8));
      default:
        this.#pass(this.#bytesOfRareScalar(token));
        return unpackr.unpack(this.frame, { start, end: this.#at });
    }
  }

  /** Text and the forms of numbers that no put or get has are left to msgpackr, once their extent is known. */
  #bytesOfRareScalar(token: number): number {
    if (token >= 0xe0) return 0; // small negative numbers
    if (token >= 0xa0 && token < 0xc0) return token - 0xa0; // short str
    if (token === 0xcf) return 8; // uint 64
    if (token >= 0xd0 && token <= 0xd3) return 1 << (token - 0xd0); // int 8 to 64
    if (token >= 0xd9 && token <= 0xdb) return this.#unsigned(1 << (token - 0xd9)); // str 8 to 32
    throw new ProtocolError(
      `byte 0x${token.toString(16)} at ${this.#at - 1} begins nothing that this protocol uses`,
    );
  }

  /** A big-endian number of 1, 2 or 4 bytes. */
  #unsigned(size: number): number {
    const { frame } = this;
    const at = this.#pass(size);
    const first = frame[at] as number;
    if (size === 1) return first;
    const high = (first << 8) | (frame[at + 1] as number);
    return size === 2
      ? high
      : high * 0x10000 + (((frame[at + 2] as number) << 8) | (frame[at + 3] as number));
  }

  /** Returns where the `size` bytes begin. */
  #pass(size: number): number {
    const from = this.#at;
    if (from + size > this.frame.length) throw cutShort();
    this.#at = from + size;
    return from;
  }
}

function cutShort(): ProtocolError {
  return new ProtocolError("the frame is cut short");
}
