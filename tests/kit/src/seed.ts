/** Every run but the long one must give everybody the same result. The long one sets `RAFTKV_SEED`, and prints it. */
const FIXED_SEED = 1;

/** Returns the seed of this run. @throws {Error} `RAFTKV_SEED` is not a whole number. */
export function seed(): number {
  const text = process.env["RAFTKV_SEED"]?.trim() ?? "";
  if (text === "") return FIXED_SEED;
  if (!/^\d{1,15}$/.test(text)) throw new Error(`RAFTKV_SEED is "${text}", but must be a whole number`);
  return Number(text);
}

/** Returns `count` consecutive seeds, from the seed of this run on. */
export function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, at) => seed() + at);
}
