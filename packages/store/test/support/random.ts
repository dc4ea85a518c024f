import { givenSeed, seeds } from "@raftkv/kit";

/** A small generator (mulberry32) whose whole state is its seed. */
export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** In [0, 1). */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** A whole number in [0, below). */
  below(below: number): number {
    return Math.floor(this.next() * below);
  }

  chance(probability: number): boolean {
    return this.next() < probability;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.below(items.length)];
    if (item === undefined) throw new Error("there is nothing to pick from");
    return item;
  }
}

type SeededBody = (random: Random, seed: number) => Promise<void> | void;

/** A run that has not reached its cases after this many seeds never will. */
const SEEDS_MAX = 80;

/**
 * Runs `body` with `count` seeds; with the one in RAFTKV_SEED alone when that is set. A failure names the seed and
 * the line that runs it again.
 */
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
  const given = givenSeed();
  if (given !== null) return withSeed(given, body);
  const missing = () => Object.entries(reached()).flatMap(([name, isReached]) => (isReached ? [] : [name]));
  for (const [done, seed] of seeds(Math.max(count, SEEDS_MAX)).entries()) {
    await withSeed(seed, body);
    if (done + 1 >= count && missing().length === 0) return;
  }
  throw new Error(`not reached in ${SEEDS_MAX} seeds: ${missing().join("; ")}`);
}

/** Runs `body` with the same seed each time, or with the one in RAFTKV_SEED when that is set. */
export function withFixedSeed(seed: number, body: SeededBody): Promise<void> {
  return withSeed(givenSeed() ?? seed, body);
}

async function withSeed(seed: number, body: SeededBody): Promise<void> {
  try {
    await body(new Random(seed), seed);
  } catch (error) {
    const again = `RAFTKV_SEED=${seed} npx mocha 'packages/store/dist-test/**/*.test.js'`;
    throw new Error(`seed ${seed} failed; again: ${again}`, { cause: error });
  }
}
