import { rmSync } from "node:fs";
import { constants } from "node:os";
import { isUnderNohup } from "./nohup.js";

/** The signals that terminate a process by default. */
export const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;
/** Servers rotate their logs or upgrade themselves at these signals. */
export const USER_SIGNALS = ["SIGUSR1", "SIGUSR2"] as const;

/** This is decided at the start, because the parent may exit and the terminal may go. */
export const IGNORES_HANGUP = isUnderNohup();
/** The signals that end this process, which leave out SIGHUP under `nohup`. */
export const HEEDED_SIGNALS = ENDING_SIGNALS.filter((signal) => signal !== "SIGHUP" || !IGNORES_HANGUP);

/** The kernel delivers a signal to a container's PID 1 only if it has a handler (pid_namespaces(7)). */
const IS_FIRST_PROCESS = process.pid === 1;

/** The number of `untilSignalled` calls in progress, which end the process themselves once they have cleaned up. */
let pendingCleanups = 0;

/** Terminates this process as the signal's default action would. */
export function endBy(signal: NodeJS.Signals): void {
  if (IS_FIRST_PROCESS) process.exit(128 + constants.signals[signal]);
  process.kill(process.pid, signal);
}

function endUnlessHandled(signal: NodeJS.Signals): void {
  if (!hasHandler(signal)) endBy(signal);
}

export function hasHandler(signal: NodeJS.Signals): boolean {
  return process.listeners(signal).some((listener) => listener !== endUnlessHandled);
}

/** Makes these signals terminate the process even when it runs as PID 1 in a container. */
export function endAsFirstProcessBy(signals: readonly NodeJS.Signals[]): void {
  if (IS_FIRST_PROCESS) for (const signal of signals) process.on(signal, endUnlessHandled);
}

/**
 * Runs `body` with an AbortSignal that fires on a termination signal, so that `body` can release its locks. The process
 * terminates once `body` returns. Further signals are ignored until then, so the cleanup must be quick.
 */
export async function untilSignalled<T>(body: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const ending = new AbortController();
  const firstReceived: { signal: NodeJS.Signals | null } = { signal: null };
  const onSignal = (signal: NodeJS.Signals): void => {
    firstReceived.signal ??= signal;
    ending.abort(new Error(`the process received ${signal}`));
  };
  for (const signal of HEEDED_SIGNALS) process.on(signal, onSignal);
  pendingCleanups += 1;
  try {
    return await body(ending.signal);
  } finally {
    pendingCleanups -= 1;
    for (const signal of HEEDED_SIGNALS) process.off(signal, onSignal);
    if (firstReceived.signal !== null) endBy(firstReceived.signal);
  }
}

/** Runs `body`, and removes the temporary file or directory `path` when `body` ends or a signal ends the process. */
export async function removingAfterwards<T>(path: string, body: () => Promise<T>): Promise<T> {
  const remove = (): void => {
    for (const signal of HEEDED_SIGNALS) process.off(signal, onSignal);
    rmSync(path, { recursive: true, force: true });
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    remove();
    if (pendingCleanups === 0) endBy(signal);
  };
  for (const signal of HEEDED_SIGNALS) process.on(signal, onSignal);
  try {
    return await body();
  } finally {
    remove();
  }
}
