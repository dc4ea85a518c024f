import { existsSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { isatty } from "node:tty";

/** Checks whether a standard stream is a terminal. `nohup` leaves none that is. */
export function usesTerminal(): boolean {
  return [0, 1, 2].some((descriptor) => isatty(descriptor));
}

/** The usual place is preferred, because a program's PATH may lack it. */
export function nohupPath(): string {
  return existsSync("/usr/bin/nohup") ? "/usr/bin/nohup" : "nohup";
}

/** Checks a file of proc(5). Without that file system, the answer is no. */
function shows(path: string, pattern: RegExp): boolean {
  try {
    return pattern.test(readFileSync(path, "latin1"));
  } catch {
    return false;
  }
}

/**
 * Checks whether this process was started with SIGHUP ignored. Node.js restores the signal's default before any script
 * runs, so only traces are left: the shell has named `nohup` in `$_`, or GNU's `nohup` has replaced the terminal by an
 * input that is open for writing only, or the parent, such as a script under `nohup`, ignores the signal.
 */
export function isUnderNohup(): boolean {
  if (usesTerminal()) return false;
  return (
    basename(process.env["_"] ?? "") === "nohup" ||
    shows("/proc/self/fdinfo/0", /^flags:\s+\d*1$/m) ||
    shows(`/proc/${process.ppid}/status`, /^SigIgn:\s+\w*[13579bdf]$/m)
  );
}
