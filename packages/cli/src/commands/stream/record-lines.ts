import { CliError, usageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import { chunksOf } from "../../input/json-lines.js";

const LF = 10;
const CR = 13;
/** No cluster takes a larger record, even as hexadecimal digits. */
const LINE_BYTES_MAX = 512 * 1024 * 1024;
const MARKS = [
  { encoding: "utf-8", bytes: Buffer.from("efbbbf", "hex") },
  { encoding: "utf-32", bytes: Buffer.from("fffe0000", "hex") },
  { encoding: "utf-32", bytes: Buffer.from("0000feff", "hex") },
  { encoding: "utf-16le", bytes: Buffer.from("fffe", "hex") },
  { encoding: "utf-16be", bytes: Buffer.from("feff", "hex") },
];

/**
 * Gives the lines of an input as soon as they are there, all that came together in one array. An empty line is a line, and
 * the last one needs no end. Lines are bytes and need not be text.
 * @param isVerbatim keeps a CR before the LF and a byte-order mark, and converts no UTF-16.
 * @throws {CliError} BAD_INPUT: it cannot be read, or is not what its byte-order mark says; TOO_LARGE: a line has no end.
 */
export async function* recordLines(
  input: AsyncIterable<unknown>,
  isVerbatim: boolean,
  bytesMax: number = LINE_BYTES_MAX,
): AsyncGenerator<readonly Buffer[], void, undefined> {
  const withoutCr = (line: Buffer): Buffer =>
    !isVerbatim && line[line.length - 1] === CR ? line.subarray(0, -1) : line;
  const pending: Buffer[] = [];
  let pendingBytes = 0;
  for await (const chunk of isVerbatim ? chunksOf(input) : withoutMark(chunksOf(input))) {
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = chunk.indexOf(LF); end >= 0; end = chunk.indexOf(LF, start)) {
      const part = chunk.subarray(start, end);
      lines.push(withoutCr(pending.length === 0 ? part : Buffer.concat([...pending.splice(0), part])));
      pendingBytes = 0;
      start = end + 1;
    }
    if (start < chunk.length) pending.push(chunk.subarray(start));
    pendingBytes += chunk.length - start;
    if (lines.length > 0) yield lines;
    if (pendingBytes > bytesMax)
      throw new CliError("TOO_LARGE", EXIT.refused, `a line has more than ${bytesMax} bytes`);
  }
  if (pending.length > 0) yield [withoutCr(Buffer.concat(pending))];
}

/** Drops a byte-order mark, and turns the UTF-16 behind one into UTF-8. Only the mark counts, since records may be any bytes. */
async function* withoutMark(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let head: Buffer = Buffer.alloc(0);
  let convert: Convert | null = null;
  for await (const chunk of chunks) {
    if (convert !== null) {
      yield convert(chunk, false);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    // A short first line of a slow pipe must not wait for more, so only the start of a mark is held back.
    if (MARKS.some(({ bytes }) => bytes.length > head.length && startsWith(bytes, head))) continue;
    convert = converterFor(head);
    yield convert(head, false);
  }
  yield convert === null ? converterFor(head)(head, true) : convert(Buffer.alloc(0), true);
}

type Convert = (chunk: Buffer, isLast: boolean) => Buffer;

function converterFor(head: Buffer): Convert {
  const mark = MARKS.find(({ bytes }) => startsWith(head, bytes));
  if (mark === undefined) return (chunk) => chunk;
  if (mark.encoding === "utf-8")
    return (chunk) => (chunk === head ? chunk.subarray(mark.bytes.length) : chunk);
  const advice = "save it as UTF-8, or give --verbatim if it is no text";
  if (mark.encoding === "utf-32") throw usageError(`standard input is UTF-32: ${advice}`, "BAD_INPUT");
  const decoder = new TextDecoder(mark.encoding, { fatal: true });
  return (chunk, isLast) => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: !isLast }));
    } catch {
      throw usageError(`standard input begins like UTF-16, but is none: ${advice}`, "BAD_INPUT");
    }
  };
}

function startsWith(bytes: Buffer, start: Buffer): boolean {
  return bytes.subarray(0, start.length).equals(start);
}
