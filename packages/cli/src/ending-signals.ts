import { constants } from "node:os";

/** They end a process that does not listen for them. */
export const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/** The kernel gives a container's first process only the signals that it listens for (pid_namespaces(7)). */
const IS_FIRST_PROCESS = process.pid === 1;

/** Ends this process as the signal does when nobody listens for it. */
export function endBy(signal: NodeJS.Signals): void {
  if (IS_FIRST_PROCESS) process.exit(128 + constants.signals[signal]);
  process.kill(process.pid, signal);
}

function endUnlessHeard(signal: NodeJS.Signals): void {
  if (!isHeard(signal)) endBy(signal);
}

/** Whether the running command listens for the signal. */
export function isHeard(signal: NodeJS.Signals): boolean {
  return process.listeners(signal).some((listener) => listener !== endUnlessHeard);
}

/** Makes these signals end a container's first process as they end any other. */
export function endAsFirstProcessBy(signals: readonly NodeJS.Signals[]): void {
  if (IS_FIRST_PROCESS) for (const signal of signals) process.on(signal, endUnlessHeard);
}

/**
 * Gives `body` a signal that is aborted when this process is told to end, so that it can take back what others would wait for. When it has ended the process
 * ends as it was told; until then no second Ctrl-C is heard, so it must not take long.
 */
export async function untilToldToEnd<T>(body: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const ending = new AbortController();
  const told: { signal: NodeJS.Signals | null } = { signal: null };
  const onSignal = (signal: NodeJS.Signals): void => {
    told.signal ??= signal;
    ending.abort(new Error(`the process was told to end with ${signal}`));
  };
  for (const signal of ENDING_SIGNALS) process.on(signal, onSignal);
  try {
    return await body(ending.signal);
  } finally {
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal);
    if (told.signal !== null) endBy(told.signal);
  }
}
