import type { Readable } from "node:stream";
import { CliError, usageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { ENCODING_BYTES, decodeText, encodingOf, whyNoText } from "./text.js";
import type { TextEncoding } from "./text.js";

/** The largest key and value that any cluster takes, in base64, and what is around them. */
const LINE_BYTES_MAX = 400 * 1024 * 1024;
const NEWLINES: Readonly<Record<TextEncoding, Buffer>> = {
  "UTF-8": Buffer.from([10]),
  "UTF-16LE": Buffer.from([10, 0]),
  "UTF-16BE": Buffer.from([0, 10]),
  // Its first line is refused, wherever that ends.
  "UTF-32": Buffer.from([10]),
};

export interface Line {
  /** From 1, as an editor counts. */
  readonly number: number;
  readonly text: string;
}

/**
 * The lines of JSON in an input as they come, in UTF-8 or UTF-16, ended by LF, CRLF or CR; the last one needs no end. Blank ones are left out.
 * @throws {CliError} BAD_INPUT: it cannot be read, or a line is no text; TOO_LARGE: a line has no end.
 */
export async function* linesOf(
  input: Readable,
  bytesMax: number = LINE_BYTES_MAX,
): AsyncGenerator<Line, void, undefined> {
  let number = 0;
  let encoding: TextEncoding = "UTF-8";
  let pending: Buffer[] = [];
  let pendingBytes = 0;
  const lines = (end: Buffer): Line[] => {
    const text = decodeText(Buffer.concat([...pending, end]), encoding);
    if (text === null) throw usageError(`line ${number + 1} ${whyNoText(encoding)}`, "BAD_INPUT");
    pending = [];
    pendingBytes = 0;
    // JSON has no CR within a string, so one that stands alone ends a line.
    const parts = text.trimEnd().split("\r");
    const found = parts.map((part, at) => ({ number: number + 1 + at, text: part.trim() }));
    number += parts.length;
    return found.filter((line) => line.text !== "");
  };
  for await (const piece of piecesOf(input)) {
    encoding = piece.encoding;
    const newline = NEWLINES[encoding];
    let rest = piece.bytes;
    for (let end = lineEnd(rest, newline); end >= 0; end = lineEnd(rest, newline)) {
      for (const line of lines(rest.subarray(0, end))) yield line;
      rest = rest.subarray(end + newline.length);
    }
    if (rest.length > 0) pending.push(rest);
    pendingBytes += rest.length;
    if (pendingBytes > bytesMax)
      throw new CliError("TOO_LARGE", EXIT.refused, `line ${number + 1} has more than ${bytesMax} bytes`);
  }
  yield* lines(Buffer.alloc(0));
}

/** In UTF-16 the bytes of a newline may also be the halves of two other characters. */
function lineEnd(bytes: Buffer, newline: Buffer): number {
  let at = bytes.indexOf(newline);
  while (at >= 0 && at % newline.length !== 0) at = bytes.indexOf(newline, at + 1);
  return at;
}

/** The input in pieces that begin with a whole code unit, wherever a pipe has cut it. */
async function* piecesOf(
  input: Readable,
): AsyncGenerator<{ readonly bytes: Buffer; readonly encoding: TextEncoding }, void, undefined> {
  let encoding: TextEncoding | null = null;
  let held: Buffer = Buffer.alloc(0);
  for await (const chunk of chunksOf(input)) {
    held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
    if (encoding === null && held.length < ENCODING_BYTES) continue;
    encoding ??= encodingOf(held);
    const whole = held.length - (held.length % NEWLINES[encoding].length);
    yield { bytes: held.subarray(0, whole), encoding };
    held = held.subarray(whole);
  }
  if (held.length > 0) yield { bytes: held, encoding: encoding ?? encodingOf(held) };
}

/** Lets go of the input when nobody wants more: standard input that stays open would keep the process. */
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
    throw usageError(`the input cannot be read: ${(error as Error).message}`, "BAD_INPUT");
  }
}
