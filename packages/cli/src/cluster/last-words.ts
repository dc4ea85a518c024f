import { closeSync, fstatSync, openSync, readSync } from "node:fs";

const TAIL_BYTES = 16_000;
const LINE_CHARACTERS_MAX = 1_000;
const PINO_ERROR_LEVEL = 50;

/** A line in the style `text`, as `plainLine` of packages/node writes it: time, level, place, message, and fields behind a tab. */
const TEXT_LINE = /^\d{4}-\S+ (?<level>[A-Z]+) +\S+ group \d+ term \d+: (?<text>[^\t]*)(?:\t(?<fields>.*))?$/;

interface Word {
  readonly text: string;
  readonly isError: boolean;
  /** The line tells how far the node is with opening its log or its store. */
  readonly isProgress: boolean;
}

/** Reads a line of a node's log: a record in either style, or a plain `error: what happened (CODE)` of the command. */
function wordIn(line: string): Word {
  if (line.startsWith("error: "))
    return { text: line.slice("error: ".length), isError: true, isProgress: false };
  const { level, text, fields = "" } = TEXT_LINE.exec(line)?.groups ?? {};
  if (text !== undefined)
    return {
      text,
      isError: level === "ERROR" || level === "FATAL",
      isProgress: fields.startsWith("opening="),
    };
  // Whatever else wrote it, Node.js itself perhaps: it is shown as it is.
  return wordInJson(line) ?? { text: line, isError: /^\w*Error\b/.test(line), isProgress: false };
}

function wordInJson(line: string): Word | null {
  try {
    const { level, msg, opening } = JSON.parse(line) as Readonly<Record<string, unknown>>;
    if (typeof msg !== "string") return null;
    return { text: msg, isError: Number(level) >= PINO_ERROR_LEVEL, isProgress: opening !== undefined };
  } catch {
    return null;
  }
}

function readFrom(path: string, from: number): string {
  const file = openSync(path, "r");
  try {
    const { size } = fstatSync(file);
    // A log that is shorter than it was has been cut, as logrotate does it: all of it is new.
    const start = Math.max(from > size ? 0 : from, size - TAIL_BYTES);
    const bytes = Buffer.alloc(Math.max(0, size - start));
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, start)).toString("utf8");
  } finally {
    closeSync(file);
  }
}

/** The last lines of a log from byte `from` on; none when it cannot be read. */
function linesFrom(path: string, from: number): readonly string[] {
  try {
    return readFrom(path, from)
      .split("\n")
      .filter((line) => line.trim() !== "");
  } catch {
    return [];
  }
}

/**
 * Why a node ended, in one line: the last error in its log from byte `from` on, where its last start began, else the
 * last line; null when it wrote nothing.
 */
export function lastWords(path: string, from: number): string | null {
  const words = linesFrom(path, from).map(wordIn);
  const last = words.findLast(({ isError }) => isError) ?? words.at(-1);
  return last === undefined ? null : last.text.trim().slice(0, LINE_CHARACTERS_MAX);
}

/**
 * How far a node is with reading its log and opening its store, in its own words (see `OpeningLines` in packages/node): it
 * says so while that takes more than a moment. Null when it has not, from byte `from` of its log on.
 */
export function lastProgress(path: string, from: number): string | null {
  const words = linesFrom(path, from).map(wordIn);
  return words.findLast(({ isProgress }) => isProgress)?.text ?? null;
}
