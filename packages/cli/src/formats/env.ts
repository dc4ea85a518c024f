// Reads a `.env` file as dotenv does. dotenv itself would cut `a#b` at the `#`, and skip bad lines in silence.
import { badLine, looksEmptied } from "./tree.js";
import type { Pair, Warn } from "./tree.js";

const NAME = /^\s*(?:export\s+)?([\w.-]+)(?:\s*=|:(?=\s))(\s*)/;
const COMMENT = /^\s*(?:#|$)/;
/** dotenv skips these lines: comments, also those of INI files, their sections, and a name without a value. */
const SKIPPED = /^\s*(?:[#;[]|$|(?:export\s+)?([\w.-]+)\s*(?:#|$))/;
/** Hosting services put JSON in quotes without escaping those inside, so the last quote before a comment closes it. */
const LOOSELY_QUOTED = /^(["'`]).*?\1(?=\s+#|\s*$)/s;

export function* assignmentsOf(text: string, warn: Warn): Generator<Pair> {
  for (let at = 0, line = 1; at < text.length; at = endOfLine(text, at) + 1, line += 1) {
    const statement = text.slice(at, endOfLine(text, at));
    const skipped = SKIPPED.exec(statement);
    if (skipped?.[1] !== undefined) warn(`line ${line} has only a name, and is left out`);
    if (skipped !== null) continue;
    const [head, key = "", space = ""] = NAME.exec(statement) ?? [];
    if (head === undefined)
      throw badLine(line, "is not NAME=value, with a name of letters, digits, _, . and -");
    const rest = statement.slice(head.length);
    if (/^\s+#\S/.test(space + rest)) warn(looksEmptied(line));
    const strict = quotedAt(text, at + head.length);
    const quoted = strict ?? LOOSELY_QUOTED.exec(rest)?.[0];
    const typed = quoted ?? (space + rest).replace(/\s#.*/s, "").trim();
    // A plain value may have any comment. Otherwise a quote behind the value may be its real end.
    const tail = rest.slice(typed.length);
    const mayGoOn =
      quoted !== undefined && (strict === null || tail.startsWith("#")) && tail.includes(typed.charAt(0));
    if (mayGoOn)
      throw badLine(
        line,
        "has a quote whose end is unclear: enclose the whole value in quotes of another kind",
      );
    // Inner quotes are usual in JSON, and otherwise may be a typo, as in `A="x" B="y"`.
    const hasInnerQuote = quoted !== undefined && strict === null && !/^.[[{]/.test(typed);
    const doubt = hasInnerQuote ? typed.charAt(0) : doubtfulPartOf(typed, quoted !== undefined);
    if (doubt !== null) warn(`line ${line} has ${doubt} in the value of ${key}, which is stored as typed`);
    yield { line, key, value: strict === null ? (quoted?.slice(1, -1) ?? typed) : unquoted(strict, line) };
    // A quoted value may span several lines.
    at += head.length + typed.length;
    line += typed.split("\n").length - 1;
  }
}

function endOfLine(text: string, from: number): number {
  const newline = text.indexOf("\n", from);
  return newline === -1 ? text.length : newline;
}

/**
 * Returns the quoted value at `start`, with its quotes, or null. Only spaces or a comment may follow it on its line.
 * An escaped quote may close it, since a Windows path may end in a backslash, as in "C:\dir\".
 */
function quotedAt(text: string, start: number): string | null {
  const quote = text.charAt(start);
  if (!/["'`]/.test(quote)) return null;
  const lineEnd = endOfLine(text, start);
  const canClose = (at: number): boolean =>
    at !== -1 && COMMENT.test(text.slice(at + 1, endOfLine(text, at)));
  const first = text.indexOf(quote, start + 1);
  let close = first;
  while (text[close - 1] === "\\") close = text.indexOf(quote, close + 1);
  const endsPath = first < lineEnd && canClose(first) && text[first + 1] !== "#";
  if (endsPath && (close > lineEnd || !canClose(close))) close = first;
  return canClose(close) ? text.slice(start, close + 1) : null;
}

function unquoted(typed: string, line: number): string {
  const value = typed.slice(1, -1);
  if (!typed.startsWith('"')) return value;
  const looksLikePath = /^"[a-z]:\\|\\[^nrt"$]/i.test(typed);
  if (looksLikePath && /\\[nr]/.test(typed))
    throw badLine(line, "has a \\n or \\r that may not mean a line break: put a path in single quotes");
  return value.replaceAll("\\n", "\n").replaceAll("\\r", "\r");
}

/**
 * Dialects of .env disagree on `$`, `#` and backslash escapes, except in single quotes. Returns the first of these, or
 * a quote that encloses nothing. In a bare value, only Java's escapes count, since others are common in paths.
 */
function doubtfulPartOf(typed: string, isQuoted: boolean): string | null {
  if (isQuoted && typed.startsWith("'")) return null;
  const doubtful = isQuoted
    ? /\$(?=[{a-z_])|\\["\\$t]/i
    : /^[\p{Quotation_Mark}`]|\$(?=[{a-z_])|#|\\(?:[:=]|u[\da-f]{4})/iu;
  return doubtful.exec(typed)?.[0] ?? null;
}
