// Reads a .properties file as `java.util.Properties.load` does, with Spring's `#---` between documents.
import { badLine, chosenDocument } from "./tree.js";
import type { Pair } from "./tree.js";

const INDENT = /^[ \t\f]+/;
/** The key ends at the first `=`, `:` or space that is not escaped. */
const KEY_END = /\\.|[ \t\f=:]/gs;
const SEPARATOR = /^[ \t\f]*[=:]?[ \t\f]*/;
const ESCAPES: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };

export function propertiesOf(text: string, wanted: number | null): Pair[] {
  const lines = text.split("\n");
  const documents: { line: number; pairs: Pair[] }[] = [];
  let pairs: Pair[] = [];
  for (let at = 0; at < lines.length; at += 1) {
    const line = at + 1;
    if (separatesDocuments(lines, at)) pairs = [];
    const first = (lines[at] ?? "").replace(INDENT, "");
    if (/^(?:[#!]|$)/.test(first)) continue;
    let statement = "";
    let part = first;
    for (; isContinued(part); part = (lines[(at += 1)] ?? "").replace(INDENT, ""))
      statement += part.slice(0, -1);
    if (pairs.push(pairOf(statement + part, line)) === 1) documents.push({ line, pairs });
  }
  return chosenDocument(documents, wanted)?.pairs ?? [];
}

/** Spring takes the dashes for an ordinary comment if a comment of the same kind is next to them. */
function separatesDocuments(lines: readonly string[], at: number): boolean {
  const [, sign] = /^([#!])---\s*$/.exec(lines[at] ?? "") ?? [];
  return sign !== undefined && ![lines[at - 1], lines[at + 1]].some((next) => next?.startsWith(sign));
}

function isContinued(part: string): boolean {
  return part.replaceAll("\\\\", "").endsWith("\\");
}

function pairOf(statement: string, line: number): Pair {
  const keyEnd =
    [...statement.matchAll(KEY_END)].find(([found]) => found.length === 1)?.index ?? statement.length;
  const unescaped = (typed: string): string =>
    typed.replaceAll(/\\(u[\da-fA-F]{4}|.)/gs, (_, escape: string) => {
      if (escape === "u") throw badLine(line, "has a \\u without four hex digits: write a backslash as \\\\");
      return escape.length === 5
        ? String.fromCharCode(Number.parseInt(escape.slice(1), 16))
        : (ESCAPES[escape] ?? escape);
    });
  return {
    line,
    key: unescaped(statement.slice(0, keyEnd)),
    value: unescaped(statement.slice(keyEnd).replace(SEPARATOR, "")),
  };
}
