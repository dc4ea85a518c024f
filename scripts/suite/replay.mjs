import { sourcePath } from "./files.mjs";

/** These variables decide what a test does. Others are left out, because they may hold a password. */
const SHAPING =
  /^(?:RAFTKV_(?:SEEDS?|CASES|HISTORIES|\w+_FULL|TEST_(?:FLIPS|HISTORIES))|RAFT_RANDOM_\w+|WAL_RUNS)$/;

const quoted = (word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/**
 * Returns the line that runs these files again with the same seed and sizes. It selects no title, because a test may
 * depend on what the earlier tests of its file have drawn.
 */
export function replayLine(files, env) {
  if (files.length === 0) return "";
  const variables = Object.entries(env)
    .filter(([name, value]) => SHAPING.test(name) && value !== "")
    .map(([name, value]) => `${name}=${quoted(value)}`);
  const command = env.RAFTKV_TEST_TIERS?.includes("long") ? "npm run test:long --" : "npm test --";
  return ["again:", ...variables, command, ...files.map((file) => quoted(sourcePath(file)))].join(" ");
}
