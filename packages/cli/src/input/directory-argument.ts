import { ConfigurationError, demandMounted, directoryPath, filePath } from "@raftkv/node/files";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";

type World = Pick<Context, "cwd">;

/** Resolves a directory argument. An empty one is rejected, so an unset `"$DIR"` never means the working directory. */
export function directoryArgument(world: World, name: string, text: string): string {
  const path = asUsage(() => directoryPath({ setting: name, text }, world));
  demandMounted(path);
  return path;
}

/** Resolves a file name from an argument or an environment variable. @throws {CliError} USAGE. */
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
