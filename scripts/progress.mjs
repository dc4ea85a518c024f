const TERMINAL_EVERY_MS = 3000;
const LOG_EVERY_MS = 10_000;

/**
 * Resolves as `work` does, and prints the elapsed time periodically so that a long step does not seem to hang. It
 * prints whole lines, because the step may write to the same terminal.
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
