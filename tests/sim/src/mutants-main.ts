// `npm run mutants whole`
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import {
  ProgramError,
  SHARE_OPTION,
  UsageError,
  commandOf,
  log,
  option,
  runProgram,
  shareOf,
} from "@raftkv/kit";
import type { Mutant, Values } from "@raftkv/kit";
import { ROOT, misfitOf } from "@raftkv/kit/sim";
import type { Bundle } from "@raftkv/kit/sim";
import { build, load } from "./build.js";
import type { RunSeed } from "./build.js";
import type { Outcome, Overrides } from "./outcome.js";
import { MUTANTS } from "./patches/mutants/all.js";
import { wordsFor } from "./patches/mutants/reach.js";
import { runSeeds } from "./pool.js";

/** The seeds draw their own workloads and faults, so no scenario is fitted to a mutant. */
const PLAIN: Overrides = { workloads: [], faults: [] };
const EXIT_MISFIT = 3;

const OPTIONS = {
  only: option.list("only the mutants of these rules, or with this text in their descriptions", []),
  share: SHARE_OPTION,
  from: option.integer("the first seed (default: a random one)", null, 0, 2 ** 31),
  seconds: option.integer("the time after which a mutant has survived", 600, 1, 86_400),
  jobs: option.integer("threads", availableParallelism(), 1, 64),
};

type Options = Values<typeof OPTIONS>;

interface Search {
  readonly from: number;
  readonly seconds: number;
  readonly jobs: number;
  readonly runUnmutated: RunSeed;
  /** The seeds that fail without a mutant too. They catch nothing, and they fail the command. */
  readonly brokenSeeds: Set<number>;
}

const firstLineOf = ({ failure }: Outcome): string => failure?.split("\n")[0]?.slice(0, 200) ?? "";

/** Runs the seeds from `from` on, and returns the first that fails, or null if the time runs out. */
async function firstFailure(
  bundle: Bundle,
  overrides: Overrides,
  from: number,
  { brokenSeeds, jobs }: Search,
  untilMs: number,
): Promise<Outcome | null> {
  const over = new AbortController();
  const { signal } = over;
  const timer = setTimeout(() => over.abort(), Math.max(0, untilMs - performance.now()));
  let failed: Outcome | null = null;
  let seed = from;
  await runSeeds({
    bundle,
    overrides,
    jobs,
    signal,
    next: () => (signal.aborted ? null : seed++),
    onOutcome(outcome) {
      if (outcome.failure === null || brokenSeeds.has(outcome.seed)) return;
      failed ??= outcome;
      over.abort();
    },
  }).finally(() => clearTimeout(timer));
  return failed;
}

/** Prints the mutant's verdict, and returns whether a seed has caught it. */
async function hunt(mutant: Mutant, search: Search): Promise<boolean> {
  const { brokenSeeds, from, runUnmutated, seconds } = search;
  const title = `${mutant.rule} ${mutant.says}`;
  const bundle = await build(mutant).catch((error: unknown) => {
    throw new ProgramError(`${title}: ${(error as Error).message}`, EXIT_MISFIT);
  });
  const onlyWith = wordsFor(mutant);
  // No seed draws this workload.
  const workloads = onlyWith.filter((word) => word === "releases");
  const overrides = { ...PLAIN, workloads, onlyWith };
  const beganMs = performance.now();
  const untilMs = beganMs + seconds * 1000;
  for (
    let failed = await firstFailure(bundle, overrides, from, search, untilMs);
    failed !== null;
    failed = await firstFailure(bundle, overrides, failed.seed + 1, search, untilMs)
  ) {
    const { seed } = failed;
    const tookSeconds = Math.round((performance.now() - beganMs) / 1000);
    // The bundler checks no types, so a name that the source has lost shows only now.
    if (firstLineOf(failed).startsWith("ReferenceError"))
      throw new ProgramError(`${title}: ${firstLineOf(failed)}`, EXIT_MISFIT);
    const unmutated = await runUnmutated(seed, overrides);
    if (unmutated.failure === null) {
      log(`${title}: seed ${seed} after ${tookSeconds} s: ${firstLineOf(failed)}`);
      log(`  again: ${commandOf("sim", { whole: true, seed, workloads, mutant: mutant.says })}`);
      return true;
    }
    brokenSeeds.add(seed);
    log(`seed ${seed} fails without a mutant: ${firstLineOf(unmutated)}`);
  }
  log(`${title}: survives ${seconds} s`);
  return false;
}

/** Runs the tests that CI has in the mutant's files, first with the mutant and then without it, and prints the verdict. */
function runTests(mutant: Mutant, tests: readonly string[], seed: number): boolean {
  const title = `${mutant.rule} ${mutant.says}`;
  const patch = { ...mutant, file: `packages/${mutant.file}` };
  const misfit = misfitOf(patch);
  if (misfit !== null) throw new ProgramError(`${title}: ${misfit}`, EXIT_MISFIT);
  const test = (patches: readonly object[], ...args: string[]) =>
    spawnSync(process.execPath, ["scripts/run.mjs", "test", ...tests, ...args], {
      cwd: ROOT,
      encoding: "utf8",
      env: { ...process.env, RAFTKV_SEED: String(seed), RAFTKV_TEST_PATCHES: JSON.stringify(patches) },
    });
  const failed = /^ +1\) (.+)$/m.exec(test([patch], "--bail", "--fgrep", " @long", "--invert").stdout)?.[1];
  const isCaught = failed !== undefined && test([], "--fgrep", failed).status === 0;
  log(
    `${title}: ${isCaught ? `fails "${failed}"` : failed === undefined ? "survives" : "its test fails without it too"}`,
  );
  return isCaught;
}

async function run(options: Options): Promise<boolean> {
  const { jobs, only, seconds, share } = options;
  const matching = MUTANTS.filter(
    ({ rule, says }) => only.length === 0 || only.some((part) => rule === part || says.includes(part)),
  );
  if (matching.length === 0) throw new UsageError(`--only ${only.join(",")} matches no mutant`);
  const chosen = shareOf(matching, share);
  const from = options.from ?? randomInt(1, 2 ** 30);
  log(`again: ${commandOf("mutants whole", { ...options, from })}`);
  const brokenSeeds = new Set<number>();
  const search = { from, seconds, jobs, brokenSeeds, runUnmutated: load(await build(null)) };
  let killed = 0;
  for (const mutant of chosen) {
    const { tests } = mutant;
    if (tests === undefined ? await hunt(mutant, search) : runTests(mutant, tests, from)) killed += 1;
  }
  if (brokenSeeds.size > 0) log(`these seeds fail without a mutant: ${[...brokenSeeds].join(", ")}`);
  log(`${chosen.length} mutants, ${killed} killed`);
  return killed === chosen.length && brokenSeeds.size === 0;
}

process.exitCode = await runProgram({
  name: "mutants whole",
  about: `Plants bugs in the product one by one, and simulates whole nodes with random seeds until a seed fails that passes
without the bug. Exits with ${EXIT_MISFIT} if a mutant does not apply.`,
  options: OPTIONS,
  run,
});
