import { NOT_TEXT, decodeText } from "@raftkv/base";
import { CliError, EXIT, usageError } from "@raftkv/base/command";

const LF = 10;
const CR = 13;
const MARK = Buffer.from("\uFEFF");
/** The longest line. It is enough for the largest record that any cluster accepts, written in hex. */
const LINE_BYTES_MAX = 512 * 1024 * 1024;
/** Enough for the largest key and value that any cluster accepts, in base64 and wrapped in JSON. */
const TEXT_BYTES_MAX = 400 * 1024 * 1024;

export interface Line {
  readonly number: number;
  readonly text: string;
}

/**
 * Splits the input into lines of raw bytes and yields them in batches as they arrive. Empty lines are kept, and the
 * last line needs no newline.
 * @param isVerbatim keeps a trailing CR and a byte-order mark.
 * @throws {CliError} BAD_INPUT if the input is unreadable, or TOO_LARGE.
 */
export async function* recordLines(
  input: AsyncIterable<unknown>,
  isVerbatim: boolean,
  bytesMax: number = LINE_BYTES_MAX,
): AsyncGenerator<readonly Buffer[], void, undefined> {
  let count = 0;
  const trimmed = (line: Buffer): Buffer => {
    count += 1;
    if (isVerbatim) return line;
    if (count === 1 && MARK.equals(line.subarray(0, MARK.length))) line = line.subarray(MARK.length);
    return line[line.length - 1] === CR ? line.subarray(0, -1) : line;
  };
  const pending: Buffer[] = [];
  let pendingBytes = 0;
  for await (const chunk of chunksOf(input)) {
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = chunk.indexOf(LF); end >= 0; end = chunk.indexOf(LF, start)) {
      const part = chunk.subarray(start, end);
      lines.push(trimmed(pending.length === 0 ? part : Buffer.concat([...pending.splice(0), part])));
      pendingBytes = 0;
      start = end + 1;
    }
    if (start < chunk.length) pending.push(chunk.subarray(start));
    pendingBytes += chunk.length - start;
    if (lines.length > 0) yield lines;
    if (pendingBytes > bytesMax)
      throw new CliError("TOO_LARGE", EXIT.refused, `line ${count + 1} has more than ${bytesMax} bytes`);
  }
  const last = trimmed(Buffer.concat(pending));
  if (last.length > 0) yield [last];
}

/** Yields the non-blank lines of a text as they arrive. @throws {CliError} BAD_INPUT, TOO_LARGE. */
export async function* linesOf(
  input: AsyncIterable<unknown>,
  bytesMax: number = TEXT_BYTES_MAX,
): AsyncGenerator<Line, void, undefined> {
  let number = 0;
  for await (const lines of recordLines(input, false, bytesMax))
    for (const bytes of lines) {
      const text = decodeText(bytes);
      if (text === null) throw usageError(`line ${number + 1} ${NOT_TEXT}`, "BAD_INPUT");
      // A lone CR has become a line end.
      for (const part of text.split("\n")) {
        number += 1;
        if (part.trim() !== "") yield { number, text: part.trim() };
      }
    }
}

/** Yields the input's chunks and closes it afterwards, since an open standard input would keep the process alive. */
export async function* chunksOf(input: AsyncIterable<unknown>): AsyncGenerator<Buffer, void, undefined> {
  try {
    for await (const chunk of input) yield Buffer.from(chunk as Uint8Array);
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw usageError(`the input cannot be read: ${(error as Error).message}`, "BAD_INPUT");
  }
}
