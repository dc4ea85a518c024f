import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync, readlinkSync } from "node:fs";

export interface ProcessId {
  readonly pid: number;
  /** The start time, which distinguishes this process from a later one with the same pid. It is null if unknown. */
  readonly started: string | null;
}

export const idOf = ({ pid, started }: ProcessId): string => `${pid} ${started}`;

export interface ProcessRow extends ProcessId {
  /** The program's name. It is empty with `ps`. */
  readonly name: string;
  readonly parent: number;
  readonly group: number;
  /** The session id. With `ps`, which has no portable column for it, this is the process group. */
  readonly session: number;
  /** `ended` means a zombie. Zombies must not count as running, since a container without init never reaps them. */
  readonly state: "running" | "stopped" | "ended";
}

/** The maximum number of passes over /proc. Without a limit, a busy machine would show new processes forever. */
const LISTINGS_MAX = 8;

function stateOf(letter: string): ProcessRow["state"] {
  if (letter === "Z" || letter === "X") return "ended";
  return letter === "T" ? "stopped" : "running";
}

/**
 * Parses /proc/PID/stat (see proc(5)), which the kernel writes without the process's memory. Returns null if the process
 * or /proc does not exist.
 */
export function rowFromProc(pid: number): ProcessRow | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, "utf8");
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
    name: text.slice(text.indexOf("(") + 1, text.lastIndexOf(")")),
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
        name: "",
        parent: Number(parent),
        group: Number(group),
        session: Number(group),
        started: started.join(" "),
        state: stateOf(stat.charAt(0)),
      };
    });
}

/** Checks whether /proc exists and uses our pids. In a pid namespace, it may still be the host's. */
function hasOwnProc(): boolean {
  try {
    return readlinkSync("/proc/self") === String(process.pid);
  } catch {
    return false;
  }
}

/** Lists the processes, or none if the system cannot. On Linux, `ps` knows no more than /proc. */
export function processTable(): ProcessRow[] {
  if (hasOwnProc()) return tableFromProc();
  return process.platform === "linux" ? [] : tableFromPs();
}

export function processRow(pid: number): ProcessRow | null {
  return hasOwnProc() ? rowFromProc(pid) : (processTable().find((row) => row.pid === pid) ?? null);
}

/** Returns a process's program name, or null. The arguments are omitted because they may contain secrets. */
export function programOf(pid: number): string | null {
  try {
    if (hasOwnProc()) return rowFromProc(pid)?.name.trim() ?? null;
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
