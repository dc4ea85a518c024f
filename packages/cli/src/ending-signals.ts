/** They end a process that does not listen for them. */
export const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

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
    if (told.signal !== null) process.kill(process.pid, told.signal);
  }
}
