import { rmSync } from "node:fs";
import { temporaryDirectory as makeDirectory } from "@raftkv/kit";

/** A directory for each test of the surrounding suite, gone afterwards. */
export function temporaryDirectory(options?: { readonly disk: boolean }): () => string {
  let directory = "";
  beforeEach(() => {
    directory = makeDirectory(options);
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));
  return () => directory;
}
