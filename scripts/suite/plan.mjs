// Finds the test files, and groups them into batches that share a process.
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolders } from "../install.mjs";
import { marksOf } from "./marks.mjs";

const TIMES = new URL("times.json", import.meta.url);
/** Only files that take longer are recorded in times.json. The others are assumed to take half this time. */
const USUAL_SECONDS = 1;
/** A process needs over a second to load the packages and warm up, so files share one up to this total time. */
const BATCH_SECONDS = 72;
/** These come from tests/kit/src/tier.ts. */
const HAS_MORE = { long: /\b(?:byTier|itLong)\b/, brief: /\bitLong\b/ };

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
  const folders = packages.flatMap((folder) => [join(folder, "src"), join(folder, "test")]);
  return [...folders, "tests/support", "scripts"]
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)))
    .filter((path) => /\.test\.(?:ts|mjs)$/.test(path))
    .map(compiledPath)
    .sort((left, right) => (left < right ? -1 : 1));
}

/** Returns the files that `npm test` runs. */
export function everydayFiles() {
  return testFiles().filter((file) => !marksOf(file).isLong);
}

/** Returns the files that `npm run test:tools` runs: the long ones, and those that `npm test` runs only in part. */
export function longFiles(tier = "long") {
  return testFiles().filter(
    (file) => marksOf(file).isLong || HAS_MORE[tier].test(readFileSync(file, "utf8")),
  );
}

/** Returns the last measured seconds of each file. They affect only scheduling, so stale times do no harm. */
export function recordedTimes() {
  return JSON.parse(readFileSync(TIMES, "utf8"));
}

/** Keeps the times of the files that did not run. */
export function recordTimes(secondsByFile) {
  const slow = Object.entries({ ...recordedTimes(), ...secondsByFile })
    .filter(([file]) => existsSync(file))
    .map(([file, seconds]) => [file, Math.round(seconds)])
    .filter(([, seconds]) => seconds > USUAL_SECONDS)
    .sort(([left], [right]) => (left < right ? -1 : 1));
  writeFileSync(TIMES, `${JSON.stringify(Object.fromEntries(slow), null, 2)}\n`);
}

/** Returns one list of files per process. The longest batches come first, so that the workers finish together. */
export function batchesOf(files, times) {
  const batches = [];
  let open = null;
  for (const file of files.toSorted((left, right) => kindOf(left).localeCompare(kindOf(right)))) {
    const seconds = times[file] ?? USUAL_SECONDS / 2;
    if (seconds >= BATCH_SECONDS / 2) {
      batches.push({ files: [file], seconds });
      continue;
    }
    const fits = open !== null && open.seconds + seconds <= BATCH_SECONDS;
    if (!fits || kindOf(open.files[0]) !== kindOf(file)) {
      open = { files: [], seconds: 0 };
      batches.push(open);
    }
    open.files.push(file);
    open.seconds += seconds;
  }
  return batches.sort((left, right) => right.seconds - left.seconds).map((batch) => batch.files);
}

/** Files share a process only if they are in the same package and have the same mark. */
function kindOf(file) {
  return `${file.replace(/\/(?:dist(?:-test)?\/.*|[^/]*)$/, "")} ${marksOf(file).starts}`;
}
