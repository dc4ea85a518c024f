import { Random, seed } from "@raftkv/kit";

export function withSeed(run: (random: Random) => void): void {
  run(new Random(seed()));
}
