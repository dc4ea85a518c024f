import { execFile, spawnSync } from "node:child_process";

const RUN_MS_MAX = 240_000;
const LOOK_MS_MAX = 30_000;

/** Runs a program to its end. @throws it failed or took too long; the error has all that it printed. */
export function runTool(file: string, args: readonly string[], cwd: string): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(file, args, { cwd, timeout: RUN_MS_MAX, killSignal: "SIGKILL" }, (error, stdout) => {
      if (error === null) resolve();
      else reject(new Error(`${error.message}${stdout}`, { cause: error }));
    });
  });
}

/** What a program that is only asked a question complains of; null when it ends with 0. */
export function complaintOf(file: string, args: readonly string[], cwd: string): string | null {
  const { error, status, stderr } = spawnSync(file, args, { cwd, encoding: "utf8", timeout: LOOK_MS_MAX });
  if (error !== undefined) return error.message;
  return status === 0 ? null : `${file} ended with ${status}: ${stderr.trim()}`;
}
