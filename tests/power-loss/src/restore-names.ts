import { existsSync, lstatSync, readdirSync, renameSync, rmSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { readNamesJournal } from "./journal.js";
import type { NamesChange } from "./journal.js";

/** Chooses how many of a directory's unsynced changes survive. The survivors are always the oldest ones. */
export type NamesFate = (unsynced: number) => number;

/**
 * Undoes unsynced changes in `root` and its subdirectories, and returns the times of the lost changes. It works top
 * down, so a directory whose own entry is lost disappears with all its contents.
 */
export function restoreNames(root: string, shadow: string, fate: NamesFate): number[] {
  const journal = join(shadow, "names", String(lstatSync(root).ino));
  const { unsynced } = readNamesJournal(journal);
  const lost = unsynced.slice(fate(unsynced.length));
  for (const change of lost.toReversed()) undo(root, join(shadow, "kept"), change);
  const times = lost.map(({ time }) => time);
  for (const entry of readdirSync(root, { withFileTypes: true })) {
    if (entry.isDirectory()) times.push(...restoreNames(join(root, entry.name), shadow, fate));
  }
  return times;
}

/** The process may have died after writing the record but before making the change, leaving nothing to undo. */
function undo(directory: string, keptIn: string, { kind, name, newName, kept }: NamesChange): void {
  const path = join(directory, name);
  switch (kind) {
    case "add":
      if (exists(path)) unlinkSync(path);
      return;
    case "makeDirectory":
      rmSync(path, { recursive: true, force: true });
      return;
    case "remove":
      if (!exists(path) && kept !== null) renameSync(join(keptIn, kept), path);
      return;
    case "rename": {
      if (exists(path)) return;
      const newPath = join(directory, newName);
      renameSync(newPath, path);
      if (kept !== null) renameSync(join(keptIn, kept), newPath);
    }
  }
}

/** Unlike existsSync, this also finds a dangling symbolic link. */
function exists(path: string): boolean {
  return existsSync(path) || lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}
