import { setImmediate, setTimeout } from "node:timers/promises";

/** The limit is long, since merges and collections rest between their steps and take their time on a busy machine. */
const LIMIT_MS = 50_000;
/** The first looks come in consecutive turns. Later ones sleep in between, and leave the processor to what is awaited. */
const QUICK_LOOKS = 3;

/** Resolves once `look` returns true, and fails if that takes too long. */
export async function until(what: string, look: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + LIMIT_MS;
  for (let looks = 1; !(await look()); looks++) {
    if (performance.now() > deadline) throw new Error(`not within ${LIMIT_MS} ms: ${what}`);
    await (looks <= QUICK_LOOKS ? setImmediate() : setTimeout(1));
  }
}
