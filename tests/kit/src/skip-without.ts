import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** Skips a test or a suite, and says why, unless all of `programs` are on the PATH. */
export function skipWithout(test: { skip(): never }, ...programs: string[]): void {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const missing = programs.filter((name) => !folders.some((folder) => existsSync(join(folder, name))));
  if (missing.length === 0) return;
  console.log(`skipped: this machine lacks ${missing.join(", ")}`);
  test.skip();
}
