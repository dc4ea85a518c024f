import { spawn } from "node:child_process";
import { constants } from "node:os";

export const FORWARDED = ["SIGINT", "SIGTERM", "SIGHUP"];

export function signalGroup(pid, signal) {
  try {
    process.kill(-pid, signal);
  } catch {
    // The group has already exited.
  }
}

/**
 * Runs a program in the foreground and resolves with its exit code, or with 128 + n if signal n killed it.
 * - `onOutput` captures all of the program's output, and `onStderr` only its standard error.
 * - With `onGroup`, the program leads a new process group, whose id is passed to the callback.
 *
 * Signals are forwarded once. On a terminal, Ctrl-C already reaches a child in our own process group, so SIGINT is not
 * forwarded to such a child.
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
    // npm and the compiler catch SIGINT and exit with a code that hides it.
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
    // The native compiler outlives the script that started it, and would block the next command.
    child.once("exit", () => interruptedCode !== null && signalGroup(child.pid, "SIGKILL"));
    child.once("close", (code, signal) => finish(interruptedCode ?? code ?? 128 + constants.signals[signal]));
    if (child.pid !== undefined) onGroup?.(child.pid);
  });
}
