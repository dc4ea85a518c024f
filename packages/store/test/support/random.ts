import { Random, seeds } from "@raftkv/kit";

export { Random };

type SeededBody = (random: Random, seed: number) => Promise<void> | void;

/** A run that has not reached its cases after this many seeds never will. */
const SEEDS_MAX = 80;

/** Runs `body` with `count` seeds. A failure names its seed. */
export function withSeeds(count: number, body: SeededBody): Promise<void> {
  return withSeedsUntil(count, () => ({}), body);
}

/**
 * As `withSeeds`, for a test that proves nothing unless chance leads it to certain cases. `reached` says by name which of
 * them it has met often enough. Unlucky seeds are no fault, so more are drawn until it has met all.
 */
export async function withSeedsUntil(
  count: number,
  reached: () => Record<string, boolean>,
  body: SeededBody,
): Promise<void> {
  const missing = () => Object.entries(reached()).flatMap(([name, isReached]) => (isReached ? [] : [name]));
  for (const [done, seed] of seeds(Math.max(count, SEEDS_MAX)).entries()) {
    await withSeed(seed, body);
    if (done + 1 >= count && missing().length === 0) return;
  }
  throw new Error(`not reached in ${SEEDS_MAX} seeds: ${missing().join("; ")}`);
}

export async function withSeed(seed: number, body: SeededBody): Promise<void> {
  try {
    await body(new Random(seed), seed);
  } catch (error) {
    throw new Error(`seed ${seed} failed`, { cause: error });
  }
}
