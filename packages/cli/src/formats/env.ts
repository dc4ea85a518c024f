import { parse } from "dotenv";
import { badLine, looksEmptied } from "./tree.js";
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
      /** Checks whether only spaces or a comment follow the quote at `close` on its line. */
      const isLast = (close: number): boolean =>
        close > start && COMMENT.test(text.slice(close + 1, endOfLine(close)));
      // The first unescaped quote closes the value. But a Windows path may end in a backslash, so the very first quote
      // counts instead if it is on this line, and the unescaped one is missing, misplaced or on a later line.
      const first = text.indexOf(quote, start + 1);
      let close = first;
      while (text[close - 1] === "\\") close = text.indexOf(quote, close + 1);
      if ((!isLast(close) || (close > end && isLast(first))) && first < end && text[first + 1] !== "#")
        close = first;
      if (!isLast(close))
        throw badLine(
          line,
          `opens a ${quote} that does not close at the end of the value, which must not contain that quote`,
        );
      [typed, end] = [text.slice(start, close + 1), endOfLine(close)];
      if (quote === '"' && /\\[nr]/.test(typed) && /^"[a-z]:\\|\\[^nrt"$]/i.test(typed))
        throw badLine(line, "has a \\n or \\r that may not mean a line break: put a path in single quotes");
      value = parse(`value=${typed}`)["value"] ?? "";
    } else if (/^\s+#\S/.test(space + text.slice(start, end))) warn(looksEmptied(line));
    // Dialects of .env disagree on `$`, `#` and backslash escapes, so these are stored as typed, with a warning.
    const [doubt] = (quote === '"' ? /\$(?=[{a-z_])|\\["\\$t]/i : /\$(?=[{a-z_])|#/i).exec(typed) ?? [];
    if (doubt !== undefined && quote !== "'")
      warn(`line ${line} has ${doubt} in the value of ${key}, which is stored as typed`);
    yield { line, key, value };
    line += typed.split("\n").length - 1;
  }
}
