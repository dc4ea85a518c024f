import { NOT_TEXT, decodeText } from "@raftkv/base";
import { usageError } from "@raftkv/base/command";
import { bytesOf } from "./parsing/arguments.js";
import { describeLoneSurrogate, hasLoneSurrogate } from "./text.js";
import { textOf } from "../output/output.js";

/** The encodings in which keys and values are entered and printed. `raw` leaves the bytes unchanged. */
export const ENCODINGS = ["raw", "hex", "base64"] as const;
export type Encoding = (typeof ENCODINGS)[number];

const WRITTEN: Readonly<Record<Exclude<Encoding, "raw">, { form: RegExp; example: string }>> = {
  hex: { form: /^(?:[0-9A-Fa-f]{2})*$/, example: "pairs of 0-9 and a-f, as in 00ff" },
  base64: {
    form: /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/,
    example: "base64 with its padding, as in AP8=",
  },
};

/** Decodes hex or base64 strictly. @throws {CliError} USAGE if the text is malformed. */
export function decodeBytes(what: string, text: string, encoding: Exclude<Encoding, "raw">): Buffer {
  const { form, example } = WRITTEN[encoding];
  if (form.test(text)) return Buffer.from(text, encoding);
  const shown = text.length > 60 ? `${text.slice(0, 60)}…` : text;
  throw usageError(`${what} is "${shown}", but must be ${encoding}: ${example}`);
}

export function argumentBytes(what: string, escaped: string, encoding: Encoding): Buffer {
  if (encoding === "raw") return bytesOf(escaped);
  return decodeBytes(what, escaped, encoding);
}

/** Returns an argument as text. @throws {CliError} USAGE if it is not valid UTF-8. */
export function textArgument(what: string, escaped: string): string {
  const text = textOf(bytesOf(escaped));
  if (text === null) throw usageError(`${what} is not UTF-8 text`);
  return text;
}

/** Decodes standard input. In hex and base64, whitespace and a byte-order mark are ignored. */
export function inputBytes(bytes: Buffer, encoding: Encoding): Buffer {
  if (encoding === "raw") return bytes;
  const text = decodeText(bytes);
  if (text === null) throw usageError(`standard input ${NOT_TEXT}, in ${encoding}`);
  return decodeBytes("standard input", text.replaceAll(/\s/g, ""), encoding);
}

export function encodedBytes(bytes: Uint8Array, encoding: Encoding): Uint8Array {
  return encoding === "raw" ? bytes : Buffer.from(Buffer.from(bytes).toString(encoding));
}

/** Formats bytes for a table cell. Control characters are escaped, and invalid UTF-8 is shown in hex. */
export function shownBytes(bytes: Uint8Array, encoding: Encoding): string {
  if (encoding !== "raw") return Buffer.from(bytes).toString(encoding);
  const text = textOf(bytes);
  if (text === null) return `0x${Buffer.from(bytes).toString("hex")}`;
  if (text === "") return '""';
  return /\p{C}/u.test(text) ? JSON.stringify(text).replaceAll(/\p{C}/gu, escapeCharacter) : text;
}

function escapeCharacter(character: string): string {
  return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
}

/** Rejects an empty argument, which usually comes from an unset shell variable. @throws {CliError} USAGE. */
export function nonEmptyText(what: string, escaped: string): string {
  const text = textArgument(what, escaped);
  if (text === "") throw usageError(`${what} is empty`);
  return text;
}

/** Decodes padded base64. Returns null for anything else, of which `Buffer` would skip what it cannot read. */
export function base64Bytes(text: unknown): Buffer | null {
  const bytes = typeof text === "string" ? Buffer.from(text, "base64") : null;
  return bytes?.toString("base64") === text ? bytes : null;
}

/**
 * Reads the field `name` or `nameBase64` of a JSON object, or returns null if both are missing. Null counts as missing,
 * because `kv get --json` writes both fields.
 * @param bad makes the error from the end of a sentence about the object.
 */
export function bytesField(
  fields: Readonly<Record<string, unknown>>,
  name: string,
  bad: (what: string) => Error,
): Buffer | null {
  const text = fields[name] ?? null;
  const base64 = fields[`${name}Base64`] ?? null;
  if (text !== null && base64 !== null) throw bad(`has both \`${name}\` and \`${name}Base64\``);
  if (typeof text === "string") {
    if (!hasLoneSurrogate(text)) return Buffer.from(text);
    throw bad(`has ${describeLoneSurrogate(text)}, in its ${name}: binary data goes in \`${name}Base64\``);
  }
  if (text !== null) throw bad(`has a ${name} that is not a string: write it in double quotes`);
  const bytes = base64Bytes(base64);
  if (bytes !== null || base64 === null) return bytes;
  throw bad(`has a \`${name}Base64\` that is not padded base64, as in AP8=`);
}
