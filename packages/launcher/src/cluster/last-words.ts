// Reads the end of a local node's `node.log`, to report why the node exited or how far its startup has come.
import { closeSync, fstatSync, openSync, readSync } from "node:fs";

const TAIL_BYTES = 16_000;
const LINE_CHARACTERS_MAX = 1_000;
const PINO_ERROR_LEVEL = 50;

/** Matches a log line in the `text` style (see `plainLine` in packages/node). A tab precedes the optional fields. */
const TEXT_LINE = /^\d{4}-\S+ (?<level>[A-Z]+) +\S+ group \d+ term \d+: (?<text>[^\t]*)(?:\t(?<fields>.*))?$/;

interface LogLine {
  readonly text: string;
  readonly isError: boolean;
  /** Whether the line reports the node's progress in opening its log or store. */
  readonly isProgress: boolean;
}

/** Parses a line of a node's log: a text record, a JSON record, or the command's own `error: message (CODE)`. */
function parseLogLine(line: string): LogLine {
  if (line.startsWith("error: "))
    return { text: line.slice("error: ".length), isError: true, isProgress: false };
  const { level, text, fields = "" } = TEXT_LINE.exec(line)?.groups ?? {};
  if (text !== undefined)
    return {
      text,
      isError: level === "ERROR" || level === "FATAL",
      isProgress: fields.startsWith("opening="),
    };
  // Any other line, such as a crash message from Node.js, is kept unchanged.
  return parseJsonLogLine(line) ?? { text: line, isError: /^\w*Error\b/.test(line), isProgress: false };
}

function parseJsonLogLine(line: string): LogLine | null {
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
    // A file shorter than `from` was truncated (by logrotate, for example), so `from` is ignored.
    const start = Math.max(from > size ? 0 : from, size - TAIL_BYTES);
    const bytes = Buffer.alloc(Math.max(0, size - start));
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, start)).toString("utf8");
  } finally {
    closeSync(file);
  }
}

function linesFrom(path: string, from: number): readonly string[] {
  try {
    return readFrom(path, from)
      .split("\n")
      .filter((line) => line.trim() !== "");
  } catch {
    return [];
  }
}

/** Returns the likely reason for a node's exit: the last error logged after byte `from`, or the last line, or null. */
export function exitReason(path: string, from: number): string | null {
  const logLines = linesFrom(path, from).map(parseLogLine);
  const last = logLines.findLast(({ isError }) => isError) ?? logLines.at(-1);
  return last === undefined ? null : last.text.trim().slice(0, LINE_CHARACTERS_MAX);
}

/** Returns the last startup progress message after byte `from`, or null (see `OpeningLines` in packages/node). */
export function lastProgress(path: string, from: number): string | null {
  const logLines = linesFrom(path, from).map(parseLogLine);
  return logLines.findLast(({ isProgress }) => isProgress)?.text ?? null;
}
