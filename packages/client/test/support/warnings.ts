import { setImmediate } from "node:timers/promises";

/** Gives the messages of the process warnings that come while `work` runs, and keeps them off the terminal. */
export async function warningsOf(work: (soFar: readonly string[]) => unknown): Promise<string[]> {
  const warnings: string[] = [];
  await setImmediate();
  const listeners = process.listeners("warning");
  process.removeAllListeners("warning").on("warning", ({ message }) => warnings.push(message));
  try {
    await work(warnings);
    await setImmediate();
  } finally {
    process.removeAllListeners("warning");
    for (const listener of listeners) process.on("warning", listener);
  }
  return warnings;
}
