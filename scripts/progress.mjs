// A step that takes long and prints nothing looks like one that hangs.

const TERMINAL_EVERY_MS = 3000;
/** A log is read later, and needs fewer lines. */
const LOG_EVERY_MS = 10_000;

/**
 * Resolves as `work` does, and says meanwhile that it goes on, with the seconds so far. A short step says nothing.
 * The lines are whole ones, since the step may print to the same terminal.
 */
export async function withProgress(what, work, { stream = process.stderr, everyMs } = {}) {
  const startMs = performance.now();
  const timer = setInterval(
    () => stream.write(`  still ${what}, ${Math.round((performance.now() - startMs) / 1000)} s\n`),
    everyMs ?? (stream.isTTY ? TERMINAL_EVERY_MS : LOG_EVERY_MS),
  );
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}
