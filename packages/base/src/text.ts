/** Ends the message about an input for which `decodeText` returned null. */
export const NOT_TEXT = "is not UTF-8 text: save it as UTF-8";

const UTF8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Decodes what a person has saved or piped, without a byte-order mark and with LF as the line end. Returns null for
 * anything but UTF-8, and for a zero byte, which is how UTF-16 shows when it has no mark. A last byte of Ctrl-Z,
 * which Windows' `copy` appends, is no text either.
 */
export function decodeText(bytes: Uint8Array): string | null {
  if (bytes.includes(0) || bytes.at(-1) === 0x1a) return null;
  try {
    // Files that were joined have a mark at the start of a line, and those that were converted twice have two CRs.
    return UTF8.decode(bytes).replaceAll(/\r{0,2}\n\uFEFF?|\r/g, "\n");
  } catch {
    return null;
  }
}
