import { existsSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { UsageError, atExit, log, option, runProgram, skipped, temporaryDirectory } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { age } from "./ageing.js";
import type { Run } from "./ageing.js";
import { LOADS } from "./loads.js";
import { MEASURES, curveOf } from "./measures.js";
import type { Curve, Measure } from "./measures.js";
import { describeCurve, pageOf } from "./page.js";

const EVERY_LOAD = Object.keys(LOADS) as (keyof typeof LOADS)[];
const RUNS: Readonly<Record<string, Run>> = {
  ...Object.fromEntries(EVERY_LOAD.map((name) => [name, { loads: [name] }])),
  backup: { loads: ["puts"], hasBackup: true },
  history: { loads: ["locks", "jobs"], keepsHistory: true },
  all: { loads: EVERY_LOAD, hasBackup: true, nodes: 3 },
};

const OPTIONS = {
  runs: option.list("the runs", Object.keys(RUNS), Object.keys(RUNS)),
  checkpoints: option.integer("the checkpoints of the run with all loads", 30_000, 24),
  alone: option.integer("the checkpoints of each other run", 3_000, 24),
  uses: option.integer("the locks between two checkpoints, and as many jobs and expiring keys", 12, 1, 1_000),
  short: option.flag("judges only files and descriptors, because memory and times take minutes to settle"),
  build: option.text("the raftkv.cjs of another build, to be aged in place of this one", null),
  keep: option.text("a new directory in which each run's cluster stays, with a script that starts it", null),
  page: option.text("the file for the curves", join(tmpdir(), "raftkv-age.html")),
};

async function check(options: Values<typeof OPTIONS>): Promise<boolean | number> {
  if (!existsSync("/proc/self/schedstat"))
    return skipped("memory and processor time are read from Linux's /proc");
  const { build, keep, page, short } = options;
  if (keep !== null && existsSync(keep)) throw new UsageError(`--keep is "${keep}", which exists`);
  const parent = keep === null ? temporaryDirectory() : resolve(keep);
  if (keep === null) atExit(() => rmSync(parent, { recursive: true, force: true, maxRetries: 3 }));
  const results = new Map<string, Curve[]>();
  for (const name of options.runs) {
    log(`run ${results.size + 1} of ${options.runs.length}: ${name}`);
    const run = RUNS[name] as Run;
    const checkpoints = name === "all" ? options.checkpoints : options.alone;
    const samples = await age({
      ...run,
      dir: join(parent, name),
      checkpoints,
      usesPerRound: options.uses,
      build,
      withTimes: !short,
    });
    const curves = (Object.keys(MEASURES) as Measure[])
      .filter((measure) => !short || (measure !== "memory" && MEASURES[measure].unit !== "ms"))
      .filter((measure) => run.keepsHistory !== true || measure !== "bytes")
      .map((measure) => curveOf(measure, samples));
    for (const curve of curves)
      log(`${name}: ${curve.measure} ${describeCurve(curve)}: ${curve.isLevel ? "level" : "GROWS"}`);
    writeFileSync(page, pageOf(results.set(name, curves)));
  }
  log(`the curves are in ${page}`);
  return [...results.values()].flat().every(({ isLevel }) => isLevel);
}

process.exitCode = await runProgram({
  name: "check age",
  about: `Ages real nodes quickly, with a constant amount of live data. Each load first runs alone on one node, because one can hide
another, and then all run together on three nodes with a backup. The run "history" compacts nothing, so its bytes may grow.
Files, bytes, descriptors, memory, and the processor time of a restart, a put, a range, a lock and a checkpoint must stay level
between the middle and the end.`,
  options: OPTIONS,
  run: check,
});
