// Reads a .properties file as `java.util.Properties.load` does, with Spring's `#---` between documents.
import { Properties } from "properties-file/parser";
import { badLine, chosenDocument } from "./tree.js";
import type { Pair } from "./tree.js";

/** Finds the mistake for which the library throws. Its message has no line, and quotes the value. */
const BAD_ESCAPE = /^(?!\s*[#!])(?:[^\\]|\\.)*?\\u(?![\da-fA-F]{4})/;

export function propertiesOf(text: string, wanted: number | null): Pair[] {
  const lines = text.split("\n");
  const documents: { line: number; pairs: Pair[] }[] = [];
  let pairs: Pair[] = [];
  for (const node of parse(text, lines).nodes) {
    if (node.type === "comment" && separatesDocuments(lines, node.lineNumber - 1)) pairs = [];
    if (node.type !== "property") continue;
    const { key, startingLineNumber: line, value } = node;
    if (pairs.push({ line, key, value }) === 1) documents.push({ line, pairs });
  }
  return chosenDocument(documents, wanted)?.pairs ?? [];
}

function parse(text: string, lines: readonly string[]): Properties {
  try {
    return new Properties(text);
  } catch {
    const line = lines.findIndex((typed) => BAD_ESCAPE.test(typed)) + 1;
    throw badLine(line, "has a \\u without four hex digits: write a backslash as \\\\");
  }
}

/** Spring takes the dashes for an ordinary comment if a comment of the same kind is next to them. */
function separatesDocuments(lines: readonly string[], at: number): boolean {
  const [, sign] = /^([#!])---\s*$/.exec(lines[at] ?? "") ?? [];
  return sign !== undefined && ![lines[at - 1], lines[at + 1]].some((next) => next?.startsWith(sign));
}
