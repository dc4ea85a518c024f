import { CliError, usageError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import { chunksOf } from "../../input/json-lines.js";
import { hasPrefix } from "../../input/key-arguments.js";

const LF = 10;
const CR = 13;
/** The longest line. It is enough for the largest record that any cluster accepts, written in hex. */
const LINE_BYTES_MAX = 512 * 1024 * 1024;
const MARKS = [
  { encoding: "utf-8", bytes: Buffer.from("efbbbf", "hex") },
  { encoding: "utf-32", bytes: Buffer.from("fffe0000", "hex") },
  { encoding: "utf-32", bytes: Buffer.from("0000feff", "hex") },
  { encoding: "utf-16le", bytes: Buffer.from("fffe", "hex") },
  { encoding: "utf-16be", bytes: Buffer.from("feff", "hex") },
];

/**
 * Splits the input into lines of raw bytes and yields them in batches as they arrive. Empty lines are kept, and the
 * last line needs no newline.
 * @param isVerbatim keeps a trailing CR and a byte-order mark, and does not convert UTF-16.
 * @throws {CliError} BAD_INPUT if the input is unreadable or contradicts its byte-order mark, or TOO_LARGE.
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

/** Drops a byte-order mark and converts marked UTF-16 to UTF-8. Unmarked input may be binary and is left alone. */
async function* withoutMark(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let head: Buffer = Buffer.alloc(0);
  let convert: Convert | null = null;
  for await (const chunk of chunks) {
    if (convert !== null) {
      yield convert(chunk, false);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    // Wait for more input only while `head` could still become a byte-order mark, so a short first line is not delayed.
    if (MARKS.some(({ bytes }) => bytes.length > head.length && hasPrefix(bytes, head))) continue;
    convert = converterFor(head);
    yield convert(head, false);
  }
  yield convert === null ? converterFor(head)(head, true) : convert(Buffer.alloc(0), true);
}

type Convert = (chunk: Buffer, isLast: boolean) => Buffer;

function converterFor(head: Buffer): Convert {
  const mark = MARKS.find(({ bytes }) => hasPrefix(head, bytes));
  if (mark === undefined) return (chunk) => chunk;
  if (mark.encoding === "utf-8")
    return (chunk) => (chunk === head ? chunk.subarray(mark.bytes.length) : chunk);
  const advice = "save it as UTF-8, or use --verbatim if it is binary";
  if (mark.encoding === "utf-32") throw usageError(`standard input is UTF-32: ${advice}`, "BAD_INPUT");
  const decoder = new TextDecoder(mark.encoding, { fatal: true });
  return (chunk, isLast) => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: !isLast }));
    } catch {
      throw usageError(
        `standard input starts with a UTF-16 byte-order mark, but is not valid UTF-16: ${advice}`,
        "BAD_INPUT",
      );
    }
  };
}
