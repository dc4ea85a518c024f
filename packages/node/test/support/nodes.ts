export { TestNodes } from "@raftkv/node";

/** Waits for a condition; fails with `what` when it does not come true within the limit. */
export async function until<T>(
  what: string,
  look: () => Promise<T | null> | T | null,
  limitMs = 15_000,
): Promise<T> {
  const deadline = performance.now() + limitMs;
  for (;;) {
    const found = await look();
    if (found !== null) return found;
    if (performance.now() > deadline) throw new Error(`not within ${limitMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}
