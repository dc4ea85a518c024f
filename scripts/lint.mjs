import { readFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./child.mjs";
import { sourceFiles, styleProblems } from "./style.mjs";

const binary = (name) => join("node_modules", ".bin", name);

/** This check reads the simulator's compiled tables, which a failed build may have left missing or broken. */
async function allSeamProblems() {
  try {
    const { seamProblems } = await import("./seams.mjs");
    const paths = [...sourceFiles("packages"), ...sourceFiles("tests")];
    return paths.flatMap((path) => seamProblems(path, readFileSync(path, "utf8")));
  } catch (error) {
    return [`the simulator's seams cannot be checked: ${error.message}`];
  }
}

/** Runs the linter, the format check and the style rules. Resolves with 0 if all three pass. */
export async function lint() {
  const linted = await run(binary("oxlint"), ["--type-aware", "--deny-warnings"]);
  const formatted = await run(binary("oxfmt"), ["--check"]);
  const problems = [...styleProblems(), ...(await allSeamProblems())];
  for (const problem of problems) console.error(`style: ${problem}`);
  return linted || formatted || (problems.length > 0 ? 1 : 0);
}
