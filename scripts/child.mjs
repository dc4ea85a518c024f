import { spawn } from "node:child_process";
import { constants } from "node:os";

export const FORWARDED = ["SIGINT", "SIGTERM", "SIGHUP"];

export function signalGroup(pid, signal) {
  try {
    process.kill(-pid, signal);
  } catch {
    // The group has ended by itself.
  }
}

/**
 * Runs a program in the foreground and resolves with its exit code (128 + n when signal n ended it).
 * - With `onOutput`, all that it prints goes there and not to our own output; with `onStderr`, its standard error does.
 * - With `onGroup`, it leads a process group of its own, whose id is passed there. Signals then reach its children too.
 *
 * Signals go through, each once: on a terminal, Ctrl-C reaches a child of our own process group directly, so an interrupt
 * is passed on to it only where there is none.
 */
export function run(program, args, options = {}) {
  const { env = process.env, onOutput = null, onStderr = onOutput, onGroup = null } = options;
  return new Promise((resolve) => {
    const stdio = [
      onOutput === null && onGroup === null ? "inherit" : "ignore",
      onOutput === null ? "inherit" : "pipe",
      onStderr === null ? "inherit" : "pipe",
    ];
    const child = spawn(program, args, { env, stdio, detached: onGroup !== null });
    child.stdout?.on("data", onOutput);
    child.stderr?.on("data", onStderr);
    // npm and the compiler catch an interrupt, and end with a code that does not tell of it.
    let interruptedCode = null;
    const forward = (signal) => {
      if (onGroup !== null) {
        interruptedCode = 128 + constants.signals[signal];
        signalGroup(child.pid, signal);
      } else if (signal !== "SIGINT" || !process.stdin.isTTY) child.kill(signal);
    };
    for (const signal of FORWARDED) process.on(signal, forward);
    const finish = (code) => {
      for (const signal of FORWARDED) process.off(signal, forward);
      resolve(code);
    };
    child.once("error", (error) => {
      console.error(`error: cannot run ${program}: ${error.message}`);
      finish(127);
    });
    // The native compiler outlives the script that started it, and would hold up the next command.
    child.once("exit", () => interruptedCode !== null && signalGroup(child.pid, "SIGKILL"));
    child.once("close", (code, signal) => finish(interruptedCode ?? code ?? 128 + constants.signals[signal]));
    if (child.pid !== undefined) onGroup?.(child.pid);
  });
}
