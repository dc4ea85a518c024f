import { rmSync } from "node:fs";
import { closeWithTest, temporaryDirectory } from "@raftkv/kit";

/** Creates a directory that is removed when the running test ends. */
export function testDirectory(): string {
  const directory = temporaryDirectory();
  closeWithTest({ close: () => rmSync(directory, { recursive: true, force: true }) });
  return directory;
}
