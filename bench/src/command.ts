import { UsageError } from "./options.js";

export const EXIT_USAGE = 2;
export const EXIT_FAILED = 3;
/** Shells use this exit code for a program that was killed by SIGINT. */
const EXIT_INTERRUPTED = 130;
/** One Ctrl-C can arrive twice, from the terminal and again from npm. Signals within this interval count as one. */
const TWICE_MS = 500;

/**
 * Runs a benchmark, sets the exit code and prints errors without a stack trace. The first Ctrl-C aborts `signal`, so
 * that the benchmark can clean up. A second Ctrl-C exits immediately.
 */
export async function runCommand(
  help: string,
  body: (signal: AbortSignal) => Promise<number>,
): Promise<void> {
  const stopping = new AbortController();
  let stoppedAtMs = Infinity;
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => {
      if (performance.now() - stoppedAtMs > TWICE_MS) process.exit(EXIT_INTERRUPTED);
      stoppedAtMs = Math.min(stoppedAtMs, performance.now());
      stopping.abort();
    });
  }
  try {
    process.exitCode = await body(stopping.signal);
  } catch (error) {
    if (stopping.signal.aborted) {
      process.stderr.write("interrupted\n");
      process.exitCode = EXIT_INTERRUPTED;
      return;
    }
    const isUsage = error instanceof UsageError;
    process.stderr.write(`error: ${(error as Error).message}\n${isUsage ? `\n${help}` : ""}`);
    process.exitCode = isUsage ? EXIT_USAGE : EXIT_FAILED;
  }
}
