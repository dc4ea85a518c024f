// The page keeps keys and values as byte strings, which have one character for each byte.

/** A leading byte-order mark is part of the value, so the decoder must keep it. */
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function toArray(bytes: string): Uint8Array<ArrayBuffer> {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at += 1) array[at] = bytes.charCodeAt(at);
  return array;
}

export function fromText(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

/** Returns null if the bytes are not UTF-8. */
export function toText(bytes: string): string | null {
  try {
    return UTF8.decode(toArray(bytes));
  } catch {
    return null;
  }
}

/** Decodes as much as is UTF-8. Each other byte becomes the lone surrogate U+DC00 plus that byte. */
export function toLossyText(bytes: string): string {
  const escaped = (wrong: string): string =>
    wrong.replace(/./gs, (byte) => String.fromCharCode(0xdc00 + byte.charCodeAt(0)));
  const sequence = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;
  return toText(bytes) ?? bytes.replace(sequence, (found) => toText(found) ?? escaped(found));
}

/** Drops the last character of a shortened value, which the cut may have split. */
export function withoutSplitEnd(bytes: string): string {
  return bytes.replace(/[\xc2-\xf4][\x80-\xbf]{0,3}$/, "");
}

/** Returns the bytes in hex, sixteen on a line. */
export function toHex(bytes: string): string {
  const digits = (byte: string, at: number): string =>
    byte.charCodeAt(0).toString(16).padStart(2, "0") + (at % 16 === 15 ? "\n" : " ");
  return bytes.replace(/./gs, digits).trimEnd();
}

/** Returns null unless the text consists of pairs of hex digits and white space. */
export function fromHex(text: string): string | null {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) return null;
  return digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
}

/**
 * Spells a key for a command line. Hex is used for anything that a shell, the command's parser or a copy from the page
 * could change: quotes, backslashes, white space, a leading dash, and characters outside ASCII.
 */
export function keyWords(bytes: string): string {
  if (/^[\w/][\w/.:-]*$/.test(bytes)) return bytes;
  const isPlain = /^(?!-)(?:[!-&(-[\]-~]| (?! ))*$/.test(bytes);
  return isPlain ? `'${bytes}'` : `${toHex(bytes).replace(/\s/g, "")} --key-encoding hex`;
}

/** Checks for a JSON object or array. */
export function isJson(text: string | null): boolean {
  try {
    return typeof (JSON.parse(text ?? "") ?? 0) === "object";
  } catch {
    return false;
  }
}

/** Indents a JSON object or array, or returns null. It moves only white space, so large numbers keep their digits. */
export function indentedJson(text: string): string | null {
  if (!isJson(text)) return null;
  let depth = 0;
  const line = (): string => `\n${"  ".repeat(Math.min(depth, 40))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return ((depth += 1), token + line());
    if (token === "}" || token === "]") return ((depth -= 1), line() + token);
    if (token === "," || token === ":") return token + (token === "," ? line() : " ");
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

export function download(name: string, parts: BlobPart[]): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
