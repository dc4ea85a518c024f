import { expect } from "chai";
import { assert, asyncProperty } from "fast-check";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { history } from "./history.js";
import { Replica } from "./replica.js";
import { resolve } from "./resolve.js";

export interface RunOptions {
  readonly runs: number;
  readonly seed: number;
  /** The path of a failing history to replay alone, or null to run all histories. */
  readonly path: string | null;
  /** Whether to shrink a failing history, which is slow. */
  readonly shrink: boolean;
  readonly onRun: () => void;
}

/**
 * Runs random histories on two replicas, and compares the replicas with the model and with each other.
 * @throws {Error} with the smallest history that fails, and the line that runs it again.
 */
export async function runHistories({ runs, seed, path, shrink, onRun }: RunOptions): Promise<void> {
  const property = asyncProperty(history, async ({ entries, replicas }) => {
    const expected = resolve(entries);
    const root = temporaryDirectory();
    try {
      const hashes: string[] = [];
      for (const [i, spec] of replicas.entries()) {
        const replica = await Replica.open(join(root, `${i}`), spec, expected);
        hashes.push(await replica.live());
      }
      expect(hashes[1], "the replicas' hashes").to.equal(hashes[0]);
    } finally {
      await rm(root, { recursive: true, force: true });
    }
    onRun();
  });
  try {
    await assert(property, {
      numRuns: runs,
      seed,
      endOnFailure: !shrink,
      ...(path === null ? {} : { path }),
    });
  } catch (error) {
    const found = /path: "([^"]*)"/u.exec(error instanceof Error ? error.message : "")?.[1] ?? path ?? "";
    const again = `npm run check histories -- --seed ${seed} --path ${found}`;
    throw new Error(`a history fails; again: ${again}`, { cause: error });
  }
}
