import { textOf } from "../output/output.js";

/** The encodings in which text files arrive. Windows PowerShell writes UTF-16 for `>`, and Notepad may too. */
export type TextEncoding = "UTF-8" | "UTF-16LE" | "UTF-16BE" | "UTF-32";

export const ENCODING_BYTES = 4;

/** Matches a first character that looks like a space or like nothing, but sorts after all of ASCII. */
export const INVISIBLE_START = /^(?!\p{ASCII})[\p{White_Space}\p{Default_Ignorable_Code_Point}\p{Cf}\u2800]/u;

/** Node.js 20 has this method, but the ES2023 type definitions lack it. */
type WellFormedness = string & { isWellFormed(): boolean };

/** Checks for a lone surrogate. UTF-8 would encode it as U+FFFD, which would make different keys equal. */
export function hasLoneSurrogate(text: string): boolean {
  return !(text as WellFormedness).isWellFormed();
}

export function describeLoneSurrogate(text: string): string {
  const [half = ""] = /\p{Surrogate}/u.exec(text) ?? [];
  return `half of a surrogate pair, \\u${half.charCodeAt(0).toString(16)}`;
}

/**
 * Detects the encoding from the byte-order mark. Without a mark it uses the positions of zero bytes: all expected input
 * starts with ASCII characters, which UTF-16 and UTF-32 pad with zeros.
 */
export function encodingOf(start: Buffer): TextEncoding {
  const hex = start.toString("hex", 0, ENCODING_BYTES);
  if (/^(?:fffe0000|0000feff|..000000|000000..)/.test(hex)) return "UTF-32";
  if (/^(?:fffe|..00..00)/.test(hex)) return "UTF-16LE";
  return /^(?:feff|00..00..)/.test(hex) ? "UTF-16BE" : "UTF-8";
}

/** Decodes the bytes and drops a byte-order mark. Returns null for invalid text and for UTF-32. */
export function decodeText(bytes: Buffer, encoding: TextEncoding): string | null {
  if (encoding === "UTF-32") return null;
  const text = encoding === "UTF-8" ? textOf(bytes) : fromUtf16(bytes, encoding === "UTF-16BE");
  return text?.replace(/^\uFEFF+/, "") ?? null;
}

function fromUtf16(bytes: Buffer, isBigEndian: boolean): string | null {
  if (bytes.length % 2 !== 0) return null;
  const text = (isBigEndian ? Buffer.from(bytes).swap16() : bytes).toString("utf16le");
  return hasLoneSurrogate(text) ? null : text;
}

/** Returns the end of an error message that explains why `decodeText` returned null. */
export function whyNoText(encoding: TextEncoding): string {
  return `${encoding === "UTF-32" ? "is UTF-32" : `is not ${encoding} text`}: save it as UTF-8`;
}
