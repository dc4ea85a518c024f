import { isUtf8 } from "node:buffer";
import type { Bytes } from "./bytes.js";

/** Valid UTF-8 with one of these is most likely a binary number. Tabs and line ends belong to text. */
const CONTROL = /[^\P{Cc}\t\n\r]/u;

/** Gives the same memory as a Buffer. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Gives a key or value for JSON: as text if it is UTF-8, and otherwise as base64. The other of the two is null. */
export function textOrBase64(bytes: Bytes): readonly [text: string | null, base64: string | null] {
  if (typeof bytes === "string") return [bytes, null];
  const buffer = asBuffer(bytes);
  return isUtf8(buffer) ? [buffer.toString("utf8"), null] : [null, buffer.toString("base64")];
}

/** Gives a key or value for people to read: as text if it is text, and otherwise as it is. */
export function readable(bytes: Bytes): Bytes {
  if (typeof bytes === "string" || !isUtf8(bytes)) return bytes;
  const text = asBuffer(bytes).toString("utf8");
  return CONTROL.test(text) ? bytes : text;
}
