import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { compilePreload } from "@raftkv/kit/harness/compile-c";

/** The build does not copy C files, so this path points back into `src`. */
const SOURCES = fileURLToPath(new URL("../src/shim", import.meta.url));

/** Compiles the shim to `target`. Returns null on success, or the reason why it cannot be built. */
export function compileShim(target: string): string | null {
  const sources = readdirSync(SOURCES)
    .filter((name) => name.endsWith(".c"))
    .sort()
    .map((name) => join(SOURCES, name));
  return compilePreload(target, sources);
}
