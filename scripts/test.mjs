// `npm test`. Without arguments the files run side by side, in several processes; with arguments, in one mocha.
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { run } from "./child.mjs";
import { MOCHA } from "./suite/batch.mjs";
import { engineFlags } from "./suite/engine-flags.mjs";
import { marksOf } from "./suite/marks.mjs";
import {
  batchesOf,
  compiledPath,
  everydayFiles,
  longFiles,
  recordTimes,
  recordedTimes,
  testFiles,
} from "./suite/plan.mjs";
import { runPool } from "./suite/pool.mjs";

/** Half of the tests wait for nodes and timers, so a processor has room for more than one process. */
const WORKERS_PER_PROCESSOR = 2;
/** Each process, and some that it starts, takes one of the 24 blocks of ports that `freePorts` has. */
const WORKERS_MAX = 8;
/** This is above the longest time that mocha gives one of our tests. */
const SILENCE_SECONDS = 660;

/** Options of mocha behind which a value stands as an argument of its own: that is no file of ours. */
const TAKES_VALUE =
  /^(?:-[gfrRtusjnO]|--(?!.*=)(?:f?grep|require|reporter|reporter-options?|timeout|ui|slow|retries|jobs|config|ignore|exclude|import|extension|package|node-option))$/;
const LOOKS_LIKE_PATH = /\/|\.[cm]?[jt]s$/;
const IS_PATTERN = /[*?{[]/;

/**
 * What mocha is to be given: all tests, or those that the arguments name.
 * @throws {Error} an argument looks like a path, and nothing is there: all tests would run, and hide the mistake.
 */
export function mochaArguments(args) {
  const isPath = (argument, index) =>
    !argument.startsWith("-") && LOOKS_LIKE_PATH.test(argument) && !TAKES_VALUE.test(args[index - 1] ?? "");
  const missing = args.filter(
    (argument, index) => isPath(argument, index) && !IS_PATTERN.test(argument) && !existsSync(argument),
  );
  if (missing.length > 0) throw new Error(`there is no file ${missing.join(", ")}`);
  const bare = args.filter(
    (argument, index) =>
      !argument.startsWith("-") && !isPath(argument, index) && !TAKES_VALUE.test(args[index - 1] ?? ""),
  );
  if (bare.length > 0) {
    throw new Error(
      `"${bare.join('", "')}" names no file: give a path, or -g for a part of the tests' titles`,
    );
  }
  const given = args.map((argument, index) => (isPath(argument, index) ? compiledPath(argument) : argument));
  return args.some(isPath) ? given : [...given, ...testFiles()];
}

/** @throws {Error} the variable is set, and no whole number from 1. */
function wholeNumber(env, name, otherwise) {
  const text = env[name]?.trim() ?? "";
  if (text === "") return otherwise;
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${name} is "${text}", but must be a whole number from 1`);
  return Number(text);
}

/** How all tests are run, by the variables that docs/internals/testing.md lists. */
export function poolSettings(env) {
  const usual = Math.min(WORKERS_MAX, availableParallelism() * WORKERS_PER_PROCESSOR);
  const workers = wholeNumber(env, "RAFTKV_TEST_WORKERS", usual);
  return {
    workers,
    processWorkers: Math.ceil(workers / WORKERS_PER_PROCESSOR),
    silenceMs: 1000 * wholeNumber(env, "RAFTKV_TEST_SILENCE_SECONDS", SILENCE_SECONDS),
  };
}

/** Runs test files side by side, and resolves with the totals of `runPool`. */
async function runFiles(files, settings, isQuick) {
  console.log(`${files.length} test files, in ${settings.workers} processes at a time`);
  const totals = await runPool(batchesOf(files, recordedTimes()), {
    ...settings,
    nodeArgs: engineFlags(),
    args: ["--forbid-only"],
    // Node.js 20 reads that file at each start, for 0.1 s, and no test goes to a registry.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: "", RAFTKV_TEST_QUICK: isQuick ? "1" : "" },
    say: console.log,
  });
  if (process.env.RAFTKV_TEST_RECORD_TIMES === "1" && totals.failed.length === 0)
    recordTimes(isQuick ? totals.seconds : onlyLong(totals.seconds));
  return totals;
}

/** A file that runs in both tiers keeps its quick time, since people wait for that one. */
function onlyLong(secondsByFile) {
  return Object.fromEntries(Object.entries(secondsByFile).filter(([file]) => marksOf(file).isLong));
}

/** What failed stands at the end once more, since some logs keep only the last lines. Returns the exit code. */
export function sumUp({ passed, skipped, failed }) {
  for (const { title, error } of failed) console.log(`\nfailed: ${title}\n${error}\n`);
  if (skipped > 0) console.log(`${skipped} skipped`);
  console.log(`${passed} passed, ${failed.length} failed`);
  return failed.length === 0 ? 0 : 1;
}

/**
 * Runs the everyday tests, or those that the arguments choose of all: test files (source or compiled), mocha's own options.
 * Resolves with 0 when all passed, and with 2 when an argument or a variable is wrong.
 */
export async function test(args, files = everydayFiles(), isQuick = true) {
  let given, settings;
  try {
    given = mochaArguments(args);
    settings = poolSettings(process.env);
  } catch (error) {
    console.error(`error: ${error.message}`);
    return 2;
  }
  return args.length === 0
    ? sumUp(await runFiles(files, settings, isQuick))
    : run(process.execPath, [MOCHA, ...given]);
}

/** `npm run test:tools`. */
export function testTools(args) {
  return test(args, longFiles(), false);
}
