import { Random, seed as drawnSeed } from "@raftkv/kit";

/** Runs a random test; when it fails, the error says how to run it again. */
export function withSeed(run: (random: Random) => void): void {
  const seed = drawnSeed();
  try {
    run(new Random(seed));
  } catch (error) {
    const replay = `RAFTKV_SEED=${seed} npx mocha 'packages/protocol/dist-test/**/*.test.js'`;
    throw new Error(`seed ${seed}: ${(error as Error).message}\nrun again with: ${replay}`, { cause: error });
  }
}
