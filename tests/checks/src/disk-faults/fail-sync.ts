import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/** The build does not copy C files, so this path points back into `src`. */
const SOURCE = fileURLToPath(new URL("../../src/disk-faults/fail-sync.c", import.meta.url));

/** Compiles the shim to `target`. Returns null on success, or the reason why it cannot be built. */
export function compileShim(target: string): string | null {
  if (process.platform !== "linux") return `LD_PRELOAD is for Linux, this is ${process.platform}`;
  const { error, status, stderr } = spawnSync(
    "cc",
    ["-shared", "-fPIC", "-O1", "-o", target, SOURCE, "-ldl"],
    { encoding: "utf8" },
  );
  if (error !== undefined) return "there is no C compiler (Debian: apt-get install gcc libc6-dev)";
  return status === 0 ? null : `the C compiler failed: ${stderr.trim()}`;
}
