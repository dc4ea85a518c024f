import { isUtf8 } from "node:buffer";
import { ByteQueue } from "@raftkv/protocol";

const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_OBJECT, CLOSE_OBJECT, OPEN_LIST, CLOSE_LIST] =
  Buffer.from('"\\,:{}[]');
/** The bytes allowed between objects: white space and the byte order mark. */
const BETWEEN_VALUES = new Set(Buffer.from(" \t\r\n\uFEFF"));
/**
 * `JsonLimits.parts` limits the number of list elements and nested messages. The scanner estimates list elements by
 * counting commas. Most commas only separate an object's fields, so a comma counts as a quarter of a part.
 */
const PARTS_OF_COMMA = 1 / 4;
const NUMBER_BYTES = new Set(Buffer.from("0123456789+-.eE"));
/** An integer with this many digits may exceed 2^53. */
const LONG_DIGITS = 16;

export interface JsonLimits {
  readonly depth: number;
  readonly parts: number;
}

export class JsonError extends Error {
  override readonly name = "JsonError";
}

/**
 * Splits a request body into JSON objects, and checks each against the limits before parsing it. Every JSON body that a
 * node accepts goes through this class, because `JSON.parse` takes seconds for a few megabytes of brackets (C5, C7).
 */
export class JsonReader {
  readonly #limits: JsonLimits;
  readonly #bytes = new ByteQueue();
  /** The scan position in the first object. The fields below hold the scanner's state at that position. */
  #at = 0;
  #depth = 0;
  #parts = 0;
  #fields = 0;
  #isInString = false;
  #isObjectComplete = false;
  /** Where the current run of `NUMBER_BYTES` began: just after the last byte of another kind. */
  #numberStart = 0;
  /** The start and end offsets of long integers, which `JSON.parse` would round. */
  #longIntegerBounds: number[] = [];

  constructor(limits: JsonLimits) {
    this.#limits = limits;
  }

  get length(): number {
    return this.#bytes.length;
  }

  /** The number of bytes of the first object that `hasObject` has scanned so far. */
  get objectBytes(): number {
    return this.#at;
  }

  get keptBytes(): number {
    return this.#bytes.capacity;
  }

  append(chunk: Buffer, bytesMax = Infinity): void {
    this.#bytes.append(chunk, 0, chunk.length, bytesMax);
  }

  clear(): void {
    this.#bytes.clear();
  }

  /** Continues scanning, and returns whether the first object is complete. @throws {JsonError} */
  hasObject(): boolean {
    if (this.#at === 0) this.#skipToObject();
    const bytes = this.#bytes.view();
    let at = this.#at;
    for (; at < bytes.length && !this.#isObjectComplete; at++) {
      const byte = bytes[at] as number;
      if (!this.#isInString) this.#scanOutsideString(bytes, at, byte);
      else if (byte === BACKSLASH) at += 1;
      else if (byte === QUOTE) {
        this.#isInString = false;
        this.#numberStart = at + 1;
      }
    }
    this.#at = at;
    return this.#isObjectComplete;
  }

  /** Removes and parses the object that `hasObject` found. Long integers become strings. @throws {JsonError} */
  take(): unknown {
    const text = this.#objectText();
    this.#bytes.drop(this.#at);
    this.#at = 0;
    this.#parts = 0;
    this.#fields = 0;
    this.#numberStart = 0;
    this.#isObjectComplete = false;
    this.#longIntegerBounds = [];
    try {
      return JSON.parse(text);
    } catch (error) {
      throw new JsonError(`the request is not valid JSON: ${(error as Error).message}`);
    }
  }

  #objectText(): string {
    const bytes = this.#bytes.view();
    // Cutting the text at both ends of each long integer, and joining with quotes, turns the integer into a string.
    const bounds = [0, ...this.#longIntegerBounds, this.#at];
    const pieces = bounds.slice(1).map((to, index) => bytes.toString("utf8", bounds[index], to));
    const text = pieces.join('"');
    // Decoding turns invalid UTF-8 into U+FFFD, so a password with invalid bytes could match a real password that
    // contains U+FFFD. To prevent that, U+FFFD is replaced with a lone surrogate, which no password may contain.
    return isUtf8(bytes.subarray(0, this.#at)) ? text : text.replaceAll("\uFFFD", "\uD800");
  }

  #skipToObject(): void {
    const bytes = this.#bytes.view();
    const at = bytes.findIndex((byte) => !BETWEEN_VALUES.has(byte));
    if (at >= 0 && bytes[at] !== OPEN_OBJECT) throw new JsonError("the request is not a JSON object");
    this.#bytes.drop(at < 0 ? bytes.length : at);
  }

  #scanOutsideString(bytes: Buffer, at: number, byte: number): void {
    if (NUMBER_BYTES.has(byte)) return;
    if (isLongInteger(bytes, this.#numberStart, at)) this.#longIntegerBounds.push(this.#numberStart, at);
    this.#numberStart = at + 1;
    if (byte === QUOTE) this.#isInString = true;
    else if (byte === CLOSE_OBJECT || byte === CLOSE_LIST) this.#leaveNesting();
    else if (byte === COMMA) this.#countParts(PARTS_OF_COMMA);
    else if (byte === COLON) this.#countField();
    else if (byte === OPEN_OBJECT || byte === OPEN_LIST) this.#enterNesting();
  }

  #enterNesting(): void {
    this.#countParts(1);
    this.#depth += 1;
    if (this.#depth > this.#limits.depth)
      throw new JsonError(`the message is nested more than ${this.#limits.depth} deep`);
  }

  #leaveNesting(): void {
    this.#depth -= 1;
    this.#isObjectComplete = this.#depth === 0;
  }

  /** Fields are counted by themselves, because one with a new name costs `JSON.parse` as much as a whole object. */
  #countField(): void {
    this.#fields += 1;
    if (this.#fields > this.#limits.parts)
      throw new JsonError(`the message has more than ${this.#limits.parts} fields`);
  }

  #countParts(parts: number): void {
    this.#parts += parts;
    if (this.#parts > this.#limits.parts)
      throw new JsonError(`the message has more than ${this.#limits.parts} parts`);
  }
}

function isLongInteger(bytes: Buffer, from: number, to: number): boolean {
  return to - from >= LONG_DIGITS && /^-?\d+$/.test(bytes.toString("latin1", from, to));
}
