import { relative } from "node:path";
import { sourcePath } from "./plan.mjs";

/** These variables decide what a test does. Others are left out, because they may hold a password. */
const SHAPING =
  /^(?:RAFTKV_(?:SEEDS?|CASES|FLIP_ALL|HISTORIES|\w+_FULL|TEST_(?:TIER|FLIPS|HISTORIES))|RAFT_RANDOM_\w+|WAL_RUNS)$/;

const quoted = (word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/**
 * Returns the line that runs these files again with the same seed and sizes. It selects no title, because a test may
 * depend on what the earlier tests of its file have drawn.
 */
export function replayLine(files, seed, env = process.env) {
  const variables = Object.entries({ ...env, RAFTKV_SEED: String(seed ?? "") })
    .filter(([name, value]) => SHAPING.test(name) && value !== "")
    .map(([name, value]) => `${name}=${quoted(value)}`);
  const paths = files.map((file) => quoted(sourcePath(relative(".", file))));
  return ["again:", ...variables, "npm test --", ...paths].join(" ");
}
