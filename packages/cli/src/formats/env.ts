import { parse } from "dotenv";
import { badLine } from "./tree.js";
import type { Pair } from "./tree.js";

const NAME = /^\s*(?:export\s+)?([\w.-]+)\s*=(\s*)/;
const COMMENT = /^\s*(?:#|$)/;

/** Reads a `.env` file. dotenv gets one assignment at a time, because it skips what it does not understand. */
export function* assignmentsOf(text: string, warn: (text: string) => void): Generator<Pair> {
  const endOfLine = (from: number): number => (text.indexOf("\n", from) + 1 || text.length + 1) - 1;
  for (let at = 0, end = 0, line = 1; at < text.length; at = end + 1, line += 1) {
    const statement = text.slice(at, (end = endOfLine(at)));
    if (COMMENT.test(statement)) continue;
    const [head, key = "", space = ""] = NAME.exec(statement) ?? [];
    if (head === undefined)
      throw badLine(line, "is not NAME=value, with a name of letters, digits, _, . and -");
    const start = at + head.length;
    const quote = text.charAt(start);
    if (/[‘’“”„]/.test(quote))
      throw badLine(line, "has typographic quotes: use straight ones, or put those around them");
    let typed = (space + text.slice(start, end)).replace(/\s#.*/s, "").trim();
    let value = typed;
    if (/["'`]/.test(quote)) {
      const close = closingQuote(text, start, end);
      if (close === -1 || !COMMENT.test(text.slice(close + 1, (end = endOfLine(close)))))
        throw badLine(line, `opens a ${quote} that does not close at the end of the value`);
      typed = text.slice(start, close + 1);
      value = parse(`value=${typed}`)["value"] ?? "";
    }
    // The dialects disagree on these, and keeping them loses nothing.
    const [doubt] = (quote === '"' ? /\$\{|\\["\\$]/ : /\$\{|#/).exec(value) ?? [];
    if (doubt !== undefined && quote !== "'")
      warn(`line ${line} has ${doubt} in the value of ${key}, which is stored as typed`);
    yield { line, key, value };
    line += typed.split("\n").length - 1;
  }
}

/** A backslash protects a quote, unless that ends the first line, as it does after a Windows path. */
function closingQuote(text: string, start: number, lineEnd: number): number {
  const quote = text.charAt(start);
  let at = text.indexOf(quote, start + 1);
  while (text[at - 1] === "\\" && !(at < lineEnd && COMMENT.test(text.slice(at + 1, lineEnd))))
    at = text.indexOf(quote, at + 1);
  return at;
}
