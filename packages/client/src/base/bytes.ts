import { types } from "node:util";
import { invalid } from "./invalid.js";

const LOOP_CHARACTERS_MAX = 24;

/** A key or a value. Strings are stored as UTF-8. */
export type Bytes = string | Uint8Array;

/** The type of returned keys: a string if the request used a string, and a Uint8Array otherwise. */
export type KindOf<K extends Bytes> = K extends string ? string : Uint8Array;

/**
 * @throws {RaftKvError} INVALID_ARGUMENT for anything but a string or a Uint8Array, and for a string with a lone
 * surrogate. UTF-8 encodes every lone surrogate as U+FFFD, so different keys would collide.
 */
export function toBytes(what: string, bytes: unknown): Uint8Array {
  if (typeof bytes === "string") {
    const ascii = shortAscii(bytes);
    if (ascii !== null) return ascii;
    if ((bytes as WellFormedness).isWellFormed()) return Buffer.from(bytes, "utf8");
    throw invalid(`the ${what} is a string with half of a surrogate pair in it`);
  }
  if (bytes instanceof Uint8Array) return bytes;
  // Under Jest, an array may come from another vm context, which has its own Uint8Array class.
  if (types.isUint8Array(bytes)) return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  throw invalid(
    `the ${what} is ${bytes === null ? "null" : typeof bytes}: a string or a Uint8Array is expected`,
  );
}

/** Encodes a short ASCII string, such as most keys, faster than a native call would. Returns null for any other. */
function shortAscii(text: string): Buffer | null {
  if (text.length > LOOP_CHARACTERS_MAX) return null;
  const bytes = Buffer.allocUnsafe(text.length);
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code >= 0x80) return null;
    bytes[at] = code;
  }
  return bytes;
}

/** Also recognizes a Uint8Array from another vm context. */
export function isBytes(given: unknown): given is Bytes {
  return typeof given === "string" || given instanceof Uint8Array || types.isUint8Array(given);
}

/** Node.js 20 has this method, but TypeScript declares it only in the es2024 library. */
type WellFormedness = string & { isWellFormed(): boolean };
