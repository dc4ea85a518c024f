// RAFTKV_CLIENT_DIR names a client folder, as written by `raftkv setup`. Flags and the other variables override its files.
import { join } from "node:path";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { CLIENT_FILES, endpointsInFile } from "@raftkv/client/endpoints";
import { fileArgument } from "../input/directory-argument.js";
import { readTextFile } from "../input/files/text-file.js";

export const CLIENT_DIR = "RAFTKV_CLIENT_DIR";
export { CLIENT_FILES };

type World = Pick<Context, "cwd" | "env">;

/** Returns the path of a file in the client folder, or null if no folder is set. */
export function clientFile(world: World, file: keyof typeof CLIENT_FILES): string | null {
  const text = world.env[CLIENT_DIR]?.trim() ?? "";
  return text === "" ? null : join(fileArgument(world, CLIENT_DIR, text), CLIENT_FILES[file]);
}

/** Reads the folder's list of endpoints, without comments. @throws {CliError} USAGE. */
export function readEndpoints(path: string): string {
  try {
    return endpointsInFile(readTextFile(path));
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    throw usageError(
      `${CLIENT_DIR} must be a folder such as raftkv-setup/clients/root, but ${path} cannot be read (${code})`,
    );
  }
}
