import { rmSync } from "node:fs";
import { temporaryDirectory } from "./directory.js";

/** A directory for each test of the surrounding suite, gone afterwards. */
export function directoryForEachTest(options?: { readonly disk: boolean }): () => string {
  let directory = "";
  beforeEach(() => {
    directory = temporaryDirectory(options);
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));
  return () => directory;
}
