import { open, readdir, stat } from "node:fs/promises";
import { Readable, pipeline } from "node:stream";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { fileArgument } from "../directory-argument.js";
import { HEAD_BYTES, describeDirectory, kindOf } from "./file-kinds.js";
import type { FileKind } from "./file-kinds.js";
import { chunksOf } from "./lines.js";
import { isStandardInput } from "./standard-input.js";

/** The input that a FILE argument names. */
export interface NamedInput {
  /** What messages call the input: the argument as typed, or "standard input". */
  readonly name: string;
  /** The path of a regular file that holds exactly `chunks`. It is null for a pipe, and for gzip. */
  readonly plainPath: string | null;
  /** The kind of the contents, after gzip has been removed. */
  readonly kind: FileKind | null;
  /** The first of the `chunks`. */
  readonly head: Buffer;
  readonly chunks: AsyncIterable<Buffer>;
  /** Releases the input, since an open pipe would keep the process alive. */
  readonly close: () => void;
}

/** The compressed bytes are cut off or damaged. */
export class BrokenGzipError extends CliError {
  constructor(name: string, cause: Error) {
    super(
      "BAD_INPUT",
      EXIT.usage,
      `${name} is compressed with gzip, but is cut off or damaged: ${cause.message}`,
    );
  }
}

/**
 * Opens a file, a pipe, or standard input for `-`. It recognizes the contents, and decompresses gzip.
 * @throws {CliError} BAD_INPUT if there is nothing to read.
 */
export async function openInput(
  context: Context,
  file: string,
  standardInput: () => Readable = () => context.input,
): Promise<NamedInput> {
  const name = isStandardInput(file) ? "standard input" : file;
  const { path, source } = isStandardInput(file)
    ? { path: null, source: standardInput() }
    : await openFile(file, fileArgument(context, "FILE", file));
  const close = (): void => void source.destroy();
  try {
    const outer = await recognize(chunksOf(source));
    if (outer.kind?.id !== "gzip") return { name, plainPath: path, ...outer, close };
    return { name, plainPath: null, ...(await recognize(gunzipped(name, outer.chunks))), close };
  } catch (error) {
    close();
    throw error;
  }
}

/** The returned path is null unless the file is regular, and so can be read again. */
async function openFile(file: string, path: string): Promise<{ path: string | null; source: Readable }> {
  try {
    const found = await stat(path);
    if (found.isDirectory()) throw new Error(`${file} is ${describeDirectory(await readdir(path))}`);
    return { path: found.isFile() ? path : null, source: (await open(path)).createReadStream() };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw usageError(code === "ENOENT" ? `there is no file ${file}` : message, "BAD_INPUT");
  }
}

/** Looks at the first bytes, and returns all of the input. */
async function recognize(
  input: AsyncGenerator<Buffer>,
): Promise<Pick<NamedInput, "kind" | "head" | "chunks">> {
  let head: Buffer = Buffer.alloc(0);
  // A line that ends a JSON object is enough, so that a slow writer's first line is not held back.
  while (head.length < HEAD_BYTES && !head.includes("}\n")) {
    const next = await input.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* chunks(): AsyncGenerator<Buffer> {
    yield head;
    yield* input;
  }
  return { kind: kindOf(head), head, chunks: chunks() };
}

async function* gunzipped(name: string, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { createGunzip } = await import("node:zlib");
  try {
    // A failure of either stream is thrown by the iteration, so the callback has nothing to do.
    yield* pipeline(Readable.from(chunks), createGunzip(), () => undefined);
  } catch (error) {
    throw error instanceof CliError ? error : new BrokenGzipError(name, error as Error);
  }
}
