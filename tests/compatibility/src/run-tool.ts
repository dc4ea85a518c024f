import { execFile, spawnSync } from "node:child_process";
import { PATIENCE_MS } from "@raftkv/kit";

/** Runs a program. If it fails, rejects with an error that includes its output. */
export function runTool(file: string, args: readonly string[], cwd: string): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(file, args, { cwd }, (error, stdout) => {
      if (error === null) resolve();
      else reject(new Error(`${error.message}${stdout}`, { cause: error }));
    });
  });
}

/** Runs a quick command, and returns its error message, or null if it exits with 0. */
export function complaintOf(file: string, args: readonly string[], cwd: string): string | null {
  const { error, status, stderr } = spawnSync(file, args, { cwd, encoding: "utf8", timeout: PATIENCE_MS });
  if (error !== undefined) return error.message;
  return status === 0 ? null : `${file} ended with ${status}: ${stderr.trim()}`;
}
