import { varintBytes, writeVarint } from "@raftkv/base";

/**
 * Writes numbers and bytes into `target`, starting at `at`. With a null target the writer only counts bytes. One
 * function can then both measure and encode a value, so the measured size always matches the encoding.
 */
export class ByteWriter {
  readonly #target: Uint8Array | null;
  at: number;

  constructor(target: Uint8Array | null, at: number) {
    this.#target = target;
    this.at = at;
  }

  byte(value: number): void {
    if (this.#target !== null) this.#target[this.at] = value;
    this.at += 1;
  }

  /** Unsigned LEB128, up to 2^53 - 1. */
  varint(value: number): void {
    const target = this.#target;
    this.at = target === null ? this.at + varintBytes(value) : writeVarint(target, this.at, value);
  }

  /** Unsigned, little-endian, in 6 bytes. */
  uint48(value: number): void {
    const target = this.#target;
    if (target !== null) {
      const low = value >>> 0;
      const high = value === low ? 0 : (value - low) / 2 ** 32;
      for (let i = 0; i < 4; i++) target[this.at + i] = (low >>> (8 * i)) & 0xff;
      target[this.at + 4] = high & 0xff;
      target[this.at + 5] = (high >>> 8) & 0xff;
    }
    this.at += 6;
  }

  /** Writes a signed or unsigned 64-bit integer as two varints, high half first. */
  wide(value: bigint): void {
    this.varint(Number(BigInt.asUintN(32, value >> 32n)));
    this.varint(Number(BigInt.asUintN(32, value)));
  }

  /** Writes a safe integer as a sign byte (1 if negative) and its magnitude. */
  signed(value: number): void {
    this.byte(value < 0 ? 1 : 0);
    this.varint(Math.abs(value));
  }

  /** Writes the length as a varint, then the bytes. */
  blob(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.#target?.set(bytes, this.at);
    this.at += bytes.length;
  }

  /** Writes a list of UTF-16 code units, which takes one byte for each ASCII character. */
  text(text: string): void {
    this.varint(text.length);
    for (let at = 0; at < text.length; at++) this.varint(text.charCodeAt(at));
  }

  list<Item>(items: readonly Item[], write: (writer: ByteWriter, item: Item) => void): void {
    this.varint(items.length);
    for (const item of items) write(this, item);
  }
}

/** Returns the output of `write` in a buffer of exactly that size. Calls `write` twice. */
export function written(write: (writer: ByteWriter) => void): Uint8Array {
  const count = new ByteWriter(null, 0);
  write(count);
  const bytes = new Uint8Array(count.at);
  write(new ByteWriter(bytes, 0));
  return bytes;
}
