import { readFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./child.mjs";
import { importMetaProblems } from "./client-imports.mjs";
import { sourceFiles, styleProblems } from "./style.mjs";

const binary = (name) => join("node_modules", ".bin", name);

/** These checks read compiled files, which a failed build may have left missing or broken. */
async function compiledProblems() {
  try {
    const { seamProblems } = await import("./seams.mjs");
    const paths = [...sourceFiles("packages"), ...sourceFiles("tests")];
    return [
      ...paths.flatMap((path) => seamProblems(path, readFileSync(path, "utf8"))),
      ...importMetaProblems(),
    ];
  } catch (error) {
    return [`the simulator's seams and the client's imports cannot be checked: ${error.message}`];
  }
}

/** Runs the linter, the format check and the style rules. Resolves with 0 if all three pass. */
export async function lint() {
  const linted = await run(binary("oxlint"), ["--type-aware", "--deny-warnings"]);
  const formatted = await run(binary("oxfmt"), ["--check"]);
  const problems = [...styleProblems(), ...(await compiledProblems())];
  for (const problem of problems) console.error(`style: ${problem}`);
  return linted || formatted || (problems.length > 0 ? 1 : 0);
}
