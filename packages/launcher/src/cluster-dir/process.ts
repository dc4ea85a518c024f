// The system reuses pids, so these helpers check whether a recorded pid still belongs to a node.
import { execFileSync } from "node:child_process";
import { realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { exists, orNull, procText, rowFromProc } from "../base/process-table.js";

/** Returns the command line of a process, or null if the process does not exist or is a zombie. */
export function commandLineOf(pid: number): string | null {
  const text = procText(pid, "cmdline");
  if (text === null) return process.platform === "linux" ? null : fromPs(pid, "command");
  return text === "" ? null : text.replaceAll("\0", " ").trim();
}

function fromPs(pid: number, field: string, env = process.env): string | null {
  const args = ["-ww", "-o", `${field}=`, "-p", String(pid)];
  return orNull(() => execFileSync("ps", args, { encoding: "utf8", env, stdio: "pipe" }).trim()) || null;
}

/** Checks whether a signal such as SIGSTOP has paused the process. */
export function isPaused(pid: number | null): boolean {
  if (pid === null) return false;
  const status = procText(pid, "status");
  return status === null ? fromPs(pid, "state")?.startsWith("T") === true : /^State:\s+T/m.test(status);
}

/** `ending` means that the process is exiting but may still hold its ports and its data directory. */
export type NodeProcessState = "running" | "ending" | "gone";

/**
 * Identifies a node without its path, since a folder can be renamed, `ps` garbles the letters that its locale lacks,
 * and macOS ignores letter case. The inode keeps a copy of the cluster's directory from claiming the original's nodes.
 */
export function identityOf(pid: number | null, directory: string): string | undefined {
  if (pid === null) return undefined;
  const started =
    process.platform === "linux"
      ? (rowFromProc(pid)?.started ?? null)
      : fromPs(pid, "lstart", { ...process.env, LC_ALL: "C", TZ: "UTC" });
  const stats = statSync(directory, { bigint: true, throwIfNoEntry: false });
  return started === null || stats === undefined ? undefined : `${pid} ${started} ${stats.dev}:${stats.ino}`;
}

/** Pids are reused, so a node counts only if its command line names `dataDir`, or if it is the recorded process. */
export function nodeProcessState(pid: number, dataDir: string, identity?: string): NodeProcessState {
  if (!exists(pid)) return "gone";
  const commandLine = commandLineOf(pid);
  // A process without a command line may still be ending, because the kernel closes its sockets last.
  if (commandLine === null) return (rowFromProc(pid)?.state ?? "ended") === "ended" ? "gone" : "ending";
  if (` ${commandLine} `.includes(` node start --data-dir ${dataDir} `)) return "running";
  const startedIn = / node start --data-dir (.+) --name /s.exec(commandLine)?.[1];
  if (identity === undefined || startedIn === undefined) return "gone";
  const now = identityOf(pid, dirname(dataDir));
  // The last word of an identity is its directory's inode, and the others name the process.
  const isSameProcess = now?.startsWith(identity.replace(/\S+$/, "")) === true;
  const isOurs =
    now === identity || (isSameProcess && process.platform === "linux" && hasMoved(startedIn, dataDir));
  return isOurs ? "running" : "gone";
}

/** Returns whether a directory was moved, not copied: nothing or a link is left behind. Its inode may have changed. */
function hasMoved(from: string, to: string): boolean {
  try {
    return realpathSync(from) === to;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
