import { STATIC_TABLE } from "./static-table.js";

/** A size update that sets the dynamic table's size to 0 (RFC 7541, 6.3). */
export const NO_TABLE = Buffer.of(0x20);

/** Encodes Latin-1 headers without the dynamic table, so that the block can be reused on any connection. */
export function encodeHeaders(headers: Readonly<Record<string, string>>): Buffer {
  let block = "";
  for (const [name, value] of Object.entries(headers)) {
    const whole = STATIC_TABLE.findIndex((field) => field.name === name && field.value === value) + 1;
    const named = STATIC_TABLE.findIndex((field) => field.name === name) + 1;
    if (whole > 0) block += String.fromCharCode(0x80 | whole);
    else block += integer(named, 0x0f) + (named > 0 ? "" : literal(name)) + literal(value);
  }
  return Buffer.from(block, "latin1");
}

function literal(text: string): string {
  return integer(text.length, 0x7f) + text;
}

function integer(value: number, mask: number): string {
  if (value < mask) return String.fromCharCode(value);
  const bytes = [mask];
  let left = value - mask;
  for (; left >= 0x80; left >>= 7) bytes.push(0x80 | (left & 0x7f));
  return String.fromCharCode(...bytes, left);
}
