import { isUtf8 } from "node:buffer";
import type { Bytes } from "./bytes.js";

/** Control characters other than tabs and line breaks. Valid UTF-8 that contains one is probably binary data. */
const CONTROL = /[^\P{Cc}\t\n\r]/u;

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Encodes a key or value for JSON, as text if it is valid UTF-8 and as base64 otherwise. */
export function textOrBase64(bytes: Bytes): readonly [text: string | null, base64: string | null] {
  if (typeof bytes === "string") return [bytes, null];
  const buffer = asBuffer(bytes);
  return isUtf8(buffer) ? [buffer.toString("utf8"), null] : [null, buffer.toString("base64")];
}

/** Prepares a key or value for display. Text is decoded, and binary data is returned unchanged. */
export function readable(bytes: Bytes): Bytes {
  if (typeof bytes === "string" || !isUtf8(bytes)) return bytes;
  const text = asBuffer(bytes).toString("utf8");
  return CONTROL.test(text) ? bytes : text;
}
