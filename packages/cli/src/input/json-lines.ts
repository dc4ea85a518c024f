import { CliError, usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import { ENCODING_BYTES, decodeText, encodingOf, whyNoText } from "./text.js";
import type { TextEncoding } from "./text.js";

/** Enough for the largest key and value that any cluster accepts, in base64 and wrapped in JSON. */
const LINE_BYTES_MAX = 400 * 1024 * 1024;
const NEWLINES: Readonly<Record<TextEncoding, Buffer>> = {
  "UTF-8": Buffer.from([10]),
  "UTF-16LE": Buffer.from([10, 0]),
  "UTF-16BE": Buffer.from([0, 10]),
  // UTF-32 is rejected at the first line, so any separator will do.
  "UTF-32": Buffer.from([10]),
};

export interface Line {
  readonly number: number;
  readonly text: string;
}

/**
 * Yields the non-blank lines of a UTF-8 or UTF-16 input as they arrive. Lines end with LF, CRLF, CR or end of input.
 * @throws {CliError} BAD_INPUT if the input is unreadable or not text, or TOO_LARGE if a line is too long.
 */
export async function* linesOf(
  input: AsyncIterable<unknown>,
  bytesMax: number = LINE_BYTES_MAX,
): AsyncGenerator<Line, void, undefined> {
  let number = 0;
  let encoding: TextEncoding = "UTF-8";
  let pending: Buffer[] = [];
  let pendingBytes = 0;
  /** Decodes the pending bytes followed by `end`, and empties `pending`. */
  const takeLines = (end: Buffer): Line[] => {
    const text = decodeText(Buffer.concat([...pending, end]), encoding);
    if (text === null) throw usageError(`line ${number + 1} ${whyNoText(encoding)}`, "BAD_INPUT");
    pending = [];
    pendingBytes = 0;
    // A JSON string cannot contain a raw CR, so a lone CR always ends a line.
    const parts = text.trimEnd().split("\r");
    const lines = parts.map((part, at) => ({ number: number + 1 + at, text: part.trim() }));
    number += parts.length;
    return lines.filter((line) => line.text !== "");
  };
  for await (const piece of piecesOf(input)) {
    encoding = piece.encoding;
    const newline = NEWLINES[encoding];
    let rest = piece.bytes;
    for (let end = lineEnd(rest, newline); end >= 0; end = lineEnd(rest, newline)) {
      for (const line of takeLines(rest.subarray(0, end))) yield line;
      rest = rest.subarray(end + newline.length);
    }
    if (rest.length > 0) pending.push(rest);
    pendingBytes += rest.length;
    if (pendingBytes > bytesMax)
      throw new CliError("TOO_LARGE", EXIT.refused, `line ${number + 1} has more than ${bytesMax} bytes`);
  }
  yield* takeLines(Buffer.alloc(0));
}

/** Finds the first aligned newline. In UTF-16, an unaligned match would span two other characters. */
function lineEnd(bytes: Buffer, newline: Buffer): number {
  let at = bytes.indexOf(newline);
  while (at >= 0 && at % newline.length !== 0) at = bytes.indexOf(newline, at + 1);
  return at;
}

/** Yields the input in pieces that are aligned to code units, wherever the pipe happened to split it. */
async function* piecesOf(
  input: AsyncIterable<unknown>,
): AsyncGenerator<{ readonly bytes: Buffer; readonly encoding: TextEncoding }, void, undefined> {
  let encoding: TextEncoding | null = null;
  let buffered: Buffer = Buffer.alloc(0);
  for await (const chunk of chunksOf(input)) {
    buffered = buffered.length === 0 ? chunk : Buffer.concat([buffered, chunk]);
    if (encoding === null && buffered.length < ENCODING_BYTES) continue;
    encoding ??= encodingOf(buffered);
    const alignedBytes = buffered.length - (buffered.length % NEWLINES[encoding].length);
    yield { bytes: buffered.subarray(0, alignedBytes), encoding };
    buffered = buffered.subarray(alignedBytes);
  }
  if (buffered.length > 0) yield { bytes: buffered, encoding: encoding ?? encodingOf(buffered) };
}

/** Yields the input's chunks and closes it afterwards, since an open standard input would keep the process alive. */
export async function* chunksOf(input: AsyncIterable<unknown>): AsyncGenerator<Buffer, void, undefined> {
  const chunks: AsyncIterator<unknown> = input[Symbol.asyncIterator]();
  try {
    for (let chunk = await next(chunks); chunk !== null; chunk = await next(chunks)) yield chunk;
  } finally {
    await chunks.return?.();
  }
}

async function next(chunks: AsyncIterator<unknown>): Promise<Buffer | null> {
  try {
    const { done = false, value } = await chunks.next();
    return done ? null : Buffer.from(value as Uint8Array);
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw usageError(`the input cannot be read: ${(error as Error).message}`, "BAD_INPUT");
  }
}
