// `npm run sim -- --whole`
import { availableParallelism } from "node:os";
import { commandOf, log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { formatLine } from "@raftkv/kit/sim";
import type { Bundle } from "@raftkv/kit/sim";
import { releasedClient } from "@raftkv/jepsen-lite/run/testbed/released";
import { build, load } from "./build.js";
import type { Outcome } from "./outcome.js";
import { runSeeds } from "./pool.js";

/** A run of this many seeds fails if it misses a mark. */
const COVERAGE_SEEDS = 2_000;
/** A workload that has run this often must have got a verdict in at least half of its runs. */
const VERDICT_RUNS = 30;
const PROGRESS_MS = 10_000;
const FAILURES_SHOWN = 3;

const OPTIONS = {
  whole: option.flag("simulate whole nodes; without this flag, only the Raft core is simulated"),
  seed: option.integer("run one seed; the last line is its trace", null, 0, 2 ** 32),
  seeds: option.integer("the number of seeds to run (default 100)", null),
  seconds: option.integer("run seeds for this long instead", null),
  from: option.integer("the first seed", 1, 0, 2 ** 32),
  log: option.flag("with --seed, print the faults and the nodes' log lines"),
  marks: option.flag("print how many seeds have reached each mark"),
  traces: option.flag("print the trace of each seed"),
  workloads: option.list("run these workloads instead of the seed's", []),
  faults: option.list("cause these faults instead of the seed's, or none", []),
  released: option.flag("give the queue and the locks clients of 0.13.0 too, built from git's history"),
  bail: option.flag("stop at the first seed that fails"),
  jobs: option.integer("threads", availableParallelism(), 1, 64),
};

type Options = Values<typeof OPTIONS>;

async function bundleOf(options: Options): Promise<Bundle> {
  if (!options.released) return build();
  return build({ released: await releasedClient() });
}

function explain(
  { failure, plan, seed }: Outcome,
  { faults, released, workloads }: Options,
  isShort = false,
): void {
  if (isShort) return log(`seed ${seed} fails: ${failure?.split("\n")[0]?.slice(0, 200)}`);
  const again = commandOf("sim", { whole: true, seed, workloads, faults, released, log: true });
  log(`seed ${seed} fails (${plan}): ${failure}\n  again: ${again}`);
}

async function runOne(seed: number, options: Options): Promise<boolean> {
  const runSeed = load(await bundleOf(options));
  const outcome = await runSeed(seed, options, (line) => options.log && log(formatLine(line)));
  const { callbacks, failure, operations, plan, trace, virtualMs } = outcome;
  log(
    `seed ${seed}: ${plan}; ${(virtualMs / 1000).toFixed(1)} s of virtual time, ${callbacks} callbacks, ${operations} operations`,
  );
  if (failure !== null) explain(outcome, options);
  log(`trace ${trace}`);
  return failure === null;
}

/** Prints the workloads that some runs could not judge. Returns false if one of them is mostly unjudged. */
function reportUnjudged(verdicts: ReadonlyMap<string, readonly boolean[]>): boolean {
  let isEnough = true;
  for (const [name, runs] of verdicts) {
    const unjudged = runs.filter((isJudged) => !isJudged).length;
    if (unjudged > 0) log(`${name} had no verdict in ${unjudged} of its ${runs.length} runs`);
    if (runs.length >= VERDICT_RUNS && 2 * unjudged > runs.length) isEnough = false;
  }
  return isEnough;
}

async function runMany(options: Options): Promise<boolean> {
  const { faults, from, jobs, seconds, workloads } = options;
  const total = options.seeds ?? (seconds === null ? 100 : Infinity);
  const verdicts = new Map<string, boolean[]>();
  const bundle = await bundleOf(options);
  const reached = new Map(bundle.marks.map((name) => [name, 0]));
  const beganMs = performance.now();
  const tookSeconds = (): number => (performance.now() - beganMs) / 1000;
  const sum = { begun: 0, seeds: 0, failed: 0, virtualMs: 0, operations: 0 };
  const isOver = (): boolean =>
    sum.begun >= total || tookSeconds() >= (seconds ?? Infinity) || (options.bail && sum.failed > 0);
  const progress = setInterval(
    () => console.error(`${sum.seeds} seeds, ${sum.failed} failed`),
    PROGRESS_MS,
  ).unref();
  await runSeeds({
    bundle,
    overrides: { faults, workloads },
    jobs,
    next: () => (isOver() ? null : from + sum.begun++),
    onOutcome(outcome) {
      sum.seeds += 1;
      sum.virtualMs += outcome.virtualMs;
      sum.operations += outcome.operations;
      for (const name of outcome.marks) reached.set(name, (reached.get(name) ?? 0) + 1);
      for (const [name, isJudged] of Object.entries(outcome.judged))
        verdicts.set(name, [...(verdicts.get(name) ?? []), isJudged]);
      if (options.traces) log(`seed ${outcome.seed} trace ${outcome.trace}`);
      if (outcome.failure !== null) explain(outcome, options, (sum.failed += 1) > FAILURES_SHOWN);
    },
  });
  clearInterval(progress);
  const speed = sum.virtualMs / 1000 / tookSeconds() / jobs;
  log(
    `${sum.operations} operations in ${Math.round(sum.virtualMs / 1000)} s of virtual time; each thread simulated ${speed.toFixed(0)} s per second`,
  );
  if (options.marks) for (const [name, count] of reached) log(`${String(count).padStart(7)}  ${name}`);
  const isCoverageDue = sum.seeds >= COVERAGE_SEEDS && faults.length + workloads.length === 0;
  const missed = isCoverageDue ? [...reached].filter(([, count]) => count === 0) : [];
  for (const [name] of missed) log(`no seed has reached the mark "${name}"`);
  const isJudged = reportUnjudged(verdicts);
  log(`${sum.seeds} seeds, ${sum.seeds - sum.failed} passed, ${sum.failed} failed`);
  return sum.failed === 0 && missed.length === 0 && isJudged;
}

process.exitCode = await runProgram({
  name: "sim",
  about:
    "Runs whole nodes and real clients in virtual time under random faults, and judges what the clients saw.",
  options: OPTIONS,
  run: (options) => (options.seed === null ? runMany(options) : runOne(options.seed, options)),
});
