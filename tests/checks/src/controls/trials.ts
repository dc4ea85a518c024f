// The runs in which each harness gets its chance to catch a control.
import { spawn } from "node:child_process";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import type { RunVerdict } from "@raftkv/jepsen-lite/run/verdict/verdict";
import { ProgramError } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { Control as DiskControl } from "@raftkv/kit/harness/patches";
import type { Trial } from "./control.js";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const JEPSEN = "tests/jepsen-lite/dist/jepsen.js";
/** Each attempt of a simulator gets this many seeds, and the next attempt goes on behind them. */
const SEEDS = { core: 1_500, whole: 100 };

/** Resolves with a program's standard output. */
async function outputOf(args: readonly (string | number)[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const child = spawn(process.execPath, args.map(String), {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  return text(child.stdout);
}

/** Patches are not type-checked. One that uses a name which the source has lost crashes before its bug can show. */
function unlessMisfit(finding: string): string {
  if (/\b(?:TypeError|ReferenceError)\b/.test(finding))
    throw new ProgramError(`a control does not fit the source: ${finding}`, 3);
  return finding;
}

/** Runs a simulator until a seed fails. That seed must pass without the bug. */
export function seeds(harness: "core" | "whole", ...options: string[]): Trial {
  const program =
    harness === "core" ? ["packages/raft/dist-test/sim/main.js", "--quiet"] : ["tests/sim/dist/main.js"];
  return {
    harness,
    async run({ env, seed }) {
      const range = ["--from", 1 + (seed - 1) * SEEDS[harness], "--seeds", SEEDS[harness], "--bail"];
      const said = await outputOf([...program, ...options, ...range], env);
      const [, failed, finding = ""] = /^seed (\d+) fails(?: \(.*?\)| at step \d+)?: (.*)$/m.exec(said) ?? [];
      if (failed === undefined) return null;
      const without = await outputOf([...program, ...options, "--from", failed, "--seeds", 1]);
      return without.includes("1 passed, 0 failed") ? `seed ${failed}: ${unlessMisfit(finding)}` : null;
    },
  };
}

/** Runs a file of simulated tests, which must fail with this message. */
export function simulatedTest(file: string, message: string): Trial {
  return {
    harness: "whole",
    async run({ env, seed }) {
      const said = await outputOf(["scripts/run.mjs", "test", file], { ...env, RAFTKV_SEED: String(seed) });
      return said.includes(message) ? message : null;
    },
  };
}

export interface JepsenRun {
  readonly workload: string;
  readonly nemesis: string;
  readonly seconds: number;
  readonly caughtBy: (verdict: RunVerdict) => string | null;
}

export function jepsen({ caughtBy, nemesis, seconds, workload }: JepsenRun): Trial {
  return {
    harness: "jepsen",
    async run({ env, out, seed }) {
      const load = ["--time", `${seconds}s`, "--workload", workload, "--nemesis", nemesis];
      await outputOf([JEPSEN, ...load, "--seed", seed, "--floor", 0, "--pause", 20, "--out", out], env);
      const found = readdirSync(out).find((name) => name.endsWith(`-seed-${seed}`));
      const results = join(out, found ?? "", "results.json");
      if (!existsSync(results)) return null;
      const verdict = JSON.parse(readFileSync(results, "utf8")) as RunVerdict;
      for (const finding of verdict.findings) unlessMisfit(finding);
      return caughtBy(verdict);
    },
  };
}

/** Runs rounds of power cuts, which plant the control themselves, until one fails. It must do so with this finding. */
export function powerCuts(control: DiskControl, expected: RegExp): Trial {
  return {
    harness: "power-loss",
    async run({ out, seed }) {
      const options = [
        "--rounds",
        20,
        "--seed",
        seed,
        "--mode",
        "nosync",
        "--control",
        control,
        "--dir",
        out,
      ];
      const findings = (await outputOf([JEPSEN, ...options])).match(/(?<=^ {2})\S.*/gm) ?? [];
      return findings.map(unlessMisfit).find((finding) => expected.test(finding)) ?? null;
    },
  };
}

/** Runs `raftkv bench` against one node. It must fail with this finding. */
export function bench(finding: string): Trial {
  return {
    harness: "bench",
    async run({ env }) {
      const cluster = await startCluster({ nodes: 1, processes: true, env });
      // With one caller, no put is under way that would make the older value a right answer.
      const load = ["--rate=0", "--callers=1", "--time=1m", "--endpoints", cluster.endpoint("n1")];
      const said = await outputOf(["packages/cli/bin/raftkv.cjs", "bench", ...load]);
      await cluster.close();
      return said.split("\n").find((line) => line.startsWith("FAILED: ") && line.includes(finding)) ?? null;
    },
  };
}
