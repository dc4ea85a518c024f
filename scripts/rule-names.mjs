// Comments, test titles and docs cite rules by name, such as R9. Every cited rule must be defined.
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

const PAGE = "docs/internals/rules.md";
/** Rule numbers start at 1. After % or #, the same characters are hex digits. */
export const CITED = /(?<![\w%#])[RWSFCEAJ][1-9]\d?\b/g;
/** Matches a table row with the rule's name, its statement and its reason. */
const DEFINED = /^\| ([RWSFCEAJ][1-9]\d?) \| [^|\s].* \| [^|\s].* \|\s*$/;

const FOLDERS = ["packages", "tests", "scripts", "bench", "examples", "docs", "contrib"];
const SKIPPED = new Set(["node_modules", "dist", "dist-test", "results", "pnpm-lock.yaml"]);
const TEXT_FILE = /\.(?:[cm]?[jt]s|c|h|go|sh|md|txt|ya?ml|service)$/;

function* textFiles(root, folder) {
  for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isFile() && TEXT_FILE.test(entry.name) && !SKIPPED.has(entry.name)) yield path;
    // At the root only the project's own folders are read, because tools leave their output in others.
    const wanted = folder === "." ? FOLDERS.includes(entry.name) : !SKIPPED.has(entry.name);
    if (entry.isDirectory() && wanted) yield* textFiles(root, path);
  }
}

const linesOf = (root, path) => readFileSync(join(root, path), "utf8").split("\n");

/** Returns a message for each citation of an undefined rule, and for each rule that is defined twice. */
export function ruleProblems(root) {
  if (!existsSync(join(root, PAGE))) return [`${PAGE} is missing`];
  const problems = [];
  const defined = new Set();
  for (const [index, line] of linesOf(root, PAGE).entries()) {
    const name = DEFINED.exec(line)?.[1];
    if (name === undefined) continue;
    if (defined.has(name)) problems.push(`${PAGE}:${index + 1} defines ${name} a second time`);
    defined.add(name);
  }
  for (const path of textFiles(root, ".")) {
    for (const [index, line] of linesOf(root, path).entries()) {
      for (const name of new Set(line.match(CITED))) {
        if (!defined.has(name))
          problems.push(`${path}:${index + 1} cites ${name}, which ${PAGE} does not define`);
      }
    }
  }
  return problems;
}
