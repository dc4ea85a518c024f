import { rmSync } from "node:fs";
import { temporaryDirectory } from "@raftkv/kit";

/** Gives each test of a suite an empty directory. */
export function scratchDirectory(): { readonly path: string } {
  const directory = { path: "" };
  beforeEach(() => void (directory.path = temporaryDirectory()));
  afterEach(() => rmSync(directory.path, { recursive: true, force: true }));
  return directory;
}
