import { textOf } from "../output/output.js";

/** How editors and shells save text: Windows PowerShell writes UTF-16 for `>`, Notepad calls it "Unicode". */
export type TextEncoding = "UTF-8" | "UTF-16LE" | "UTF-16BE" | "UTF-32";

/** So many bytes `encodingOf` looks at. */
export const ENCODING_BYTES = 4;

/** Node.js 20 has the method, and the types of ES2023 lack it. */
type WellFormedness = string & { isWellFormed(): boolean };

/** Half of a surrogate pair has no form in UTF-8: every one would become U+FFFD, and different keys the same. */
export function hasHalfPair(text: string): boolean {
  return !(text as WellFormedness).isWellFormed();
}

/** Names the first half of a pair in a text that has one, as JSON writes it. */
export function halfPairIn(text: string): string {
  const [half = ""] = /\p{Surrogate}/u.exec(text) ?? [];
  return `half of a surrogate pair, \\u${half.charCodeAt(0).toString(16)}`;
}

/** By the byte-order mark or, without one, by the zeros beside the first character: all that we read begins with ASCII. */
export function encodingOf(start: Buffer): TextEncoding {
  const hex = start.toString("hex", 0, ENCODING_BYTES);
  if (/^(?:fffe0000|0000feff|..000000|000000..)/.test(hex)) return "UTF-32";
  if (/^(?:fffe|..00..00)/.test(hex)) return "UTF-16LE";
  return /^(?:feff|00..00..)/.test(hex) ? "UTF-16BE" : "UTF-8";
}

/** The text without a byte-order mark; null when the bytes are none in that encoding, or it is one that we do not read. */
export function decodeText(bytes: Buffer, encoding: TextEncoding): string | null {
  if (encoding === "UTF-32") return null;
  const text = encoding === "UTF-8" ? textOf(bytes) : fromUtf16(bytes, encoding === "UTF-16BE");
  return text?.replace(/^\uFEFF+/, "") ?? null;
}

function fromUtf16(bytes: Buffer, isBigEndian: boolean): string | null {
  if (bytes.length % 2 !== 0) return null;
  const text = (isBigEndian ? Buffer.from(bytes).swap16() : bytes).toString("utf16le");
  return hasHalfPair(text) ? null : text;
}

/** Why `decodeText` gave null, to stand behind what was read. */
export function whyNoText(encoding: TextEncoding): string {
  return `${encoding === "UTF-32" ? "is UTF-32" : `is no ${encoding} text`}: save it as UTF-8`;
}
