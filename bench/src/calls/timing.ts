/** Runs `task` for each number below `count`, with that many callers at a time. */
export async function inParallel(
  count: number,
  callers: number,
  task: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
}

export async function elapsedMs(call: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await call();
  return performance.now() - beganMs;
}

/** Repeats a call for `seconds`, after half as long a warm-up, and returns the elapsed time divided by the calls. */
export async function meanMs(call: () => Promise<unknown>, seconds: number, callers = 1): Promise<number> {
  const repeatFor = async (ms: number): Promise<number> => {
    const endMs = performance.now() + ms;
    let calls = 0;
    const repeat = async (): Promise<void> => {
      do await call();
      while (++calls && performance.now() < endMs);
    };
    return (await elapsedMs(() => inParallel(callers, callers, repeat))) / calls;
  };
  await repeatFor(500 * seconds);
  return repeatFor(1_000 * seconds);
}
