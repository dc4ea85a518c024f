import { waitUntil } from "../../dist/cluster/wait.js";

/** Waits for a condition that takes work to look at, such as a command or a hash: it looks ten times a second. */
export async function eventually<T>(
  what: string,
  look: () => Promise<T | null>,
  limitMs = 40_000,
): Promise<T> {
  let found: T | null = null;
  await waitUntil(async () => (found = await look()) !== null, { limitMs, everyMs: 100 });
  if (found === null) throw new Error(`not within ${limitMs} ms: ${what}`);
  return found;
}
