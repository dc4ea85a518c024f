import { execFileSync, spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, unlinkSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { PATIENCE_MS } from "@raftkv/kit";

/** A process whose standard output and standard error go to one reader, which can stop reading. */
export interface ReadProcess {
  /** Returns the text read so far. */
  text(): string;
  stopReading(): void;
  readOn(): void;
  signal(name: NodeJS.Signals): void;
  /** Null while it runs. */
  exitCode(): number | null;
  /** Ends it, and resolves when it is gone. */
  close(): Promise<void>;
}

/** On a terminal the command is not our own child, so the shell that becomes it tells its process id. */
const SHELL_LINE = 'echo $$ >pid; exec "$@" 2>&1';

function reading(child: ChildProcess, from: Readable, cwd: string): ReadProcess {
  let text = "";
  from.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  const exited = new Promise((resolve) => child.once("exit", resolve));
  const exitCode = (): number | null => (child.signalCode === null ? child.exitCode : -1);
  const signal = (name: NodeJS.Signals): void => {
    if (exitCode() === null)
      process.kill(Number(readFileSync(join(cwd, "pid"), "utf8")) || (child.pid ?? NaN), name);
  };
  return {
    text: () => text,
    stopReading: () => void from.pause(),
    readOn: () => void from.resume(),
    signal,
    exitCode,
    async close() {
      signal("SIGKILL");
      await exited;
      from.destroy();
    },
  };
}

/**
 * Runs a command that writes to a pipe. `stopReading` also runs another process on the same pipe, which leaves the pipe
 * in blocking mode.
 */
export function behindPipe(command: readonly string[], cwd: string): ReadProcess {
  const path = join(cwd, "pipe");
  execFileSync("mkfifo", [path]);
  const from = new Socket({ fd: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK), writable: false });
  const to = openSync(path, "w");
  // Otherwise `rmSync` would stat the pipe. After that, Node.js's `realpathSync` stops early and the next import fails.
  unlinkSync(path);
  const child = spawn("sh", ["-c", SHELL_LINE, "sh", ...command], { cwd, stdio: ["ignore", to, "ignore"] });
  const read = reading(child, from, cwd);
  return {
    ...read,
    stopReading() {
      read.stopReading();
      spawnSync("true", { stdio: ["ignore", to, "ignore"], timeout: PATIENCE_MS });
    },
    close: () => read.close().finally(() => closeSync(to)),
  };
}

/** Runs a command that writes to a Unix stream socket, as under journald. Node.js creates one for "pipe". */
export function behindSocket(command: readonly string[], cwd: string): ReadProcess {
  const child = spawn("sh", ["-c", SHELL_LINE, "sh", ...command], {
    cwd,
    stdio: ["ignore", "pipe", "ignore"],
  });
  return reading(child, child.stdout, cwd);
}

/** Whether script(1) of util-linux is there, which makes terminals. */
export function hasTerminals(): boolean {
  return (
    spawnSync("script", ["--version"], { encoding: "utf8", timeout: PATIENCE_MS }).stdout?.includes(
      "util-linux",
    ) ?? false
  );
}

/** A terminal, stopped with Ctrl-S and continued with Ctrl-Q. */
export function onTerminal(command: readonly string[], cwd: string): ReadProcess {
  const words = ["sh", "-c", SHELL_LINE, "sh", ...command].map(
    (word) => `'${word.replaceAll("'", "'\\''")}'`,
  );
  const child = spawn(
    "script",
    ["--quiet", "--return", "--command", `exec ${words.join(" ")}`, "/dev/null"],
    {
      cwd,
      env: { ...process.env, SHELL: "/bin/sh" },
      stdio: ["pipe", "pipe", "ignore"],
    },
  );
  return {
    ...reading(child, child.stdout, cwd),
    stopReading: () => void child.stdin.write("\x13"),
    readOn: () => void child.stdin.write("\x11"),
  };
}
