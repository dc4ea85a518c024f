import { rmSync } from "node:fs";
import { temporaryDirectory as makeDirectory } from "@raftkv/kit";

/** A directory for each test of the surrounding suite, gone afterwards. */
export function temporaryDirectory(): () => string {
  let directory = "";
  beforeEach(() => {
    directory = makeDirectory();
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));
  return () => directory;
}
