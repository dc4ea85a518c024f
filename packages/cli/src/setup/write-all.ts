import { randomBytes } from "node:crypto";
import { lstatSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { makeDirectory, removeEmpty } from "@raftkv/launcher";
import { usageError } from "@raftkv/base/command";

/** A folder's files and subfolders, by name. */
export interface Folder {
  readonly [name: string]: string | Folder;
}

function modeOf(name: string): number {
  if (/(?:key\.pem|\.key|\.env)$/.test(name)) return 0o600;
  return name.endsWith(".sh") ? 0o755 : 0o644;
}

function write(path: string, content: string | Folder, finalName = basename(path)): void {
  if (typeof content === "string")
    return writeFileSync(path, content, { flag: "wx", mode: modeOf(finalName), flush: true });
  mkdirSync(path, { mode: 0o700 });
  for (const [name, inner] of Object.entries(content)) write(join(path, name), inner);
}

/**
 * Creates folders and replaces files. Everything is written under a temporary name before anything is renamed, so a full
 * disk or a missing permission changes nothing.
 * @throws {CliError} FILE_EXISTS if one of the folders exists, and BAD_OUTPUT or BAD_DIRECTORY if writing fails.
 */
export function writeAll(contents: ReadonlyMap<string, string | Folder>): void {
  const suffix = randomBytes(4).toString("hex");
  const temporaryOf = (path: string): string => join(dirname(path), `.${basename(path)}.${suffix}`);
  const parents: string[] = [];
  const begun: string[] = [];
  try {
    for (const [path, content] of contents) {
      parents.push(...makeDirectory(dirname(path)));
      if (typeof content !== "string" && lstatSync(path, { throwIfNoEntry: false }) !== undefined)
        throw usageError(`${path} already exists, and setup does not overwrite it`, "FILE_EXISTS");
      begun.push(temporaryOf(path));
      write(temporaryOf(path), content, basename(path));
    }
    for (const path of contents.keys()) renameSync(temporaryOf(path), path);
  } catch (error) {
    for (const path of begun) rmSync(path, { recursive: true, force: true });
    removeEmpty(parents);
    const { message, syscall } = error as NodeJS.ErrnoException;
    throw syscall === undefined ? error : usageError(`setup cannot write: ${message}`, "BAD_OUTPUT");
  }
}
