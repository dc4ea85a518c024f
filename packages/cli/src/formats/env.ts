import { parse } from "dotenv";
import { badLine, looksEmptied } from "./tree.js";
import type { Pair } from "./tree.js";

const NAME = /^\s*(?:export\s+)?([\w.-]+)\s*=(\s*)/;
const COMMENT = /^\s*(?:#|$)/;

interface Value {
  /** The value as it stands in the file, with its quotes. */
  readonly typed: string;
  readonly value: string;
}

/** Reads a `.env` file. dotenv gets one assignment at a time, because it skips what it does not understand. */
export function* assignmentsOf(text: string, warn: (text: string) => void): Generator<Pair> {
  let at = 0;
  let line = 1;
  while (at < text.length) {
    const statement = text.slice(at, endOfLine(text, at));
    if (COMMENT.test(statement)) {
      at += statement.length + 1;
      line += 1;
      continue;
    }
    const [head, key = "", space = ""] = NAME.exec(statement) ?? [];
    if (head === undefined)
      throw badLine(line, "is not NAME=value, with a name of letters, digits, _, . and -");
    const start = at + head.length;
    const firstCharacter = text.charAt(start);
    if (/[‘’“”„]/.test(firstCharacter))
      throw badLine(line, "has typographic quotes: use straight ones, or put those around them");
    const { typed, value } = /["'`]/.test(firstCharacter)
      ? quotedValue(text, start, line)
      : bareValue(space + statement.slice(head.length), line, warn);
    const doubt = doubtfulPartOf(typed);
    if (doubt !== null) warn(`line ${line} has ${doubt} in the value of ${key}, which is stored as typed`);
    yield { line, key, value };
    // A quoted value may span several lines.
    at = endOfLine(text, start + typed.length) + 1;
    line += typed.split("\n").length;
  }
}

function endOfLine(text: string, from: number): number {
  const newline = text.indexOf("\n", from);
  return newline === -1 ? text.length : newline;
}

function bareValue(afterEquals: string, line: number, warn: (text: string) => void): Value {
  if (/^\s+#\S/.test(afterEquals)) warn(looksEmptied(line));
  const typed = afterEquals.replace(/\s#.*/s, "").trim();
  return { typed, value: typed };
}

function quotedValue(text: string, start: number, line: number): Value {
  const quote = text.charAt(start);
  const close = closingQuote(text, start);
  if (close === null)
    throw badLine(
      line,
      `opens a ${quote} that does not close at the end of the value, which must not contain that quote`,
    );
  const typed = text.slice(start, close + 1);
  const looksLikePath = /^"[a-z]:\\|\\[^nrt"$]/i.test(typed);
  if (quote === '"' && looksLikePath && /\\[nr]/.test(typed))
    throw badLine(line, "has a \\n or \\r that may not mean a line break: put a path in single quotes");
  try {
    return { typed, value: parse(`value=${typed}`)["value"] ?? "" };
  } catch {
    // dotenv's regular expression overflows the stack at several million characters.
    throw badLine(line, `has a quoted value of ${typed.length} characters, which is too long to read`);
  }
}

/**
 * Finds the quote that closes the one at `start`. Only spaces or a comment may follow it on its line. That is normally
 * the first unescaped quote. But a Windows path may end in a backslash, as in "C:\dir\", so an escaped quote that ends
 * the opening line is preferred to an unescaped one on a later line.
 */
function closingQuote(text: string, start: number): number | null {
  const quote = text.charAt(start);
  const lineEnd = endOfLine(text, start);
  const canClose = (at: number): boolean =>
    at !== -1 && COMMENT.test(text.slice(at + 1, endOfLine(text, at)));
  const first = text.indexOf(quote, start + 1);
  let unescaped = first;
  while (text[unescaped - 1] === "\\") unescaped = text.indexOf(quote, unescaped + 1);
  if (unescaped < lineEnd && canClose(unescaped)) return unescaped;
  if (first < lineEnd && canClose(first) && text[first + 1] !== "#") return first;
  return canClose(unescaped) ? unescaped : null;
}

/**
 * Dialects of .env disagree on `$`, `#` and backslash escapes, except in single quotes. Returns the first of these. In
 * a bare value, only the escapes of Java's properties count, since others are common in paths.
 */
function doubtfulPartOf(typed: string): string | null {
  if (typed.startsWith("'")) return null;
  const doubtful = typed.startsWith('"')
    ? /\$(?=[{a-z_])|\\["\\$t]/i
    : /\$(?=[{a-z_])|#|\\(?:[:=]|u[\da-f]{4})/i;
  return doubtful.exec(typed)?.[0] ?? null;
}
