/** Matches control and invisible characters, except the two zero-width joiners that some scripts and emoji need. */
export const UNSEEN = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

const EVERY_UNSEEN = new RegExp(UNSEEN, "gu");
const SHORT_FORMS: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Escapes control characters as in source code: `\r`, `\x1b`, `\u{feff}`. */
export function visible(text: string): string {
  return text.replaceAll(EVERY_UNSEEN, (character) => {
    const hex = (character.codePointAt(0) ?? 0).toString(16).padStart(2, "0");
    return SHORT_FORMS[character] ?? (hex.length === 2 ? `\\x${hex}` : `\\u{${hex}}`);
  });
}

/** Like `visible`, but keeps line breaks, for example in a stack trace. */
export function visibleLines(text: string): string {
  return text.split("\n").map(visible).join("\n");
}

/** Quotes a word for the shell if necessary, for commands that messages suggest to the user. */
export function shellWord(text: string): string {
  return /^[\p{L}\p{N}_@%+=:,./-]+$/u.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
