import { Random, seed } from "@raftkv/kit";

/** Gives numbers that the seed repeats. A failure shows `replay`. */
export function seededRandom(): { readonly below: (limit: number) => number; readonly replay: string } {
  const random = new Random(seed());
  return { replay: `RAFTKV_SEED=${seed()}`, below: (limit) => random.below(limit) };
}
