import { fileURLToPath } from "node:url";
import { compilePreload } from "@raftkv/kit/harness/compile-c";

/** The build does not copy C files, so this path points back into `src`. */
const SOURCE = fileURLToPath(new URL("../../src/disk-faults/fail-sync.c", import.meta.url));

/** Compiles the shim to `target`. Returns null on success, or the reason why it cannot be built. */
export function compileShim(target: string): string | null {
  return compilePreload(target, [SOURCE]);
}
