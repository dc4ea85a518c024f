// Checks the style rules that the linter cannot: package boundaries, a pure core, and cited rule names.
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import { kitProblems } from "./kit-rules.mjs";
import { layerProblems } from "./layers.mjs";
import { matchProblems } from "./matched-words.mjs";
import { ruleProblems } from "./rule-names.mjs";

/** The packages that each package may import, besides `base`. pnpm and tsc enforce this through the manifests. */
const MAY_IMPORT = {
  base: [],
  raft: [],
  store: ["raft"],
  protocol: ["raft"],
  fsm: ["store", "protocol"],
  client: ["protocol"],
  node: ["raft", "fsm", "store", "protocol"],
  etcd: ["protocol", "node", "fsm", "store"],
  http: ["client"],
  console: ["protocol", "node", "fsm", "store", "client"],
  server: ["node", "etcd", "console", "client"],
  launcher: ["server", "node", "client"],
  chaos: ["launcher", "server", "node", "client"],
  cli: ["chaos", "launcher", "server", "node", "etcd", "client", "http"],
};
const mayImport = (folder) => (folder === "base" ? [] : [...MAY_IMPORT[folder], "base"]);
const OURS = /^(?:raft-ts|@raftkv\/.+)$/;

/** The source folders outside `packages`. */
const OTHER_SOURCES = ["scripts", "tests", "bench", "examples"];
const SKIPPED = new Set(["node_modules", "dist", "dist-test"]);
const SOURCE_FILE = /\.(?:tsx?|mts|cts|js|mjs|cjs)$/;
const TEST_FILE = /(?:^|\/)tests?\/|\.test\.[a-z]+$/;

const packageName = (folder) => (folder === "raft" ? "raft-ts" : `@raftkv/${folder}`);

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

/** Tests may use any package, so the manifests' devDependencies cannot keep a source from importing one. */
function importProblems(path, lines) {
  const folder = /^packages\/([^/]+)\/src\//.exec(path)?.[1];
  if (folder === undefined) return [];
  const allowed = [folder, ...mayImport(folder)].map(packageName);
  return lines.flatMap((line, index) => {
    const specifier = /(?:\bfrom |\bimport[ (])"([^"]+)"/.exec(line)?.[1] ?? "";
    const name = /^(?:raft-ts|@raftkv\/[^/]+)/.exec(specifier)?.[0];
    const isForbidden = specifier.startsWith(".")
      ? !join(path, "..", specifier).startsWith(`packages/${folder}/`)
      : name !== undefined && !allowed.includes(name);
    const rule = `may import only ${allowed.join(", ")}, and only by name`;
    return isForbidden ? [`${path}:${index + 1} imports ${specifier}, but ${rule}`] : [];
  });
}

function fileProblems(root) {
  const problems = [];
  const folders = [...OTHER_SOURCES];
  for (const name of Object.keys(MAY_IMPORT)) folders.push(`packages/${name}`);
  for (const folder of folders) {
    if (!existsSync(join(root, folder))) continue;
    for (const file of sourceFiles(join(root, folder))) {
      const path = relative(root, file);
      const lines = readFileSync(file, "utf8").split("\n");
      if (isCompiled(root, path)) problems.push(`${path} is compiled output among sources`);
      problems.push(...layerProblems(path, lines), ...kitProblems(path, lines, TEST_FILE.test(path)));
      problems.push(...importProblems(path, lines), ...matchProblems(path, lines));
      // These two files quote the forbidden words.
      if (path !== "scripts/style.mjs" && path !== "scripts/style.test.mjs")
        problems.push(...commentProblems(path, lines));
    }
  }
  return problems;
}

function boundaryProblems(root) {
  const problems = [];
  for (const folder of readdirSync(join(root, "packages")).filter((name) => !name.startsWith("."))) {
    if (!(folder in MAY_IMPORT)) {
      problems.push(`packages/${folder} is not in the table of who may import whom (scripts/style.mjs)`);
      continue;
    }
    const allowed = mayImport(folder);
    const names = allowed.map(packageName);
    const manifest = readJson(join(root, "packages", folder, "package.json"));
    for (const field of ["dependencies", "peerDependencies", "optionalDependencies"]) {
      for (const name of Object.keys(manifest[field] ?? {})) {
        if (OURS.test(name) && !names.includes(name)) {
          problems.push(`packages/${folder}/package.json: ${field} may not name ${name}`);
        }
      }
    }
    const config = readJson(join(root, "packages", folder, "tsconfig.json"));
    const references = allowed.map((name) => `../${name}`);
    for (const { path } of config.references ?? []) {
      if (path !== "src/core" && !references.includes(path)) {
        problems.push(`packages/${folder}/tsconfig.json may not refer to ${path}`);
      }
    }
    if (config.compilerOptions?.paths !== undefined) {
      problems.push(`packages/${folder}/tsconfig.json: "paths" would go round the boundaries`);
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
  return [...fileProblems(root), ...boundaryProblems(root), ...coreProblems(root), ...ruleProblems(root)];
}
