import { execFile, execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";

export interface ProcessUse {
  /** User and system time since the process started. */
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

/** Returns null if the process does not exist or the system has no /proc. */
export function readProcessUse(pid: number): ProcessUse | null {
  try {
    // The command name is in parentheses and may contain spaces, so the fields are counted from its end.
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const ticks = Number(fields[11]) + Number(fields[12]);
    return {
      cpuSeconds: ticks / ticksPerSecond(),
      residentBytes: residentBytes(pid),
    };
  } catch {
    return null;
  }
}

/** Returns VmRSS, or 0 if the process does not exist. */
export function residentBytes(pid: number): number {
  return statusBytes(pid, "VmRSS");
}

/** Returns RssAnon, which excludes mapped files that Linux can reclaim, or 0 if the process does not exist. */
export function ownBytes(pid: number): number {
  return statusBytes(pid, "RssAnon");
}

/** Returns VmHWM, the largest resident size so far, or 0 if the process does not exist. */
export function peakBytes(pid: number): number {
  return statusBytes(pid, "VmHWM");
}

function statusBytes(pid: number, name: string): number {
  try {
    const lines = readFileSync(`/proc/${pid}/status`, "utf8").split("\n");
    return Number(/\d+/.exec(lines.find((line) => line.startsWith(`${name}:`)) ?? "")?.[0] ?? 0) * 1024;
  } catch {
    return 0;
  }
}

/** Runs a program to its end. Bash's `time` reports milliseconds, whereas /proc counts in ticks of 10 ms. */
export async function timeProcess(
  program: string,
  args: readonly string[],
  options: { readonly env: NodeJS.ProcessEnv; readonly signal: AbortSignal },
): Promise<{ readonly cpuSeconds: number; readonly stdout: string }> {
  const script = 'TIMEFORMAT="%3U %3S"; time "$@"';
  const { stdout, stderr } = await promisify(execFile)(
    "bash",
    ["-c", script, "bash", program, ...args],
    options,
  );
  // The locale may use a decimal comma.
  const [user, system] = stderr.replaceAll(",", ".").trim().split(/\s+/).slice(-2);
  return { cpuSeconds: Number(user) + Number(system), stdout };
}

let ticks: number | null = null;

function ticksPerSecond(): number {
  ticks ??= Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));
  return ticks;
}
