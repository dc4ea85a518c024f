// The system reuses pids, so these helpers check whether a recorded pid still belongs to a node.
import { execFileSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";

/** Checks whether a process with this pid exists, regardless of its owner. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Returns the command line of a process, or null if the process does not exist or is a zombie. */
export function commandLineOf(pid: number): string | null {
  try {
    const text = readFileSync(`/proc/${pid}/cmdline`, "utf8");
    return text === "" ? null : text.replaceAll("\0", " ").trim();
  } catch {
    return process.platform === "linux" ? null : fromPs(pid, "command");
  }
}

function fromPs(pid: number, field: string, env = process.env): string | null {
  try {
    const args = ["-ww", "-o", `${field}=`, "-p", String(pid)];
    const text = execFileSync("ps", args, { encoding: "utf8", env, stdio: "pipe" }).trim();
    return text === "" ? null : text;
  } catch {
    return null;
  }
}

/**
 * Checks whether all threads of an exiting process have finished. The kernel clears the command line first and closes
 * the sockets last, so a process without a command line may still hold a port.
 */
function hasEnded(pid: number): boolean {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The process name, in parentheses, may contain any character, so the fields are counted from the last parenthesis.
    // `fields[0]` is the state, and `fields[17]` is the thread count.
    const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
    return (fields[0] === "Z" || fields[0] === "X") && Number(fields[17]) <= 1;
  } catch {
    return true;
  }
}

/** Checks whether a signal such as SIGSTOP has paused the process. */
export function isPaused(pid: number | null): boolean {
  if (pid === null) return false;
  try {
    return /^State:\s+T/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return fromPs(pid, "state")?.startsWith("T") === true;
  }
}

/** `ending` means that the process is exiting but may still hold its ports and its data directory. */
export type NodeProcessState = "running" | "ending" | "gone";

/**
 * Identifies a node without its path, since `ps` garbles the letters that its locale lacks, and macOS takes a path in
 * any letter case. The inode keeps a copy of the cluster's directory from claiming the original's nodes.
 */
export function identityOf(pid: number | null, directory: string): string | undefined {
  if (pid === null || process.platform === "linux") return undefined;
  const started = fromPs(pid, "lstart", { ...process.env, LC_ALL: "C", TZ: "UTC" });
  const stats = statSync(directory, { bigint: true, throwIfNoEntry: false });
  return started === null || stats === undefined ? undefined : `${pid} ${started} ${stats.dev}:${stats.ino}`;
}

/** Pids are reused, so a node counts only if its command line names `dataDir`, or if it has the recorded identity. */
export function nodeProcessState(pid: number, dataDir: string, identity?: string): NodeProcessState {
  if (!isAlive(pid)) return "gone";
  const commandLine = commandLineOf(pid);
  if (commandLine === null) return hasEnded(pid) ? "gone" : "ending";
  if (` ${commandLine} `.includes(` node start --data-dir ${dataDir} `)) return "running";
  if (identity === undefined || !commandLine.includes(" node start --data-dir ")) return "gone";
  return identity === identityOf(pid, dirname(dataDir)) ? "running" : "gone";
}

export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
