import type { Encoded, Field, Id, Init, MessageType } from "./schema.js";
import { WIRE } from "./wire-types.js";

type Fields = Readonly<Record<string, unknown>>;

const SLAB_BYTES = 256 * 1024;
/** An upper bound on the size of a tag plus a varint. */
const FIELD_BYTES_MAX = 16;
const WORDS = new DataView(new ArrayBuffer(8));

/** Writes back to front, so that a nested message's length is known without a separate pass to measure it. */
class Writer {
  readonly #slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
  /** The slab, or a larger buffer for a message that outgrows it. The output so far runs from `#at` to its end. */
  #bytes = this.#slab;
  #at = SLAB_BYTES;

  /** The returned buffer is valid only until the next call. */
  write(type: MessageType<unknown>, message: unknown, headBytes: number): Buffer {
    this.#bytes = this.#slab;
    this.#at = SLAB_BYTES;
    this.#message(type, message);
    this.#reserve(headBytes);
    const written = this.#bytes.subarray(this.#at - headBytes);
    this.#bytes = this.#slab;
    return written;
  }

  #message({ fields }: MessageType<unknown>, message: unknown): void {
    if (message instanceof Uint8Array) {
      this.#raw(message);
      return;
    }
    for (let index = fields.length - 1; index >= 0; index--) {
      const field = fields[index] as Field;
      const value = (message as Fields)[field.name];
      if (value === undefined || value === null) continue;
      if (field.isList) {
        const elements = value as readonly unknown[];
        for (let at = elements.length - 1; at >= 0; at--) this.#field(field, elements[at]);
      } else if (field.isOneOf || !isDefault(field, value)) this.#field(field, value);
    }
  }

  #field(field: Field, value: unknown): void {
    const isDelimited =
      field.type !== null || field.kind === "bytes" || field.kind === "string" || field.kind === "secret";
    if (!isDelimited) {
      this.#reserve(FIELD_BYTES_MAX);
      this.#integer(typeof value === "boolean" ? Number(value) : (value as Id));
      this.#varint((field.number << 3) | WIRE.varint, 0);
      return;
    }
    const before = this.#bytes.length - this.#at;
    if (field.type !== null) this.#message(field.type(), value);
    else this.#raw(typeof value === "string" ? Buffer.from(value) : (value as Uint8Array));
    this.#reserve(FIELD_BYTES_MAX);
    this.#varint(this.#bytes.length - this.#at - before, 0);
    this.#varint((field.number << 3) | WIRE.delimited, 0);
  }

  #integer(value: Id): void {
    if (typeof value === "bigint") {
      WORDS.setBigUint64(0, value);
      this.#varint(WORDS.getUint32(4), WORDS.getUint32(0));
      return;
    }
    const low = value >>> 0;
    const high = low === value ? 0 : Math.floor(value / 2 ** 32) >>> 0;
    this.#varint(low, high);
  }

  /** Writes the 64-bit number that has these two 32-bit halves. */
  #varint(low: number, high: number): void {
    if (high === 0 && low < 0x80) {
      this.#bytes[--this.#at] = low;
      return;
    }
    const bits = high === 0 ? 32 - Math.clz32(low) : 64 - Math.clz32(high);
    const last = this.#at - 1;
    this.#at -= Math.ceil(bits / 7);
    for (let at = this.#at; at < last; at++) {
      this.#bytes[at] = (low & 0x7f) | 0x80;
      low = (low >>> 7) | (high << 25);
      high >>>= 7;
    }
    this.#bytes[last] = low;
  }

  #raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#at -= bytes.length;
    this.#bytes.set(bytes, this.#at);
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#at) return;
    const used = this.#bytes.length - this.#at;
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * used, used + bytes + SLAB_BYTES / 16));
    this.#bytes.copy(larger, larger.length - used, this.#at);
    this.#bytes = larger;
    this.#at = larger.length - used;
  }
}

/** Returns whether the value is the field's default, which is not encoded unless the field is part of a `oneof`. */
export function isDefault({ kind }: Field, value: unknown): boolean {
  if (kind === "bytes") return (value as Uint8Array).length === 0;
  return value === 0 || value === false || value === "" || value === 0n;
}

const writer = new Writer();

export function encode<Message>(
  type: MessageType<Message>,
  message: NoInfer<Init<Message>> | Encoded,
): Buffer {
  return Buffer.from(writer.write(type, message, 0));
}

/** Encodes a message, leaving `headBytes` free at the front. The next call to the encoder overwrites the result. */
export function encodeBorrowed(type: MessageType<unknown>, message: unknown, headBytes: number): Buffer {
  return writer.write(type, message, headBytes);
}

/** Returns false for a result of `encodeBorrowed` that was too large for the encoder's memory, and may be kept. */
export function isBorrowed(bytes: Buffer): boolean {
  return bytes.length <= SLAB_BYTES;
}
