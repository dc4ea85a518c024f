import { randomUUID } from "node:crypto";
import { open, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { usageError } from "@raftkv/base/command";
import { linkTarget } from "../base/link-target.js";

/** Settings hold passwords, so only the owner may read a new file. */
const NEW_MODE = 0o600;

/** Replaces a file, or the target of a link, so that a reader finds the old text or the new, also after a crash. */
export async function replaceFile(given: string, text: string): Promise<void> {
  const path = await linkTarget(given);
  const old = await stat(path).catch(() => null);
  if (old?.isFile() === false) throw usageError(`--to must be a regular file, but ${given} is not`);
  // The name is hidden, so that a program that includes `*` does not read half a file.
  const temporary = join(dirname(path), `.${basename(path)}.${randomUUID()}`);
  try {
    const file = await open(temporary, "wx", NEW_MODE);
    try {
      await file.writeFile(text);
      if (old !== null) {
        // Only root may give a file away, but its owner may give it to another of their groups.
        await file.chown(old.uid, old.gid).catch(() => file.chown(-1, old.gid).catch(() => undefined));
        await file.chmod(old.mode & 0o777);
      }
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => undefined);
    if (error instanceof Error) error.message = `${given} cannot be replaced: ${error.message}`;
    throw error;
  }
}
