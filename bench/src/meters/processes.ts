import { execFile, execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";

const CALM_LOOK_MS = 100;
const CALM_SHARE = 0.25;
const CALM_LIMIT_MS = 3_000;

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

/** Waits until the processes have finished their background work, which would otherwise slow down the next side. */
export async function untilCalm(pids: readonly number[]): Promise<void> {
  const usedMs = (): number =>
    1000 * pids.reduce((sum, pid) => sum + (readProcessUse(pid)?.cpuSeconds ?? 0), 0);
  for (let waitedMs = 0; waitedMs < CALM_LIMIT_MS; waitedMs += CALM_LOOK_MS) {
    const beforeMs = usedMs();
    await delay(CALM_LOOK_MS);
    if (usedMs() - beforeMs < CALM_SHARE * CALM_LOOK_MS) return;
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

/** Runs a program to its end. Bash's `time` leaves out what starting a child costs this large process. */
export async function timeProcess(
  program: string,
  args: readonly string[],
  options: { readonly env: NodeJS.ProcessEnv; readonly signal: AbortSignal },
): Promise<{ readonly seconds: number; readonly stdout: string }> {
  const script = 'TIMEFORMAT="%3R"; time "$@"';
  const { stdout, stderr } = await promisify(execFile)(
    "bash",
    ["-c", script, "bash", program, ...args],
    options,
  );
  // The locale may use a decimal comma.
  return { seconds: Number(stderr.replaceAll(",", ".").trim().split(/\s+/).at(-1)), stdout };
}

let ticks: number | null = null;

function ticksPerSecond(): number {
  ticks ??= Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));
  return ticks;
}
