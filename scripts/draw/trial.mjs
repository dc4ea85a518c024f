// Runs the tests that could catch a drawn mutant, the most promising first, until one fails for certain.
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { marksOf } from "../suite/marks.mjs";
import { runIn } from "./copy.mjs";
import { keyOf } from "./survey.mjs";

/** This is roughly what loading a file costs, with the bundle that simulated tests need. */
const LOAD_MS = { nothing: 100, nodes: 300, sim: 600, processes: 1_000 };
/** A run hangs if it is silent for this long, plus several times as long as its slowest test has taken. */
const SILENCE_MS = 10_000;
const SLOWNESS = 4;
/** One file gives at most this much to a round, so that a slow one does not use up the time of the others. */
const TURN_MS = 1_500;

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** Returns `{ file, tests, ms }` for each group of tests in which the mutant computes another value, best first. */
export function turnsOf(site, sites, survey) {
  const key = keyOf(site);
  const neighbours = new Set(sites.filter(({ file }) => file === site.file).map(keyOf));
  const turns = Object.entries(survey).flatMap(([file, { parts }]) => {
    if (!parts.some(({ keys }) => keys.includes(key))) return [];
    const [hooks, ...all] = parts;
    const { name, starts } = marksOf(file);
    // A child process notes a site only once, although it may serve many tests.
    const isShared = hooks.keys.includes(key) || starts === "processes";
    const tests = all.filter(({ fails, keys }) => !fails && (isShared || keys.includes(key)));
    const reached = [...new Set(parts.flatMap(({ keys }) => keys))];
    const near = reached.filter((one) => neighbours.has(one)).length;
    const subject = basename(site.file, ".ts");
    const isAimed = basename(name) === subject || readFileSync(file, "utf8").includes(`/${subject}.js"`);
    const promise = (near ** 3 / Math.sqrt(reached.length)) * (isAimed ? 10 : 1);
    const groups = [];
    for (const test of tests) {
      const isFull = groups.length === 0 || (starts !== "processes" && groups.at(-1).ms > TURN_MS);
      if (isFull) groups.push({ file, tests: [], ms: LOAD_MS[starts] + hooks.ms, hooksMs: hooks.ms });
      groups.at(-1).tests.push(test);
      groups.at(-1).ms += test.ms;
    }
    return groups.map((group) => ({ ...group, rank: group.ms / promise }));
  });
  return turns.sort((one, other) => one.rank - other.rank);
}

function run(top, turns, mutant) {
  const tests = turns.flatMap((turn) => turn.tests);
  const slowestMs = Math.max(...tests.map(({ ms }) => ms), ...turns.map(({ hooksMs }) => hooksMs));
  const files = [...new Set(turns.map(({ file }) => file))];
  const [titles, silenceMs] = [tests.map(({ title }) => title), SILENCE_MS + SLOWNESS * slowestMs];
  return runIn(top, files, { mutant, titles, silenceMs });
}

/** A busy machine, or a test that needs the one before it, must not count as a catch. */
async function isCertain(top, turns, mutant, { error, title }) {
  const own = turns.filter(({ tests }) => tests.some((test) => test.title === title));
  const suspects = own.length > 0 ? own : turns;
  if ((await run(top, suspects, null)).failed.length > 0) return false;
  const usesRealTime = suspects.some(({ file }) => marksOf(file).starts !== "sim");
  const isPlain =
    !usesRealTime ||
    (suspects.every(({ file }) => marksOf(file).starts === "nothing") && error.startsWith("AssertionError"));
  return isPlain || (await run(top, suspects, mutant)).failed.length > 0;
}

/** Resolves with `{ killer, untried }`: the title of the failing test or null, and the turns that `budgetMs` has left out. */
export async function tryMutant(top, mutant, turns, budgetMs) {
  const left = [...turns];
  // The rounds grow, because most mutants fall to the first tests, and each process takes a second to start.
  for (let [spentMs, roundMs] = [0, 500]; left.length > 0 && spentMs < budgetMs; roundMs *= 3) {
    const round = [left.shift()];
    const fits = ({ ms }) => ms + sum(round.map((turn) => turn.ms)) <= Math.min(roundMs, budgetMs - spentMs);
    while (left.length > 0 && fits(left[0])) round.push(left.shift());
    spentMs += sum(round.map(({ ms }) => ms));
    const [failure] = (await run(top, round, mutant)).failed;
    if (failure !== undefined && (await isCertain(top, round, mutant, failure)))
      return { killer: failure.title, untried: 0 };
  }
  return { killer: null, untried: sum(left.map(({ tests }) => tests.length)) };
}
