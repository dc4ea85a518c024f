import { spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { until } from "../index.js";

const CALLS = "openat,pwrite64,write,writev,pwritev,pwritev2,sendto,sendmsg,fsync,fdatasync";

/** A completed system call. Times are in seconds since the epoch. */
export interface SystemCall {
  readonly thread: string;
  readonly name: string;
  /** The arguments as strace prints them. */
  readonly args: string;
  /** The file descriptor's target, which is a path or a socket with both of its addresses. */
  readonly target: string;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly result: number;
}

/** Each script traces a process that then ends. The second is no child of strace, and waits until it is traced. */
const TRIALS = {
  start: "strace -o /dev/null true",
  attach: `sh -c 'while grep -q "^TracerPid:.0" /proc/$$/status; do :; done' 2>/dev/null &
    strace -o /dev/null -p $! || { kill $!; exit 1; }`,
};

/**
 * Tries strace, and returns the reason why it cannot start a program, or attach to a running one, or else null. Ubuntu
 * allows an ordinary user only the first.
 */
export function straceMissing(use: keyof typeof TRIALS): string | null {
  const { status, stderr } = spawnSync("sh", ["-c", TRIALS[use]], { encoding: "utf8" });
  return status === 0
    ? null
    : `strace cannot ${use === "start" ? use : "attach to"} a process here: ${stderr.trim().split("\n").at(-1)}`;
}

/** Traces all threads with timestamps, durations and descriptor targets, but without buffer contents. */
function straceArgs(calls: string, file: string): string[] {
  return ["-f", "-ttt", "-yy", "-T", "-s", "0", "-e", `trace=${calls}`, "-o", file];
}

/** Runs a command and returns its system calls of the kinds in `calls`. @throws if its exit code is not 0. */
export async function straceRun(
  command: readonly string[],
  file: string,
  calls: string,
): Promise<SystemCall[]> {
  const child = spawn("strace", [...straceArgs(calls, file), ...command], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  const exitCode = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  if (exitCode !== 0) throw new Error(`${command.join(" ")} under strace ended with ${exitCode}: ${said}`);
  return parseStrace(readFileSync(file, "utf8"));
}

/** Traces the system calls of a running process and all its threads. */
export class Strace {
  readonly #child: ChildProcess;
  readonly #file: string;

  private constructor(child: ChildProcess, file: string) {
    this.#child = child;
    this.#file = file;
  }

  /** Resolves once strace has attached. Only `calls` are recorded, but all system calls become slower. */
  static async attach(pid: number, file: string, calls = CALLS): Promise<Strace> {
    const args = [...straceArgs(calls, file), "-p", String(pid)];
    const child = spawn("strace", args, { stdio: ["ignore", "ignore", "pipe"] });
    let said = "";
    child.stderr?.setEncoding("utf8").on("data", (text: string) => (said += text));
    await until("strace watches the process", () => said.includes("attached") || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(`strace ended: ${said.trim()}`);
    return new Strace(child, file);
  }

  /** Returns the calls traced so far. */
  calls(): SystemCall[] {
    return parseStrace(readFileSync(this.#file, "utf8"));
  }

  /** Detaches from the process, and returns the calls traced. */
  async detach(): Promise<SystemCall[]> {
    const ended = new Promise((resolve) => this.#child.once("exit", resolve));
    this.#child.kill("SIGINT");
    await ended;
    return this.calls();
  }
}

const WHOLE = /^(\d+) +([\d.]+) (\w+)\((.*)\) += +(-?\d+)\b.* <([\d.]+)>$/;
const UNFINISHED = /^(\d+) +([\d.]+) (\w+)\((.*) <unfinished \.\.\.>$/;
const RESUMED = /^(\d+) +([\d.]+) <\.\.\. (\w+) resumed>(.*)\) += +(-?\d+)\b.* <([\d.]+)>$/;

/** Parses strace's output, in which a call interrupted by another thread is split over two lines. */
export function parseStrace(text: string): SystemCall[] {
  const calls: SystemCall[] = [];
  const open = new Map<
    string,
    { readonly name: string; readonly args: string; readonly startedAt: number }
  >();
  for (const line of text.split("\n")) {
    const whole = WHOLE.exec(line);
    if (whole !== null) {
      const [, thread = "", at = "", name = "", args = "", result = "", took = ""] = whole;
      const startedAt = Number(at);
      calls.push({
        thread,
        name,
        args,
        target: targetOf(args),
        startedAt,
        endedAt: startedAt + Number(took),
        result: Number(result),
      });
      continue;
    }
    const unfinished = UNFINISHED.exec(line);
    if (unfinished !== null) {
      const [, thread = "", at = "", name = "", args = ""] = unfinished;
      open.set(thread, { name, args, startedAt: Number(at) });
      continue;
    }
    const resumed = RESUMED.exec(line);
    if (resumed === null) continue;
    const [, thread = "", at = "", name = "", , result = ""] = resumed;
    const begun = open.get(thread);
    open.delete(thread);
    if (begun?.name !== name) continue;
    const { args, startedAt } = begun;
    calls.push({
      thread,
      name,
      args,
      target: targetOf(args),
      startedAt,
      endedAt: Number(at),
      result: Number(result),
    });
  }
  return calls.sort((a, b) => a.startedAt - b.startedAt);
}

/** Extracts `/data/wal/1.wal` from `23</data/wal/1.wal>, …`. A socket's target may itself contain `>`. */
function targetOf(args: string): string {
  const match = /^\d+<(.*?)>(?:,|$)/.exec(args);
  return match?.[1] ?? "";
}
