import { randomInt } from "node:crypto";

let drawn: number | null = null;

/**
 * Gives the seed that `RAFTKV_SEED` names, or null.
 * @throws {Error} the variable is no whole number.
 */
export function givenSeed(): number | null {
  const text = process.env["RAFTKV_SEED"]?.trim() ?? "";
  if (text === "") return null;
  if (!/^\d{1,15}$/.test(text)) throw new Error(`RAFTKV_SEED is "${text}", but must be a whole number`);
  return Number(text);
}

/** Gives the seed of this process: `RAFTKV_SEED`, or a new one. The first call prints it. */
export function seed(): number {
  if (drawn === null) {
    drawn = givenSeed() ?? randomInt(1, 2 ** 30);
    console.log(`RAFTKV_SEED=${drawn}`);
  }
  return drawn;
}

/** Gives `count` seeds from `first` on, or `RAFTKV_SEED` alone. A test that fails names the one that it was at. */
export function seeds(count: number, first = seed()): number[] {
  const given = givenSeed();
  return given === null ? Array.from({ length: count }, (_, at) => first + at) : [given];
}
