/** The longest delay that a timer supports. Node.js fires a timer of 2^31 ms or more immediately (J). */
export const DURATION_MS_MAX = 2 ** 31 - 1;

/** Formats a duration with at most two decimals, in a form that the flags accept: 90_000 becomes "1.5m". */
export function formatDuration(durationMs: number): string {
  if (durationMs < 1_000) return `${durationMs}ms`;
  if (durationMs < 60_000) return `${hundredths(durationMs / 1_000)}s`;
  return `${hundredths(durationMs / 60_000)}m`;
}

function hundredths(value: number): number {
  return Math.round(value * 100) / 100;
}

export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
}
