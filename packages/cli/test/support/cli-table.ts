// Parses the tables of command-lines.md, whose rows are test cases.
import { readFileSync } from "node:fs";

/** A row for a command line that fails, with the expected error. */
export interface WrongLine {
  /** The arguments after `raftkv`. */
  readonly args: readonly string[];
  readonly typed: string;
  /** The command's standard input. */
  readonly input: Buffer | null;
  /** Text that the error message must contain. */
  readonly says: string;
  readonly code: string;
  readonly exit: number;
}

/** The path is relative to `dist-test/support`. */
const PAGE = new URL("../../test/support/command-lines.md", import.meta.url);
const ROW = /^\| `(?<typed>.*)` \| (?<says>.*) \| (?<code>[A-Z_]+) \| (?<exit>\d+) \|$/;

/** Splits a line at spaces outside single quotes. Only the form `printf '…' | raftkv …` supplies stdin. */
function parse(typed: string) {
  const piped = /^printf '(?<text>[^']*)' \\\| raftkv (?<rest>.*)$/.exec(typed)?.groups;
  const rest = piped?.["rest"] ?? typed.replace(/^raftkv ?/, "");
  const args = (rest.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll(/^'|'$/g, ""));
  const text = piped?.["text"];
  return { args, input: text === undefined ? null : unescape(text) };
}

const ESCAPES: Readonly<Record<string, string>> = { "\\": "\\", n: "\n", t: "\t" };

/** Decodes printf's escapes `\\`, `\n`, `\t` and `\xHH`. */
function unescape(text: string): Buffer {
  const parts = text.split(/(\\x[0-9a-f]{2}|\\[\\nt])/);
  return Buffer.concat(
    parts.map((part, at) => {
      if (at % 2 === 0) return Buffer.from(part);
      return part[1] === "x" ? Buffer.from(part.slice(2), "hex") : Buffer.from(ESCAPES[part[1] ?? ""] ?? "");
    }),
  );
}

/** A row for a command line with its expected output. */
export interface AnsweredLine {
  readonly args: readonly string[];
  readonly typed: string;
  readonly input: Buffer | null;
  /** Bytes that the output must contain. */
  readonly prints: Buffer;
  readonly exit: number;
}

const ANSWERED_ROW = /^\| `(?<typed>.*)` \| (?:`(?<prints>.*)`)? ?\| (?<exit>\d+) \|$/;

/** @throws {Error} the heading has no table, so nothing would be tested. */
function rowsBelow(heading: string): string[] {
  const section = readFileSync(PAGE, "utf8").split(`\n## ${heading}\n`)[1]?.split("\n#", 1)[0] ?? "";
  const lines = section.split("\n").filter((line) => line.startsWith("| `"));
  if (lines.length === 0) throw new Error(`there is no table of command lines below "${heading}"`);
  return lines;
}

function groupsOf(line: string, row: RegExp): Readonly<Record<string, string | undefined>> {
  const found = row.exec(line)?.groups;
  if (found === undefined) throw new Error(`a row of a table of command lines is malformed: ${line}`);
  return found;
}

/**
 * Returns the rows of the table below a heading.
 * @throws {Error} a row is malformed, or there are no rows.
 */
export function wrongLines(heading: string): readonly WrongLine[] {
  return rowsBelow(heading).map((line) => {
    const { code = "", exit = "", says = "", typed = "" } = groupsOf(line, ROW);
    return { ...parse(typed), typed, says: says.replaceAll("`", ""), code, exit: Number(exit) };
  });
}

/** Like `wrongLines`, for a table of expected output. */
export function answeredLines(heading: string): readonly AnsweredLine[] {
  return rowsBelow(heading).map((line) => {
    const { exit = "", prints = "", typed = "" } = groupsOf(line, ANSWERED_ROW);
    return { ...parse(typed), typed, prints: unescape(prints), exit: Number(exit) };
  });
}
