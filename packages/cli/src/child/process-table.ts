import { execFileSync } from "node:child_process";
import { lstatSync, readFileSync, readdirSync, readlinkSync } from "node:fs";

export interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The session id. With `ps`, which has no portable column for it, this is the process group. */
  readonly session: number;
  /** The start time, which distinguishes this process from a later one with the same pid. */
  readonly started: string;
  /** `ended` means a zombie. Zombies must not count as running, since a container without init never reaps them. */
  readonly state: "running" | "stopped" | "ended";
}

/** The maximum number of passes over /proc. Without a limit, a busy machine would show new processes forever. */
const LISTINGS_MAX = 8;

function stateOf(letter: string): ProcessRow["state"] {
  if (letter === "Z" || letter === "X") return "ended";
  return letter === "T" ? "stopped" : "running";
}

/** Parses /proc/PID/stat (see proc(5)). Returns null if the process or /proc does not exist. */
export function rowFromProc(pid: number): ProcessRow | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, "latin1");
  } catch {
    return null;
  }
  // The parenthesized name may contain any character, so the fields are counted from the last parenthesis. Index 17 is
  // then the number of threads, and index 19 the start time.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const [letter = "", parent, group, session] = fields;
  // A process whose main thread has exited appears as a zombie while its other threads are still running.
  const hasThreads = letter === "Z" && Number(fields[17]) > 1;
  return {
    pid,
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    started: fields[19] ?? "",
    state: hasThreads ? "running" : stateOf(letter),
  };
}

function tableFromProc(): ProcessRow[] {
  const rows = new Map<number, ProcessRow | null>();
  // A process may fork and exit after /proc was listed, so the listing is repeated to find such a child.
  for (let listings = 0; listings < LISTINGS_MAX; listings += 1) {
    const pids = readdirSync("/proc").map(Number);
    const fresh = pids.filter((pid) => Number.isInteger(pid) && !rows.has(pid));
    if (fresh.length === 0) break;
    for (const pid of fresh) rows.set(pid, rowFromProc(pid));
  }
  return [...rows.values()].filter((row) => row !== null);
}

/** Lists processes on systems without /proc, such as macOS. Returns an empty list if `ps` is missing too. */
export function tableFromPs(): ProcessRow[] {
  const columns = ["pid", "ppid", "pgid", "stat", "lstart"].flatMap((name) => ["-o", `${name}=`]);
  let text: string;
  try {
    text = execFileSync("ps", ["-A", ...columns], {
      encoding: "latin1",
      stdio: ["ignore", "pipe", "ignore"],
      maxBuffer: Infinity,
    });
  } catch {
    return [];
  }
  return text
    .trim()
    .split("\n")
    .map((line) => {
      const [pid, parent, group, stat = "", ...started] = line.trim().split(/\s+/);
      return {
        pid: Number(pid),
        parent: Number(parent),
        group: Number(group),
        session: Number(group),
        started: started.join(" "),
        state: stateOf(stat.charAt(0)),
      };
    });
}

export function processTable(): ProcessRow[] {
  return rowFromProc(process.pid) === null ? tableFromPs() : tableFromProc();
}

export function processRow(pid: number): ProcessRow | null {
  if (rowFromProc(process.pid) !== null) return rowFromProc(pid);
  return tableFromPs().find((row) => row.pid === pid) ?? null;
}

/** Returns a process's program name, or null. The arguments are omitted because they may contain secrets. */
export function programOf(pid: number): string | null {
  try {
    if (rowFromProc(process.pid) !== null) return readFileSync(`/proc/${pid}/comm`, "utf8").trim();
    return execFileSync("ps", ["-o", "comm=", "-p", String(pid)], { encoding: "utf8", stdio: "pipe" }).trim();
  } catch {
    return null;
  }
}

/** Checks whether a process is a shell. Linux names a script's process after the script, so its executable is asked. */
export function isShell(pid: number): boolean {
  let program: string;
  try {
    program = readlinkSync(`/proc/${pid}/exe`);
  } catch {
    program = programOf(pid) ?? "";
  }
  return /(?:^|\/)(?:(?:a|ba|da|k|mk|z)?sh|busybox)(?: \(deleted\))?$/.test(program);
}

/** Checks whether a process has a handler for SIGTERM, which is bit 14 of `SigCgt`. Without /proc, it may have one. */
export function catchesSigterm(pid: number): boolean {
  try {
    return /^SigCgt:\s+\w*[4-7c-f]\w{3}$/m.test(readFileSync(`/proc/${pid}/status`, "latin1"));
  } catch {
    return true;
  }
}

function procText(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}

/** Returns the `NAME=value` pairs with which a process was started, as far as they are readable. */
export const variablesOf = (pid: number): string[] => procText(pid, "environ").split("\0");
export const hasVariable = (pid: number, pair: string): boolean => variablesOf(pid).includes(pair);

/** Returns the stack pointer of a blocked process, which tells one of its waits from another. */
export const waitOf = (pid: number): string => procText(pid, "syscall").split(" ").at(-2) ?? "";

/** A shell gives its background commands this input, which is /dev/null opened only for reading. */
export const BACKGROUND_INPUT = "/dev/null 120500";

export function inputOf(pid: number): string | null {
  try {
    return `${readlinkSync(`/proc/${pid}/fd/0`)} ${lstatSync(`/proc/${pid}/fd/0`).mode.toString(8)}`;
  } catch {
    return null;
  }
}

/** Checks whether a process is a shell's foreground command, which has the shell's group and its `input`. */
export function isForeground({ group, parent, pid }: ProcessRow, input = inputOf(parent)): boolean {
  // Without a terminal, zsh's background commands keep its input too.
  if (/\/zsh[^/\n]*$/m.test(procText(parent, "maps"))) return false;
  const hasInput = input !== null && input !== BACKGROUND_INPUT && input === inputOf(pid);
  return hasInput && isShell(parent) && rowFromProc(parent)?.group === group;
}
