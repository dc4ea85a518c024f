import { CompressionError, ConnectionError, ERROR } from "./errors.js";
import { headerField } from "./header-field.js";
import type { HeaderField } from "./header-field.js";
import { decodeHuffman } from "./huffman.js";
import { STATIC_TABLE } from "./static-table.js";

/** The initial size of the dynamic table. This server never allows a larger one. */
const TABLE_BYTES_MAX = 4096;

export function headersTooLong(bytesMax: number): ConnectionError {
  return new ConnectionError(
    ERROR.enhanceYourCalm,
    `the headers of a request are longer than ${bytesMax} bytes`,
  );
}

/** Decodes the header blocks of one connection (HPACK, RFC 7541). It must see every block, in order. */
export class HeaderDecoder {
  /** The decoded size of the latest block. */
  listBytes = 0;
  readonly #listBytesMax: number;
  /** The dynamic table, with the newest entry last. */
  readonly #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  #at = 0;

  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /** @throws {ConnectionError} */
  decode(bytes: Buffer, from: number, to: number): HeaderField[] {
    const fields: HeaderField[] = [];
    this.listBytes = 0;
    this.#at = from;
    while (this.#at < to) {
      const first = bytes[this.#at] as number;
      // The first bits give the kind (RFC 7541, 6): 1 is an indexed field, 01 a literal that enters the table, 001 a
      // table size update, and 000 a literal that does not enter it.
      if ((first & 0xe0) === 0x20) {
        if (fields.length > 0) throw new CompressionError("a table size update follows a header");
        this.#resize(this.#integer(bytes, to, 0x1f));
        continue;
      }
      const field = first >= 0x80 ? this.#lookUp(this.#integer(bytes, to, 0x7f)) : this.#literal(bytes, to);
      this.listBytes += field.size;
      if (this.listBytes > this.#listBytesMax) throw headersTooLong(this.#listBytesMax);
      fields.push(field);
    }
    return fields;
  }

  #literal(bytes: Buffer, to: number): HeaderField {
    const entersTable = (bytes[this.#at] as number) >= 0x40;
    const index = this.#integer(bytes, to, entersTable ? 0x3f : 0x0f);
    const name = index === 0 ? this.#string(bytes, to) : this.#lookUp(index).name;
    const field = headerField(name, this.#string(bytes, to));
    if (entersTable) {
      this.#table.push(field);
      this.#tableBytes += field.size;
      this.#evict();
    }
    return field;
  }

  #lookUp(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#table[this.#table.length - (index - STATIC_TABLE.length)];
    if (field === undefined) throw new CompressionError(`the table has no entry ${index}`);
    return field;
  }

  #resize(bytes: number): void {
    if (bytes > TABLE_BYTES_MAX) throw new CompressionError(`the table may not have ${bytes} bytes`);
    this.#tableBytesMax = bytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax)
      this.#tableBytes -= (this.#table.shift() as HeaderField).size;
  }

  /** Reads an integer (RFC 7541, 5.1). `mask` selects its prefix bits in the first byte. */
  #integer(bytes: Buffer, to: number, mask: number): number {
    let value = this.#byte(bytes, to) & mask;
    if (value < mask) return value;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#byte(bytes, to);
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new CompressionError("a number is too large");
  }

  #byte(bytes: Buffer, to: number): number {
    if (this.#at >= to) throw new CompressionError("the block ends within a header");
    return bytes[this.#at++] as number;
  }

  #string(bytes: Buffer, to: number): string {
    const isHuffman = (bytes[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(bytes, to, 0x7f);
    const from = this.#at;
    this.#at += length;
    if (this.#at > to) throw new CompressionError("the block ends within a string");
    return isHuffman ? decodeHuffman(bytes, from, this.#at) : bytes.toString("latin1", from, this.#at);
  }
}
