// Which test files there are, and which of them share a process.
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolders } from "../install.mjs";
import { marksOf } from "./marks.mjs";

const TIMES = new URL("times.json", import.meta.url);
/** A file that is not in times.json is taken to need half as long as this. Only longer ones are recorded. */
const USUAL_SECONDS = 1;
/** A process spends about a second on loading the packages, and more on warming up. So files share one, up to this much time together. */
const BATCH_SECONDS = 72;
/** These come from tests/kit/src/tier.ts. */
const HAS_TIERS = /\b(?:byTier|itLong)\b/;

/** `packages/raft/test/core/election.test.ts` -> the file that mocha can run. */
export function compiledPath(source) {
  if (!source.endsWith(".ts")) return source;
  return source
    .replace(/(^|\/)test\//, "$1dist-test/")
    .replace(/(^|\/)src\//, "$1dist/")
    .replace(/\.ts$/, ".js");
}

/** All test files, as mocha can run them. */
export function testFiles() {
  // The examples' test is one of a user, for node:test.
  const packages = packageFolders().filter((folder) => folder !== "." && folder !== "examples");
  const folders = packages.flatMap((folder) => [join(folder, "src"), join(folder, "test")]);
  return [...folders, "tests/support", "scripts"]
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)))
    .filter((path) => /\.test\.(?:ts|mjs)$/.test(path))
    .map(compiledPath)
    .sort((left, right) => (left < right ? -1 : 1));
}

/** What `npm test` runs. */
export function everydayFiles() {
  return testFiles().filter((file) => !marksOf(file).isLong);
}

/** `npm run test:tools` runs the long files, and those of which `npm test` ran only a part. */
export function longFiles() {
  return testFiles().filter((file) => marksOf(file).isLong || HAS_TIERS.test(readFileSync(file, "utf8")));
}

/** Seconds by file, as they were measured last. They only decide the order: wrong ones make a run longer, and nothing else. */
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

/** Lists of files for one process each. The longest come first, so that no worker begins a long one while the others end. */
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

/** Files share a process only if they are of one package, and start the same. */
function kindOf(file) {
  return `${file.replace(/\/(?:dist(?:-test)?\/.*|[^/]*)$/, "")} ${marksOf(file).starts}`;
}
