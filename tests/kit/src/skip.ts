import { chownSync, existsSync, rmSync } from "node:fs";
import { delimiter, join } from "node:path";
import { temporaryDirectory } from "./directory.js";

interface Skippable {
  skip(): never;
}

/** Skips a test or a suite, and prints the reason, unless that is null. */
export function skipFor(test: Skippable, reason: string | null): void {
  if (reason === null) return;
  console.log(`skipped: ${reason}`);
  test.skip();
}

/** Skips a test or a suite unless all of `programs` are on the PATH. */
export function skipWithout(test: Skippable, ...programs: string[]): void {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const missing = programs.filter((name) => !folders.some((folder) => existsSync(join(folder, name))));
  skipFor(test, missing.length === 0 ? null : `this machine lacks ${missing.join(", ")}`);
}

/** Skips a test or a suite unless a file can be given to the user `id`. Root in a container may lack that right too. */
export function skipWithoutChown(test: Skippable, id: number): void {
  const folder = temporaryDirectory();
  let reason = process.getuid?.() === id ? `this process is the user ${id}` : null;
  try {
    chownSync(folder, id, id);
  } catch (error) {
    reason = `a file cannot be given to another user: ${(error as Error).message}`;
  }
  rmSync(folder, { recursive: true });
  skipFor(test, reason);
}

/** Skips a test or a suite if this process is root, which ignores file permissions, and cannot become the user `id`. */
export function skipIfAlwaysRoot(test: Skippable, id: number): void {
  if (process.getuid?.() !== 0) return;
  try {
    process.seteuid?.(id);
  } catch (error) {
    skipFor(test, `root cannot become another user: ${(error as Error).message}`);
  }
  process.seteuid?.(0);
}
