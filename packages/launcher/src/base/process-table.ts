import { execFileSync } from "node:child_process";
import { lstatSync, readFileSync, readdirSync, readlinkSync } from "node:fs";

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
/** A shell gives its background commands this input, which is /dev/null opened only for reading. */
export const BACKGROUND_INPUT = "/dev/null 120500";

/** Any look at a process may fail, because the process is gone or hidden, or the system has no /proc. */
export function orNull<T>(look: () => T): T | null {
  try {
    return look();
  } catch {
    return null;
  }
}

export const procText = (pid: number, file: string) =>
  orNull(() => readFileSync(`/proc/${pid}/${file}`, "utf8"));
const ps = (...args: string[]) =>
  orNull(() => execFileSync("ps", args, { encoding: "utf8", stdio: "pipe", maxBuffer: Infinity }).trim());
/** Checks whether /proc exists and uses our pids. In a pid namespace, it may still be the host's. */
const hasOwnProc = (): boolean => orNull(() => readlinkSync("/proc/self")) === String(process.pid);

function stateOf(letter: string): ProcessRow["state"] {
  if (letter === "Z" || letter === "X") return "ended";
  return letter === "T" ? "stopped" : "running";
}

/** Parses /proc/PID/stat (see proc(5)). Returns null if the process or /proc does not exist. */
export function rowFromProc(pid: number): ProcessRow | null {
  const text = procText(pid, "stat");
  if (text === null) return null;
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
  return (ps("-A", ...columns)?.split("\n") ?? []).map((line) => {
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

/** Lists the processes, or none if the system cannot. On Linux, `ps` knows no more than /proc. */
export function processTable(): ProcessRow[] {
  if (hasOwnProc()) return tableFromProc();
  return process.platform === "linux" ? [] : tableFromPs();
}

export function processRow(pid: number): ProcessRow | null {
  return hasOwnProc() ? rowFromProc(pid) : (processTable().find((row) => row.pid === pid) ?? null);
}

export const rowsOfPid = ({ pid }: ProcessId) => [processRow(pid)].filter((row) => row !== null);

/** A process that has left its session counts as ended, and so does any process without /proc. */
export function stateNow({ pid, started, session }: ProcessRow): ProcessRow["state"] {
  const now = rowFromProc(pid);
  return now?.started === started && now.session === session ? now.state : "ended";
}

/** A session's id is its leader's pid, which the kernel does not reuse while the session has any process. */
export function hasSession({ pid, started }: ProcessId, table: readonly ProcessRow[]): boolean {
  const isReused = started !== null && table.some((row) => row.pid === pid && row.started !== started);
  return !isReused && (table.some(({ session }) => session === pid) || exists(-pid));
}

/** Asks the kernel, since the table may hide a process (hidepid in proc(5)). A negative number means a group. */
export function exists(target: number): boolean {
  try {
    return process.kill(target, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Returns a process's program name, or null. The arguments are omitted because they may contain secrets. */
export function programOf(pid: number): string | null {
  return hasOwnProc() ? (rowFromProc(pid)?.name.trim() ?? null) : ps("-o", "comm=", "-p", String(pid));
}

/** Linux names a script's process after the script, so only its executable tells that it is a shell. */
const executableOf = (pid: number) => orNull(() => readlinkSync(`/proc/${pid}/exe`)) ?? programOf(pid) ?? "";

export function isShell(pid: number): boolean {
  return /(?:^|\/)(?:(?:a|ba|da|k|mk|z)?sh|busybox)(?: \(deleted\))?$/.test(executableOf(pid));
}

/** Checks whether a process has a handler for SIGTERM, which is bit 14 of `SigCgt`. Without /proc, it may have one. */
export function catchesSigterm(pid: number): boolean {
  const status = procText(pid, "status");
  return status === null || /^SigCgt:\s+\w*[4-7c-f]\w{3}$/m.test(status);
}

export function inputOf(pid: number): string | null {
  return orNull(
    () => `${readlinkSync(`/proc/${pid}/fd/0`)} ${lstatSync(`/proc/${pid}/fd/0`).mode.toString(8)}`,
  );
}

/** Checks whether a shell's child is in the foreground. Without a terminal, zsh gives its input to every child. */
export function isForeground({ group, parent, pid }: ProcessRow): boolean {
  const input = inputOf(pid) ?? BACKGROUND_INPUT;
  const hasInput = input !== BACKGROUND_INPUT && input === inputOf(parent);
  return hasInput && rowFromProc(parent)?.group === group && !executableOf(parent).includes("/zsh");
}

/** Returns the stack pointer of a blocked process, which tells one of its waits from another. */
export const stackPointerOf = (pid: number): string => procText(pid, "syscall")?.split(" ").at(-2) ?? "";
