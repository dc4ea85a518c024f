// Runs the tests of some tiers in parallel, or those that the arguments select in a single mocha.
import { randomInt } from "node:crypto";
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, resolve } from "node:path";
import { run } from "./child.mjs";
import { inTemporaryFolder } from "./package/steps.mjs";
import { filesOf, testFiles } from "./suite/files.mjs";
import { TIERS } from "./suite/marks.mjs";
import { MOCHA, runMocha } from "./suite/mocha.mjs";
import { watch } from "./suite/watch.mjs";

/** Short tests often wait for nodes and timers, so a processor takes two workers. The long run's loads keep it busy with one. */
const workersPerProcessor = (tiers) => (tiers.includes("long") ? 1 : 2);
/** Each worker, and some of its children, takes one of the 24 port blocks of `freePorts`. */
const WORKERS_MAX = 8;
/** No test file takes this long, even at the sizes of the long run. */
const SILENCE_MS = 30 * 60_000;
const PROGRESS_EVERY_MS = 5_000;

/** These mocha options take their value as a separate argument, which must not be mistaken for a file. */
const TAKES_VALUE =
  /^(?:-[gfrRtusjnO]|--(?!.*=)(?:f?grep|require|reporter|reporter-options?|timeout|ui|slow|retries|jobs|config|ignore|exclude|import|extension|package|node-option))$/;
const LOOKS_LIKE_PATH = /\/|\.[cm]?[jt]s$/;
const IS_PATTERN = /[*?{[]/;

function isPath(argument, index, args) {
  return (
    !argument.startsWith("-") && LOOKS_LIKE_PATH.test(argument) && !TAKES_VALUE.test(args[index - 1] ?? "")
  );
}

/**
 * Returns mocha's arguments, with the named test files or otherwise with all of them.
 * @throws {Error} an argument names no file. Running all tests instead would hide the mistake.
 */
export function mochaArguments(args) {
  const missing = args.filter(
    (argument, index) => isPath(argument, index, args) && !IS_PATTERN.test(argument) && !existsSync(argument),
  );
  if (missing.length > 0)
    throw new Error(`there is no file ${missing.join(", ")}, seen from the clone's root`);
  const bare = args.filter(
    (argument, index) =>
      !argument.startsWith("-") && !isPath(argument, index, args) && !TAKES_VALUE.test(args[index - 1] ?? ""),
  );
  if (bare.length > 0) {
    throw new Error(
      `"${bare.join('", "')}" names no file: give a path, or -g for a part of the tests' titles`,
    );
  }
  return args.some(isPath) ? args : [...args, ...testFiles()];
}

/** @throws {Error} the variable is set to something else. */
function wholeNumber(name, otherwise) {
  const text = process.env[name]?.trim() ?? "";
  if (text === "") return otherwise;
  if (text === "fresh" && name === "RAFTKV_SEED") return freshSeed();
  if (!/^[1-9]\d{0,14}$/.test(text))
    throw new Error(`${name} is "${text}", but must be a whole number from 1`);
  return Number(text);
}

const freshSeed = () => randomInt(1, 2 ** 30);

function progressOf(files) {
  const startMs = performance.now();
  let [shownMs, told] = [startMs, 0];
  return (done, { passed, failed }) => {
    for (const { title, error } of failed.slice(told))
      console.log(`  FAILED: ${title}\n    ${error.split("\n")[0]}`);
    told = failed.length;
    if (performance.now() - shownMs < PROGRESS_EVERY_MS) return;
    shownMs = performance.now();
    const seconds = Math.round((shownMs - startMs) / 1000);
    console.log(
      `  ${done} of ${files.length} files, ${passed} passed, ${failed.length} failed, ${seconds} s`,
    );
  };
}

/**
 * Prints the totals and returns the exit code. Failures stand at the end, since some logs keep only the last lines.
 * `.ci/run` reads the totals from the file that `RAFTKV_TEST_TOTALS` names.
 */
export function sumUp(totals, note = null) {
  const { passed, skipped, failed } = totals;
  if (totalsPath !== undefined) writeFileSync(totalsPath, JSON.stringify(totals));
  for (const { title, error, again = "" } of failed) console.log(`\nfailed: ${title}\n${error}\n${again}\n`);
  if (note !== null) console.log(note);
  if (skipped > 0) console.log(`${skipped} skipped`);
  console.log(`${passed} passed, ${failed.length} failed`);
  return failed.length === 0 ? 0 : 1;
}

const totalsPath = process.env.RAFTKV_TEST_TOTALS;
// The commands that tests start must not write to that file.
delete process.env.RAFTKV_TEST_TOTALS;

function leftToOthers() {
  return `Left to .ci/run: lint, types, the README's commands, and more tests in ${filesOf(["ci"]).length} files.
Left to npm run test:long: large sizes, fresh seeds, and more tests in ${filesOf(["long"]).length} files.`;
}

/**
 * Runs the tests of `tiers` below `folder`. Arguments are test files (source or compiled) and mocha options, and select
 * among the tests of all tiers. `--share K/N` instead selects a part of the files. Resolves with 0 if all passed, and
 * with 2 for a wrong argument or variable.
 */
export async function test(tiers, args, folder = "") {
  const { SHARE_OPTION, readOptions, shareOf } = await import("../tests/kit/dist/index.js");
  // Mocha would ignore a misspelt option, such as --shard, and run everything.
  const isShare = args.some((argument) => argument.startsWith("--shar"));
  let [given, share, files, seed, workers] = [null, null];
  try {
    if (process.env.npm_config_share !== undefined)
      throw new Error("npm has taken --share: put -- before it");
    if (isShare) ({ share } = readOptions({ share: SHARE_OPTION }, args).values);
    else if (args.length > 0) given = mochaArguments(args);
    const all = given === null ? filesOf(tiers).filter((file) => file.startsWith(folder)) : [];
    files = shareOf(all, share);
    if (isShare && files.length === 0) throw new Error(`share ${share} of ${all.length} files is empty`);
    seed = wholeNumber("RAFTKV_SEED", tiers.includes("long") ? freshSeed() : 1);
    workers = wholeNumber(
      "RAFTKV_TEST_WORKERS",
      Math.min(WORKERS_MAX, availableParallelism() * workersPerProcessor(tiers)),
    );
  } catch (error) {
    console.error(`error: ${error.message}`);
    return 2;
  }
  const env = { ...process.env, RAFTKV_SEED: String(seed), RAFTKV_TEST_TIERS: tiers.join(",") };
  console.log(`RAFTKV_SEED=${seed}`);
  if (given !== null) {
    if (tiers.length < TIERS.length) delete env.RAFTKV_TEST_TIERS;
    const others = given.filter((word) => word !== "--watch" && word !== "-w");
    if (others.length < given.length) return watch(others, env);
    return run(process.execPath, [MOCHA, ...given], { env: { ...env, RAFTKV_TEST_BUILT: "1" } });
  }
  console.log(
    `${files.length} test files${isShare ? ` of share ${share}` : ""}, in ${workers} processes, the slow ones first`,
  );
  const options = {
    args: ["--parallel", "--jobs", String(workers), "--forbid-only"],
    env,
    silenceMs: SILENCE_MS,
  };
  const totals = await inTemporaryFolder(async (folder) => {
    // Many tests provoke warnings, so their output is shown only after a failure. A leftover child would keep a pipe open.
    const output = openSync(join(folder, "output"), "a");
    const result = await runMocha(files, { ...options, output, onFile: progressOf(files) });
    closeSync(output);
    const lines = new Set(readFileSync(join(folder, "output"), "utf8").split("\n"));
    for (const line of lines) if (result.failed.length > 0 || /^\s*skipped\b/.test(line)) console.log(line);
    return result;
  });
  return sumUp(totals, tiers.join() === "quick" ? leftToOthers() : null);
}

/** Narrows the arguments of `npm test` to the package in `folder`, from which their paths count. */
export function inPackage(folder, args) {
  const given = args.map((word, at) =>
    isPath(word, at, args) ? relative(".", resolve(folder, word)) : word,
  );
  if (args.length === 0 || args.some(isPath)) return given;
  return [...given, ...testFiles().filter((file) => file.startsWith(`${folder}/`))];
}
