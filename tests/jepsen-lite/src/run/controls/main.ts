import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ProgramError, log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import type { RunVerdict } from "../verdict/verdict.js";
import { BROKEN_BUILDS } from "./controls.js";
import type { BrokenBuild, JepsenRun, PowerLossRun } from "./controls.js";

const JEPSEN = fileURLToPath(new URL("../../jepsen.js", import.meta.url));

const OPTIONS = {
  only: option.oneOf(
    "run one control",
    BROKEN_BUILDS.map(({ name }) => name),
  ),
  // The processes run in real time, so a seed does not reproduce a run exactly.
  attempts: option.integer("seeds to try for each control", 3),
};
type Settings = Values<typeof OPTIONS>;

interface Caught {
  readonly by: string | null;
  readonly seed: number;
}

/** Resolves with a description of what caught the bug, or with null. */
function attempt(build: BrokenBuild, seed: number, dir: string): Promise<string | null> {
  const out = join(dir, `${build.name.replaceAll(" ", "-")}-${seed}`);
  mkdirSync(out, { recursive: true });
  const { run } = build;
  return run.kind === "jepsen" ? tryJepsen(run, seed, out) : tryPowerLoss(run, seed, out);
}

async function tryJepsen(run: JepsenRun, seed: number, out: string): Promise<string | null> {
  const args = ["--time", `${run.seconds}s`, "--workload", run.workload, "--nemesis", run.nemesis];
  args.push("--seed", String(seed), "--floor", "0", "--pause", "20", "--out", out);
  await finished(args, patchedEnv(run.patches, join(out, "patches.json")));
  const [found] = readdirSync(out).filter((name) => name.endsWith(`-seed-${seed}`));
  const results = join(out, found ?? "", "results.json");
  if (found === undefined || !existsSync(results)) return null;
  return run.caughtBy(JSON.parse(readFileSync(results, "utf8")) as RunVerdict);
}

/** The run stops at the first round that loses data. */
async function tryPowerLoss(run: PowerLossRun, seed: number, out: string): Promise<string | null> {
  const args = ["--rounds", String(run.rounds), "--seed", String(seed), "--mode", run.mode];
  const said = await finished([...args, "--control", run.control, "--dir", out], {});
  const [round, wrong] = /^(round \d+): .* LOST\n {2}(.*)$/m.exec(said)?.slice(1) ?? [];
  // A patch that uses a name which the source has lost crashes the node before its bug can show.
  if (/\b(?:TypeError|ReferenceError)\b/.test(wrong ?? ""))
    throw new ProgramError(`the control ${run.control} does not fit the source: ${wrong}`, 3);
  return round === undefined ? null : `${round}: ${wrong}`;
}

/** Resolves with the run's standard output. */
async function finished(args: readonly string[], env: NodeJS.ProcessEnv): Promise<string> {
  const child = spawn(process.execPath, [JEPSEN, ...args], {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  let said = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (said += text));
  await new Promise((resolve) => child.once("close", resolve));
  return said;
}

async function catchIt(build: BrokenBuild, attempts: number, dir: string): Promise<Caught> {
  for (let seed = build.seed; ; seed += 1) {
    const by = await attempt(build, seed, dir);
    if (by !== null || seed - build.seed + 1 >= attempts) return { by, seed };
    log(`${build.name}: not with seed ${seed}`);
  }
}

function combination({ run }: BrokenBuild): string {
  return run.kind === "jepsen"
    ? `${run.workload} under ${run.nemesis}, ${run.seconds} s`
    : `\`npm run jepsen -- --rounds ${run.rounds} --mode ${run.mode} --control ${run.control}\``;
}

async function check({ attempts, only }: Settings): Promise<boolean> {
  const builds = BROKEN_BUILDS.filter(({ name }) => only === null || name === only);
  const dir = mkdtempSync(join(tmpdir(), "raftkv-controls-"));
  log("| control | what is broken | run | seed | caught by |\n|---|---|---|---|---|");
  let missed = 0;
  for (const build of builds) {
    const { by, seed } = await catchIt(build, attempts, dir);
    if (by === null) missed += 1;
    log(
      `| ${build.name} | ${build.about} | ${combination(build)} | ${seed} | ${by?.slice(0, 160) ?? "NOT CAUGHT"} |`,
    );
  }
  log(`${builds.length} controls, ${missed} not caught`);
  if (missed === 0) rmSync(dir, { recursive: true, force: true });
  else log(`kept: ${dir}`);
  return missed === 0;
}

process.exitCode = await runProgram({
  name: "check controls",
  about: `Breaks the product in one way after another, by patching compiled files as they are loaded, and prints which
workload and nemesis caught each bug. Fails if a bug is not caught.

  ${BROKEN_BUILDS.map(({ about, name }) => `${name.padEnd(24)}${about}`).join("\n  ")}`,
  options: OPTIONS,
  run: check,
});
