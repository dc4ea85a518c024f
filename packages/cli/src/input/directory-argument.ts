import { ConfigurationError, demandMounted, directoryPath, filePath } from "@raftkv/node/files";
import { unescapeText } from "./arguments.js";
import type { Context } from "../context.js";
import { usageError } from "../errors.js";

type World = Pick<Context, "cwd" | "env">;

/**
 * The directory of a node or a cluster as it was typed, as an absolute path.
 * @throws {CliError} USAGE: it is empty, as `"$DIR"` is where nobody set DIR, which must not mean the current folder; or it has
 *   a character that is not likely to be meant. @throws {DataDirectoryError} NOT_MOUNTED.
 */
export function directoryArgument(world: World, name: string, shielded: string): string {
  const path = asUsage(() => directoryPath({ setting: name, text: unescapeText(shielded) }, world));
  demandMounted(path);
  return path;
}

/** The same for a file, of which the name may come from a variable too. @throws {CliError} USAGE. */
export function fileArgument(world: World, name: string, text: string): string {
  return asUsage(() => filePath({ setting: name, text }, world));
}

function asUsage(read: () => string): string {
  try {
    return read();
  } catch (error) {
    throw error instanceof ConfigurationError ? usageError(error.message) : error;
  }
}
