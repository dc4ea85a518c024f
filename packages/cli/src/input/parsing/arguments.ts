import { readFileSync } from "node:fs";

// Keys and values must reach a command byte for byte, and two things interfere. Node.js replaces invalid UTF-8 in
// arguments, and yargs interprets words such as `-`, `true` and `help`. To protect a byte from both, we escape it as
// the lone surrogate U+DC00 + byte, which never occurs in a decoded argument (like Python's "surrogateescape").
const ESCAPE_BASE = 0xdc00;
const REPLACEMENT = "\ufffd";

function escapeByte(byte: number): string {
  return String.fromCharCode(ESCAPE_BASE + byte);
}

function isEscape(codeUnit: number): boolean {
  return codeUnit >= ESCAPE_BASE && codeUnit <= ESCAPE_BASE + 0xff;
}

/** Returns the last `count` arguments as raw bytes from /proc, or null if they are not available. */
function rawArguments(count: number): Buffer[] | null {
  let bytes: Buffer;
  try {
    bytes = readFileSync("/proc/self/cmdline");
  } catch {
    return null;
  }
  const allArguments: Buffer[] = [];
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf(0, start);
    allArguments.push(bytes.subarray(start, end));
    start = end + 1;
  }
  return allArguments.length < count ? null : allArguments.slice(-count);
}

/** Decodes UTF-8, escaping every byte that is not part of a valid sequence. */
function decodeEscaping(bytes: Buffer): string {
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at] ?? 0;
    const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    try {
      text += decoder.decode(bytes.subarray(at, at + length));
      at += length;
    } catch {
      text += escapeByte(first);
      at += 1;
    }
  }
  return text;
}

/** Restores, in escaped form, the invalid UTF-8 bytes that Node.js replaced when it decoded the arguments. */
export function recoverBytes(
  args: readonly string[],
  raw: (count: number) => Buffer[] | null = rawArguments,
): string[] {
  if (!args.some((arg) => arg.includes(REPLACEMENT))) return [...args];
  const bytes = raw(args.length);
  return args.map((arg, index) => {
    const original = bytes?.[index];
    if (original === undefined || original.toString("utf8") !== arg) return arg;
    return decodeEscaping(original);
  });
}

/** Escapes the first character of a word that yargs would interpret, which is enough to hide the word from it. */
export function hideWord(word: string): string {
  const isHazard = /^(?:-|(?:true|false|help|completion)$)/.test(word);
  return isHazard ? escapeByte(word.charCodeAt(0)) + word.slice(1) : word;
}

/**
 * Reverses `hideWord` in a value that yargs has parsed. The bytes of invalid UTF-8 stay escaped for `bytesOf`. Where
 * such an argument is used as text, Node.js writes the replacement character for each.
 */
export function revealed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(revealed);
  return typeof value === "string" ? value.replace(/^[\udc00-\udc7f]/, unescapeText) : value;
}

/** Returns the exact bytes of an escaped argument. */
export function bytesOf(text: string): Buffer {
  const parts: Buffer[] = [];
  let plainFrom = 0;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    const before = at === 0 ? 0 : text.charCodeAt(at - 1);
    const endsSurrogatePair = before >= 0xd800 && before <= 0xdbff;
    if (!isEscape(unit) || endsSurrogatePair) continue;
    parts.push(Buffer.from(text.slice(plainFrom, at), "utf8"), Buffer.of(unit - ESCAPE_BASE));
    plainFrom = at + 1;
  }
  parts.push(Buffer.from(text.slice(plainFrom), "utf8"));
  return Buffer.concat(parts);
}

/** Returns an escaped argument as text. Invalid UTF-8 becomes the replacement character. */
export function unescapeText(text: string): string {
  return bytesOf(text).toString("utf8");
}
