// Checks the style rules that the linter cannot: package boundaries, a pure core, and cited rule names.
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import { importProblems, projectProblems } from "./boundaries.mjs";
import { kitProblems } from "./kit-rules.mjs";
import { matchProblems } from "./matched-words.mjs";
import { ruleProblems } from "./rule-names.mjs";

const SOURCE_FOLDERS = ["packages", "scripts", "tests", "bench", "examples"];
const SKIPPED = new Set(["node_modules", "dist", "dist-test"]);
const SOURCE_FILE = /\.(?:tsx?|mts|cts|js|mjs|cjs)$/;
const TEST_FILE = /(?:^|\/)tests?\/|\.test\.[a-z]+$/;

function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

export function* sourceFiles(folder) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory() && !SKIPPED.has(entry.name)) yield* sourceFiles(path);
    else if (entry.isFile() && SOURCE_FILE.test(entry.name)) yield path;
  }
}

/** A comment that disables a lint rule must give a reason after `--`. Import boundaries cannot be disabled. */
function commentProblems(path, lines) {
  const problems = [];
  for (const [index, line] of lines.entries()) {
    const where = `${path}:${index + 1}`;
    const disabled = /(?:oxlint|eslint)-disable(?:-next-line|-line)?(?<rules>[^*]*)/.exec(line);
    if (disabled !== null) {
      const { rules } = disabled.groups;
      if (/no-restricted|no-cycle/.test(rules)) problems.push(`${where} switches off an import boundary`);
      else if (!/[a-z-]+\/?[a-z-]+.* -- \S/.test(rules))
        problems.push(`${where} switches off lint without " -- why"`);
    }
    if (/@ts-(?:ignore|nocheck)/.test(line))
      problems.push(`${where} switches off the compiler; @ts-expect-error says why`);
    if (/\b(?:TODO|FIXME)\b/.test(line)) problems.push(`${where} leaves something for later`);
  }
  return problems;
}

/** Returns whether the file is compiler output among the sources. A declaration without a source is hand-written. */
function isCompiled(root, path) {
  if (!/^packages\/[^/]+\/(?:src|test)\//.test(path)) return false;
  const source = path.replace(/\.d\.ts$/, ".ts");
  return path.endsWith(".js") || (source !== path && existsSync(join(root, source)));
}

function fileProblems(root) {
  const problems = [];
  for (const folder of SOURCE_FOLDERS) {
    if (!existsSync(join(root, folder))) continue;
    for (const file of sourceFiles(join(root, folder))) {
      const path = relative(root, file);
      const lines = readFileSync(file, "utf8").split("\n");
      if (isCompiled(root, path)) problems.push(`${path} is compiled output among sources`);
      problems.push(...kitProblems(path, lines, TEST_FILE.test(path)));
      problems.push(...importProblems(root, path, lines), ...matchProblems(path, lines));
      // These two files quote the forbidden words.
      if (path !== "scripts/style.mjs" && path !== "scripts/style.test.mjs")
        problems.push(...commentProblems(path, lines));
    }
  }
  return problems;
}

/** The core must compile without Node.js's types, so that it cannot use timers, process, Buffer or console. */
function coreProblems(root) {
  const path = "packages/raft/src/core/tsconfig.json";
  const { types, lib } = readJson(join(root, path)).compilerOptions ?? {};
  const problems = [];
  if (!Array.isArray(types) || types.length > 0) problems.push(`${path} must have "types": []`);
  if (!Array.isArray(lib) || lib.join() !== "es2023") problems.push(`${path} must have "lib": ["es2023"]`);
  return problems;
}

/** Returns a message for each violation. */
export function styleProblems(root = ".") {
  return [...fileProblems(root), ...projectProblems(root), ...coreProblems(root), ...ruleProblems(root)];
}
