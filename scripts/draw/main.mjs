// `npm run mutants`
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { Random, UsageError, atExit, log, option, runProgram } from "../../tests/kit/dist/index.js";
import { filesOf } from "../suite/files.mjs";
import { makeCopy } from "./copy.mjs";
import { sitesOf, sitesSince } from "./sites.mjs";
import { keyOf, survey } from "./survey.mjs";
import { tryMutant, turnsOf } from "./trial.mjs";

/** These tests run none of the mutated code, or need a real checkout. */
const UNRELATED = /^(?:scripts|bench|tests\/checker|tests\/support)\//;
/** The tests of these packages run only the code of these packages. */
const BELOW_THE_NODE = /^packages\/(?:protocol|raft|store)\//;
const HARMLESS = JSON.parse(readFileSync(new URL("harmless.json", import.meta.url), "utf8"));

const OPTIONS = {
  draw: option.integer("the number of mutants to draw", 150),
  seed: option.seed(),
  since: option.text("draw from the lines that have changed since this commit", null),
  at: option.list("instead, try the mutants at these places, such as node.ts:12 or fsm/src/", []),
  seconds: option.integer("a mutant survives once it has passed tests that usually take this long", 60),
  survey: option.text(
    "keep in this file which tests reach which mutants, and run only changed tests to update it",
    null,
  ),
  jobs: option.integer("mutants at a time", availableParallelism()),
};

const say = (text) => console.error(text);
const nameOf = ({ change, file, line }) => `${file}:${line} ${change}`;
const isHarmless = ({ change, file }) => HARMLESS[file]?.[change] !== undefined;

function choose(sites, { at, draw, seed }) {
  if (at.length === 0) return new Random(seed).shuffled(sites).slice(0, draw);
  const isAt = ({ file, line }, place) =>
    place.includes(":") ? `${file}:${line}`.endsWith(place) : file.includes(place);
  const chosen = sites.filter((site) => at.some((place) => isAt(site, place)));
  if (chosen.length === 0) throw new UsageError(`--at ${at.join(",")} matches no mutant`);
  return chosen;
}

function report(chosen, verdicts) {
  for (const [site, { killer, untried }] of verdicts)
    if (killer === null) log(`survives: ${nameOf(site)}${untried > 0 ? ` [${untried} tests untried]` : ""}`);
  const isCaught = (site) => (verdicts.get(site)?.killer ?? null) !== null;
  for (const name of [...new Set(chosen.map(({ file }) => file.split("/")[1]).sort()), ""]) {
    const own = chosen.filter(({ file }) => file.startsWith(`packages/${name}`));
    const [caught, harmless] = [own.filter(isCaught).length, own.filter(isHarmless).length];
    log(
      `${name || "all"}: ${own.length} mutants, ${caught} caught, ${harmless} harmless, ${own.length - caught - harmless} survive`,
    );
  }
  return [...verdicts.keys()].every(isCaught);
}

async function run(options) {
  const root = process.cwd();
  if (
    options.since !== null &&
    spawnSync("git", ["cat-file", "-e", `${options.since}^{commit}`]).status !== 0
  )
    throw new UsageError(`--since ${options.since} names no commit`);
  const sites = options.since === null ? sitesOf(root) : sitesSince(root, options.since);
  const pool = sites.filter(({ isChanged = true }) => isChanged);
  const chosen = choose(pool, options);
  log(
    `${chosen.length} of ${pool.length} mutants${options.at.length === 0 ? `, --seed ${options.seed}` : ""}`,
  );
  if (chosen.length === 0) return true;
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "raftkv-draw-")));
  atExit(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  const copies = Array.from({ length: options.jobs }, (_, job) => join(folder, `${job}`));
  for (const top of copies) makeCopy(root, top, sites);
  const hasLowMutant = chosen.some(({ file }) => BELOW_THE_NODE.test(file));
  const files = filesOf(["quick", "ci"]).filter(
    (file) => !UNRELATED.test(file) && (hasLowMutant || !BELOW_THE_NODE.test(file)),
  );
  const path = options.survey ?? join(folder, "survey.json");
  const reach = await survey(files, { copies, keys: sites.map(keyOf), path, say });
  const waiting = chosen.filter((site) => !isHarmless(site));
  const [total, verdicts] = [waiting.length, new Map()];
  const work = async (top) => {
    while (waiting.length > 0) {
      const site = waiting.shift();
      const turns = turnsOf(site, sites, reach);
      const verdict = await tryMutant(top, sites.indexOf(site), turns, 1000 * options.seconds);
      verdicts.set(site, verdict);
      const otherwise = turns.length === 0 ? "survives, since no test reaches it" : "survives";
      say(
        `${verdicts.size}/${total} ${nameOf(site)}: ${verdict.killer === null ? otherwise : `caught by ${verdict.killer}`}`,
      );
    }
  };
  await Promise.all(copies.map(work));
  return report(chosen, verdicts);
}

process.exitCode = await runProgram({
  name: "mutants",
  about: `Draws small bugs from the source files that cite a rule, or from changed lines.
Fails unless a test catches each, or scripts/draw/harmless.json says why it does no harm.`,
  options: OPTIONS,
  run,
});
