/** Runs `test` with a `performance.now()` that moves only when the test calls `pass`. Timers keep to the real time. */
export async function withSetClock(test: (pass: (ms: number) => void) => Promise<void>): Promise<void> {
  let nowMs = Math.ceil(performance.now());
  performance.now = () => nowMs;
  try {
    await test((ms) => (nowMs += ms));
  } finally {
    Reflect.deleteProperty(performance, "now");
  }
}
