import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";

/** One process of this machine. */
export interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** `ps` has no column for it that all systems fill: there it is the group. */
  readonly session: number;
  /** When it was started, which tells it from a later process with the same number. */
  readonly started: string;
  /** `ended`: it only waits to be reaped, which in a container without an init is for good. */
  readonly state: "running" | "stopped" | "ended";
}

/** A machine that starts processes all the time has new ones in every listing. */
const LISTINGS_MAX = 8;

function stateOf(letter: string): ProcessRow["state"] {
  if (letter === "Z" || letter === "X") return "ended";
  return letter === "T" ? "stopped" : "running";
}

/** From /proc/PID/stat, see proc(5). Null when there is no such process, or no /proc. */
export function rowFromProc(pid: number): ProcessRow | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, "latin1");
  } catch {
    return null;
  }
  // The name stands in parentheses and may hold anything, so the fields are counted from behind it.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const [letter = "", parent, group, session] = fields;
  // A process whose first thread has ended shows as a zombie while its other threads work on.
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
  // A process may start another and end between the listing and the look at it: the next listing has the other.
  for (let listings = 0; listings < LISTINGS_MAX; listings += 1) {
    const pids = readdirSync("/proc").map(Number);
    const fresh = pids.filter((pid) => Number.isInteger(pid) && !rows.has(pid));
    if (fresh.length === 0) break;
    for (const pid of fresh) rows.set(pid, rowFromProc(pid));
  }
  return [...rows.values()].filter((row) => row !== null);
}

/** For systems without /proc, as macOS. Empty when there is no `ps` either. */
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

/** All processes that this one may see. */
export function processTable(): ProcessRow[] {
  return rowFromProc(process.pid) === null ? tableFromPs() : tableFromProc();
}

export function processRow(pid: number): ProcessRow | null {
  if (rowFromProc(process.pid) !== null) return rowFromProc(pid);
  return tableFromPs().find((row) => row.pid === pid) ?? null;
}

/** The name of a process's program, or null. Its arguments are left out, since they may hold secrets. */
export function programOf(pid: number): string | null {
  try {
    if (rowFromProc(process.pid) !== null) return readFileSync(`/proc/${pid}/comm`, "utf8").trim();
    return execFileSync("ps", ["-o", "comm=", "-p", String(pid)], { encoding: "utf8", stdio: "pipe" }).trim();
  } catch {
    return null;
  }
}

/** Whether a process was started with `NAME=value` in its environment. False where that cannot be read. */
export function hasVariable(pid: number, assignment: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`, "latin1").split("\0").includes(assignment);
  } catch {
    return false;
  }
}
