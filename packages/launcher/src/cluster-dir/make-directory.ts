import { mkdirSync, rmdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { usageError } from "@raftkv/base/command";

function isThere(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code !== "ENOENT" && code !== "ENOTDIR";
  }
}

function isDirectory(path: string): boolean {
  return isThere(path) && statSync(path).isDirectory();
}

/**
 * Creates a directory and its missing parents, and returns the created paths, outermost first. The `recursive` option
 * of `mkdirSync` is avoided because it loops forever on paths such as `/proc/x`.
 */
export function makeDirectory(path: string, mode = 0o777): readonly string[] {
  const missing: string[] = [];
  for (let at = path; !isThere(at) && dirname(at) !== at; at = dirname(at)) missing.unshift(at);
  if (missing.length === 0 && !isDirectory(path)) {
    throw usageError(`${path} is a file, not a directory: choose another --dir`, "NOT_EMPTY");
  }
  const made: string[] = [];
  for (const directory of missing) {
    try {
      mkdirSync(directory, mode);
      made.push(directory);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // Another command created the directory first.
      if (code === "EEXIST" && isDirectory(directory)) continue;
      removeEmpty(made);
      throw usageError(`${path} cannot be created: mkdir ${directory} fails with ${code}`, "BAD_DIRECTORY");
    }
  }
  return made;
}

/** Removes the directories that `makeDirectory` created, as long as they are still empty. */
export function removeEmpty(made: readonly string[]): void {
  for (const directory of made.toReversed()) {
    try {
      rmdirSync(directory);
    } catch {
      return;
    }
  }
}
