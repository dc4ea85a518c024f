// Decodes protobuf messages. A field's `type` is null unless the field is a nested message (schema.ts).
import { isUtf8 } from "node:buffer";
import { NO_ELEMENTS, TRUSTED_LIMITS, WireError, toId } from "./schema.js";
import type { DecodeLimits, Field, Id, MessageType } from "./schema.js";
import { WIRE } from "./wire-types.js";

type Fields = Record<string, unknown>;

const WORD = 2 ** 32;
/** A 64-bit integer is a safe JavaScript integer if its upper 32 bits are below this value. */
const SAFE_HIGH = 2 ** 21;

/** Skips unknown fields. Byte fields are views of `bytes`, so copy any that you keep for long. @throws {WireError} */
export function decode<Message>(
  type: MessageType<Message>,
  bytes: Buffer,
  limits: DecodeLimits = TRUSTED_LIMITS,
): Message {
  return new Reader(bytes, limits).message(type, bytes.length, null, 1) as Message;
}

class Reader {
  readonly #bytes: Buffer;
  readonly #limits: DecodeLimits;
  #at = 0;
  /** The number of nested messages and list elements so far. */
  #parts = 0;
  /** The upper 32 bits of the varint that was read last. */
  #high = 0;

  constructor(bytes: Buffer, limits: DecodeLimits) {
    this.#bytes = bytes;
    this.#limits = limits;
  }

  /** Reads one message. If the same field occurred before, `earlier` is its value, and protobuf requires a merge. */
  message(type: MessageType<unknown>, end: number, earlier: Fields | null, depth: number): Fields {
    this.#checkDepth(depth);
    const message = earlier ?? { ...(type.empty as Fields) };
    let chosenOneOf = earlier === null ? undefined : oneOfSetIn(earlier, type);
    while (this.#at < end) {
      const tag = this.#tag(end);
      const field = type.byNumber[fieldNumberOf(tag)];
      if (field === undefined) {
        this.#skip(tag, end, depth);
      } else if (field.isList) {
        this.#elements(message, field, wireTypeOf(tag), end, depth);
      } else {
        if (field.isOneOf) {
          // The last member of a `oneof` replaces any other.
          if (chosenOneOf !== undefined && chosenOneOf !== field) message[chosenOneOf.name] = null;
          chosenOneOf = field;
        }
        const before = field.type === null ? null : (message[field.name] as Fields | null);
        message[field.name] = this.#value(field, wireTypeOf(tag), end, before, depth);
      }
    }
    return message;
  }

  #elements(message: Fields, field: Field, wire: number, end: number, depth: number): void {
    if (message[field.name] === NO_ELEMENTS) message[field.name] = [];
    const elements = message[field.name] as unknown[];
    const isPacked = wire === WIRE.delimited && !isDelimited(field);
    if (isPacked) {
      const packedEnd = this.#endOfDelimited(end);
      while (this.#at < packedEnd) {
        this.#countPart();
        elements.push(this.#value(field, WIRE.varint, packedEnd, null, depth));
      }
      return;
    }
    // `#value` counts an element that is a message.
    if (field.type === null) this.#countPart();
    elements.push(this.#value(field, wire, end, null, depth));
  }

  #value(field: Field, wire: number, end: number, earlier: Fields | null, depth: number): unknown {
    const expectedWire = isDelimited(field) ? WIRE.delimited : WIRE.varint;
    if (wire !== expectedWire) throw new WireError(`wrong wire type ${wire} for the field ${field.name}`);
    if (wire === WIRE.varint) return this.#integer(field, this.#varint(end));
    const to = this.#endOfDelimited(end);
    if (field.type !== null) {
      this.#countPart();
      return this.message(field.type(), to, earlier, depth + 1);
    }
    const from = this.#at;
    this.#at = to;
    const isBytes =
      field.kind === "bytes" || (field.kind === "secret" && !isUtf8(this.#bytes.subarray(from, to)));
    return isBytes ? this.#bytes.subarray(from, to) : this.#bytes.toString("utf8", from, to);
  }

  /** Joins `low` with the upper half that `#varint` left in `#high`. Beyond 2^53, only ids stay exact. */
  #integer({ kind }: Field, low: number): boolean | Id {
    const high = this.#high;
    if (kind === "bool") return low !== 0 || high !== 0;
    if (kind === "enum") return low | 0;
    if (high === 0 || kind === "uint32") return low;
    if (high < SAFE_HIGH || kind === "uint64") return high * WORD + low;
    if (kind === "int64") return (high | 0) * WORD + low;
    return toId((BigInt(kind === "signedId" ? high | 0 : high) << 32n) | BigInt(low));
  }

  /** Reads a varint. Returns the lower 32 bits and stores the upper 32 in `#high`. */
  #varint(end: number): number {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#at >= end) throw new WireError("the message ends within a number");
      const byte = this.#bytes[this.#at++] as number;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      // The fifth byte straddles the two halves.
      if (shift === 28) high = bits >>> 4;
      else if (shift > 28) high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.#high = high >>> 0;
        return low >>> 0;
      }
    }
    throw new WireError("a number has more than 64 bits");
  }

  #tag(end: number): number {
    const tag = this.#varint(end);
    if (fieldNumberOf(tag) === 0 || this.#high !== 0) throw new WireError("a field has no valid number");
    return tag;
  }

  #endOfDelimited(end: number): number {
    const length = this.#varint(end);
    if (this.#high !== 0 || length > end - this.#at) throw new WireError("the message ends within a field");
    return this.#at + length;
  }

  #skip(tag: number, end: number, depth: number): void {
    const wire = wireTypeOf(tag);
    if (wire === WIRE.varint) this.#varint(end);
    else if (wire === WIRE.delimited) this.#at = this.#endOfDelimited(end);
    else if (wire === WIRE.fixed64) this.#at += 8;
    else if (wire === WIRE.fixed32) this.#at += 4;
    else if (wire === WIRE.groupStart) this.#skipGroup(end, depth + 1);
    else throw new WireError(`illegal wire type ${wire}`);
    if (this.#at > end) throw new WireError("the message ends within a field");
  }

  #skipGroup(end: number, depth: number): void {
    this.#checkDepth(depth);
    for (let tag = this.#tag(end); wireTypeOf(tag) !== WIRE.groupEnd; tag = this.#tag(end))
      this.#skip(tag, end, depth);
  }

  #checkDepth(depth: number): void {
    if (depth > this.#limits.depth)
      throw new WireError(`the message is nested more than ${this.#limits.depth} deep`);
  }

  #countPart(): void {
    if (++this.#parts > this.#limits.parts)
      throw new WireError(`the message has more than ${this.#limits.parts} parts`);
  }
}

function fieldNumberOf(tag: number): number {
  return tag >>> 3;
}

function wireTypeOf(tag: number): number {
  return tag & 7;
}

function oneOfSetIn(message: Fields, type: MessageType<unknown>): Field | undefined {
  return type.fields.find(({ isOneOf, name }) => isOneOf && message[name] !== null);
}

function isDelimited({ kind }: Field): boolean {
  return kind === "bytes" || kind === "message" || kind === "string" || kind === "secret";
}
