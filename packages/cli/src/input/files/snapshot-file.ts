import { mkdtempSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeText } from "@raftkv/base";
import { removingAfterwards } from "@raftkv/launcher";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { BrokenGzipError, openInput } from "./named-input.js";
import type { NamedInput } from "./named-input.js";
import { isStandardInput } from "./standard-input.js";

/**
 * Runs `body` with the path of a plain snapshot file, given a FILE argument as yargs delivers it. A pipe or gzip is
 * first copied to a temporary file, because a snapshot is read in several passes. Call this once for each command,
 * since a pipe can be read only once. `body` must verify the snapshot. `isCopy` tells it that the path is temporary.
 * @throws {CliError} BAD_INPUT, SNAPSHOT_DAMAGED for broken gzip, or NOT_A_SNAPSHOT for a file of another kind.
 */
export async function withSnapshotFile<T>(
  context: Context,
  file: string,
  body: (path: string, isCopy: boolean) => Promise<T>,
): Promise<T> {
  if (isStandardInput(file) && (context.input as { isTTY?: boolean }).isTTY === true)
    throw usageError("standard input is a terminal: pipe a snapshot into the command, or name a file");
  let input: NamedInput | null = null;
  try {
    input = await openInput(context, file);
    const { head, kind, name, plainPath } = input;
    if (kind !== null && kind.id !== "snapshot")
      throw new CliError("NOT_A_SNAPSHOT", EXIT.negative, `${name} is ${kind.says}`);
    // Anything else may be a snapshot that is damaged or cut off, which the verification reports.
    const start = decodeText(head.subarray(0, 40));
    if (start !== null && !"raftkv-snapshot".startsWith(start) && !/raftkv|"clusterId"/.test(head.toString()))
      throw new CliError("NOT_A_SNAPSHOT", EXIT.negative, `${name} is text, not a snapshot`);
    return await (plainPath === null ? withCopy(input, (path) => body(path, true)) : body(plainPath, false));
  } catch (error) {
    throw error instanceof BrokenGzipError
      ? new CliError("SNAPSHOT_DAMAGED", EXIT.negative, error.message)
      : error;
  } finally {
    input?.close();
  }
}

async function withCopy<T>({ chunks, name }: NamedInput, body: (path: string) => Promise<T>): Promise<T> {
  const noSpace = (error: unknown): never => {
    if (error instanceof CliError) throw error;
    const why = `${name} cannot be copied to ${tmpdir()}: ${(error as Error).message}`;
    throw usageError(`${why}; set TMPDIR to a directory with room for the snapshot`, "BAD_OUTPUT");
  };
  let directory = "";
  try {
    directory = mkdtempSync(join(tmpdir(), "raftkv-snapshot-"));
  } catch (error) {
    noSpace(error);
  }
  const path = join(directory, "copy");
  return removingAfterwards(directory, async () => {
    await writeFile(path, chunks).catch(noSpace);
    try {
      return await body(path);
    } catch (error) {
      // The message must name the user's input, not the temporary copy.
      if (error instanceof Error) error.message = error.message.replaceAll(path, () => name);
      throw error;
    }
  });
}
