import { join } from "node:path";
import { run } from "./child.mjs";
import { styleProblems } from "./style.mjs";

const binary = (name) => join("node_modules", ".bin", name);

/** Runs the linter, the format check and the style rules. Resolves with 0 if all three pass. */
export async function lint() {
  const linted = await run(binary("oxlint"), ["--type-aware", "--deny-warnings"]);
  const formatted = await run(binary("oxfmt"), ["--check"]);
  const problems = styleProblems();
  for (const problem of problems) console.error(`style: ${problem}`);
  return linted || formatted || (problems.length > 0 ? 1 : 0);
}
