import { randomInt } from "node:crypto";
import { byTier } from "./tier.js";

/** A plain `npm test` must give everybody the same result. */
const QUICK_TIER_SEED = 1;
const FRESH = "fresh";

let drawn: number | null = null;

/** Returns the value of `RAFTKV_SEED`, or null. @throws {Error} the variable is not a whole number. */
function givenSeed(): number | null {
  const text = process.env["RAFTKV_SEED"]?.trim() ?? "";
  if (text === "" || text === FRESH) return null;
  if (!/^\d{1,15}$/.test(text)) throw new Error(`RAFTKV_SEED is "${text}", but must be a whole number`);
  return Number(text);
}

/** Returns this process's seed, which is `RAFTKV_SEED`, the quick tier's or a random one. The first call prints it. */
export function seed(): number {
  if (drawn === null) {
    const fresh = randomInt(1, 2 ** 30);
    drawn =
      givenSeed() ??
      (process.env["RAFTKV_SEED"]?.trim() === FRESH ? fresh : byTier(QUICK_TIER_SEED, fresh, fresh));
    console.log(`RAFTKV_SEED=${drawn}`);
  }
  return drawn;
}

/** Returns this process's seed, or null if no test has asked for it. */
export function usedSeed(): number | null {
  return drawn;
}

/** Returns `count` consecutive seeds, from this process's seed on. */
export function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, at) => seed() + at);
}
