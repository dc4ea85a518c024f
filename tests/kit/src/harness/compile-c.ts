import { spawnSync } from "node:child_process";

/** Compiles a library for LD_PRELOAD to `target`. Returns null on success, or the reason why it cannot be built. */
export function compilePreload(target: string, sources: readonly string[]): string | null {
  if (process.platform !== "linux") return `LD_PRELOAD is for Linux, this is ${process.platform}`;
  const flags = ["-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-pthread"];
  const { error, status, stderr } = spawnSync("cc", [...flags, "-o", target, ...sources, "-ldl"], {
    encoding: "utf8",
  });
  if (error !== undefined) return "there is no C compiler (Debian: apt-get install gcc libc6-dev)";
  return status === 0 ? null : `the C compiler failed: ${stderr.trim()}`;
}
