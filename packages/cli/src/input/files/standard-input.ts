import { fstatSync } from "node:fs";
import { Readable } from "node:stream";
import { isatty } from "node:tty";
import { NOT_TEXT, decodeText } from "@raftkv/base";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { kindOf } from "./file-kinds.js";

/** The upper bound of a node's `--max-value-bytes`, so no cluster accepts a larger value. */
const VALUE_BYTES_MAX = 256 * 1024 * 1024;

/** Checks whether a file name means standard input. The paths are not opened, since that fails for a socket. */
export function isStandardInput(file: string): boolean {
  return ["-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"].includes(file);
}

/**
 * Returns standard input, or a stream that fails if the input is a directory or a block device. Node.js presents those
 * as empty streams, which would make the command store an empty value.
 */
export function standardInput(): Readable {
  // `bigint` avoids a bug in Node.js 20 and 22: a plain fstat of a pipe overwrites a buffer that the module loader
  // reads, and the loader then fails to resolve symlinked packages.
  const kind = fstatSync(0, { bigint: true });
  if (kind.isDirectory()) return failing("it is a directory");
  if (kind.isBlockDevice()) return failing("it is a block device");
  // Node.js opens a terminal anew for itself, which affects no other process.
  return isatty(0) ? process.stdin : openedOnUse();
}

/**
 * Stands for `process.stdin` without touching it before its first use. Node.js makes a pipe non-blocking when it creates
 * that stream, and the reads of all other processes that share the pipe then fail, such as a shell's `read`.
 */
function openedOnUse(): Readable {
  return new Proxy({} as Readable, {
    getPrototypeOf: () => Reflect.getPrototypeOf(process.stdin),
    get(_nothing, name) {
      const member: unknown = name === "isTTY" ? false : Reflect.get(process.stdin, name);
      return typeof member === "function" ? member.bind(process.stdin) : member;
    },
  });
}

function failing(why: string): Readable {
  return new Readable({
    read() {
      this.destroy(new Error(why));
    },
  });
}

/** Reads the whole input as one value. Throws BAD_INPUT if reading fails, and TOO_LARGE above `bytesMax`. */
export async function readValue(
  input: AsyncIterable<unknown>,
  bytesMax: number = VALUE_BYTES_MAX,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of input) {
      const part = Buffer.from(chunk as Uint8Array);
      bytes += part.length;
      if (bytes > bytesMax) break;
      chunks.push(part);
    }
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw usageError(`standard input cannot be read: ${(error as Error).message}`, "BAD_INPUT");
  }
  if (bytes <= bytesMax) return Buffer.concat(chunks);
  throw new CliError(
    "TOO_LARGE",
    EXIT.refused,
    `standard input has more than ${bytesMax} bytes, the most that any cluster accepts`,
  );
}

/**
 * Reads the whole input as text.
 * @param advice ends the message about bytes that are not text. @throws {CliError} BAD_INPUT, TOO_LARGE.
 */
export async function readText(input: Readable, advice = ""): Promise<string> {
  const bytes = await readValue(input);
  const text = decodeText(bytes);
  if (text !== null) return text;
  const kind = kindOf(bytes);
  throw usageError(`standard input ${kind === null ? NOT_TEXT + advice : `is ${kind.says}`}`, "BAD_INPUT");
}
