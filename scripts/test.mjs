// `npm test` runs the files in several parallel processes, or in a single mocha if it is given arguments.
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import { run } from "./child.mjs";
import { MOCHA } from "./suite/batch.mjs";
import { isInBriefForm } from "./suite/brief.mjs";
import { engineFlags } from "./suite/engine-flags.mjs";
import { marksOf } from "./suite/marks.mjs";
import {
  batchesOf,
  compiledPath,
  everydayFiles,
  longFiles,
  recordTimes,
  recordedTimes,
  sourcePath,
  testFiles,
} from "./suite/plan.mjs";
import { runPool } from "./suite/pool.mjs";

/** Half of the tests wait for nodes and timers, so a processor has room for more than one process. */
const WORKERS_PER_PROCESSOR = 2;
/** The long tests keep nodes and loads running while they wait, so more of them at once would only cost more. */
const LONG_WORKERS_PER_PROCESSOR = 1.5;
const LONG_SPARE_WORKERS = 2;
/** Each worker, and some of its children, takes one of the 24 port blocks of `freePorts`. */
const WORKERS_MAX = 8;
/** This exceeds the longest mocha timeout of any test. */
const SILENCE_SECONDS = 660;

/** These mocha options take their value as a separate argument, which must not be mistaken for a file. */
const TAKES_VALUE =
  /^(?:-[gfrRtusjnO]|--(?!.*=)(?:f?grep|require|reporter|reporter-options?|timeout|ui|slow|retries|jobs|config|ignore|exclude|import|extension|package|node-option))$/;
const LOOKS_LIKE_PATH = /\/|\.[cm]?[jt]s$/;
const IS_PATTERN = /[*?{[]/;

export function isPath(argument, index, args) {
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
  if (missing.length > 0) throw new Error(`there is no file ${missing.join(", ")}`);
  const bare = args.filter(
    (argument, index) =>
      !argument.startsWith("-") && !isPath(argument, index, args) && !TAKES_VALUE.test(args[index - 1] ?? ""),
  );
  if (bare.length > 0) {
    throw new Error(
      `"${bare.join('", "')}" names no file: give a path, or -g for a part of the tests' titles`,
    );
  }
  const given = args.map((argument, index) =>
    isPath(argument, index, args) ? compiledPath(argument) : argument,
  );
  return args.some(isPath) ? given : [...given, ...testFiles()];
}

function wholeNumber(env, name, otherwise) {
  const text = env[name]?.trim() ?? "";
  if (text === "") return otherwise;
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${name} is "${text}", but must be a whole number from 1`);
  return Number(text);
}

/** Reads the variables that docs/internals/testing.md lists. */
export function poolSettings(env, tier = "quick") {
  const perProcessor = tier === "quick" ? WORKERS_PER_PROCESSOR : LONG_WORKERS_PER_PROCESSOR;
  const usual = Math.min(WORKERS_MAX, Math.ceil(availableParallelism() * perProcessor));
  const workers = wholeNumber(env, "RAFTKV_TEST_WORKERS", usual);
  return {
    workers,
    spareWorkers:
      tier === "quick" || env.RAFTKV_TEST_WORKERS ? 0 : Math.min(LONG_SPARE_WORKERS, WORKERS_MAX - workers),
    processWorkers: Math.ceil(workers / WORKERS_PER_PROCESSOR),
    silenceMs: 1000 * wholeNumber(env, "RAFTKV_TEST_SILENCE_SECONDS", SILENCE_SECONDS),
  };
}

/** `tier` is "quick", "brief" or "long". */
async function runFiles(files, settings, tier) {
  const isQuick = tier === "quick";
  console.log(`${files.length} test files, in ${settings.workers} processes at a time`);
  const totals = await runPool(batchesOf(files, recordedTimes()), {
    ...settings,
    nodeArgs: engineFlags(),
    args: ["--forbid-only", ...(isQuick ? [] : ["--require", "./scripts/suite/only-long.mjs"])],
    // Node.js 20 spends 0.1 s reading the extra certificates at each start, and no test needs them.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: "", RAFTKV_TEST_TIER: tier },
    say: console.log,
  });
  if (process.env.RAFTKV_TEST_RECORD_TIMES === "1" && totals.failed.length === 0)
    recordTimes(isQuick ? totals.seconds : onlyLong(totals.seconds));
  return totals;
}

/** A file that runs in both tiers keeps its time from the quick tier, which is the one that people wait for. */
function onlyLong(secondsByFile) {
  return Object.fromEntries(Object.entries(secondsByFile).filter(([file]) => marksOf(file).isLong));
}

/**
 * Prints the totals and returns the exit code. Failures are repeated here, since some logs keep only the last lines.
 */
export function sumUp({ passed, skipped, failed }) {
  for (const { title, error, again = "" } of failed) console.log(`\nfailed: ${title}\n${error}\n${again}\n`);
  if (skipped > 0) console.log(`${skipped} skipped`);
  console.log(`${passed} passed, ${failed.length} failed`);
  return failed.length === 0 ? 0 : 1;
}

/**
 * Runs the quick tier, or the tests of either tier that the arguments select. Arguments are test files (source or
 * compiled) and mocha options. Resolves with 0 if all passed, and with 2 for a wrong argument or variable.
 */
export async function test(args, files = everydayFiles(), tier = "quick") {
  let given, settings;
  try {
    given = mochaArguments(args);
    settings = poolSettings(process.env, tier);
  } catch (error) {
    console.error(`error: ${error.message}`);
    return 2;
  }
  return args.length === 0
    ? sumUp(await runFiles(files, settings, tier))
    : run(process.execPath, [MOCHA, ...given]);
}

/**
 * Narrows `npm test` to the package in `folder`, from which the paths in `args` count. `needed` holds the arguments
 * that decide what must be compiled.
 */
export function packageTests(folder, args) {
  const isOwn = (file) => file.startsWith(`${folder}/`);
  if (args.length > 0) {
    const needed = args.map((word, at) =>
      isPath(word, at, args) ? relative(".", resolve(folder, word)) : word,
    );
    if (!args.some(isPath)) needed.push(...testFiles().filter(isOwn).map(sourcePath));
    return { needed, runTests: () => test(needed) };
  }
  const files = everydayFiles().filter(isOwn);
  if (files.length === 0)
    console.log(`${folder} has no quick tests; \`npm run test:tools\` runs its long ones`);
  return { needed: files.map(sourcePath), runTests: () => test([], files) };
}

export function testTools(args) {
  if (!args.includes("--brief")) return test(args, longFiles(), "long");
  if (args.length === 1) return test([], longFiles("brief").filter(isInBriefForm), "brief");
  console.error("error: --brief takes no other argument");
  return 2;
}
