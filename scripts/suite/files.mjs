// Finds the test files of each run.
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { packageFolders } from "../install.mjs";
import { TIERS, marksOf } from "./marks.mjs";

/** The files that start more, and then those of later tiers, take longer. They go first, so that the workers finish together. */
const ORDER = ["processes", "nodes", "sim", "nothing"];

/** Returns the compiled file for a test's source file. */
export function compiledPath(source) {
  if (!source.endsWith(".ts")) return source;
  return source
    .replace(/(^|\/)test\//, "$1dist-test/")
    .replace(/(^|\/)src\//, "$1dist/")
    .replace(/\.ts$/, ".js");
}

/** Returns the source file for a compiled test. */
export function sourcePath(compiled) {
  return compiled.replace(
    /\/dist(-test)?(\/.*)\.js$/,
    (_, isTest, name) => `/${isTest ? "test" : "src"}${name}.ts`,
  );
}

/** Returns the compiled paths of all test files. */
export function testFiles() {
  // The examples' test is written for node:test, as a user's test would be.
  const packages = packageFolders().filter((folder) => folder !== "." && folder !== "examples");
  const rankOf = (file) =>
    ORDER.indexOf(marksOf(file).starts) * TIERS.length - TIERS.indexOf(marksOf(file).tier);
  const folders = packages.flatMap((folder) => [join(folder, "src"), join(folder, "test")]);
  return [...folders, "tests/support", "scripts"]
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)))
    .filter((path) => /\.test\.(?:ts|mjs)$/.test(path))
    .map(compiledPath)
    .sort((left, right) => rankOf(left) - rankOf(right) || (left < right ? -1 : 1));
}

/** Returns the files that have a test of one of `tiers`. */
export function filesOf(tiers) {
  const hasMark = (text) => tiers.some((tier) => text.includes(` @${tier}`));
  return testFiles().filter(
    (file) => tiers.includes(marksOf(file).tier) || hasMark(readFileSync(file, "utf8")),
  );
}
