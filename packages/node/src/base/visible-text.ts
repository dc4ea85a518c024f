/** What a terminal obeys or does not show. The two joiners are left out: some scripts and emoji are written with them. */
export const UNSEEN = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

const EVERY_UNSEEN = new RegExp(UNSEEN, "gu");
const SHORT_FORMS: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** The text for a message, with control characters written out as in a program: `\r`, `\x1b`, `\u{feff}`. */
export function visible(text: string): string {
  return text.replaceAll(EVERY_UNSEEN, (character) => {
    const hex = (character.codePointAt(0) ?? 0).toString(16).padStart(2, "0");
    return SHORT_FORMS[character] ?? (hex.length === 2 ? `\\x${hex}` : `\\u{${hex}}`);
  });
}

/** The same for a text of several lines, such as a stack. */
export function visibleLines(text: string): string {
  return text.split("\n").map(visible).join("\n");
}
