// `npm run jepsen -- --rounds N` runs the testbed in rounds of load, power cut and check.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { SingleBar } from "cli-progress";
import { commandOf, log, skipped } from "@raftkv/kit";
import { compileShim } from "@raftkv/power-loss/compile";
import { RUN_EXIT } from "../command.js";
import type { RoundsArguments } from "../options.js";
import { run } from "./run.js";
import type { RoundReport } from "./run.js";

interface Progress {
  add(report: RoundReport): void;
  stop(): void;
}

function lines(
  options: RoundsArguments,
  { acknowledged, cuts, keptIn, mode, round, seconds, seed, snapshots, wrong }: RoundReport,
): string {
  const fate = wrong.length === 0 ? "nothing lost" : "LOST";
  const counts = `${cuts} cuts, ${snapshots} snapshots, ${acknowledged} writes acknowledged`;
  const line = `round ${round}: seed ${seed}, ${mode}, ${counts}, ${seconds.toFixed(1)} s, ${fate}\n`;
  if (keptIn === null) return line;
  const again = commandOf("jepsen", { ...options, rounds: 20, seed, mode, dir: null });
  return (
    line +
    wrong
      .slice(0, 10)
      .map((what) => `  ${what}\n`)
      .join("") +
    (wrong.length > 10 ? `  … and ${wrong.length - 10} more\n` : "") +
    `  kept for a closer look: ${keptIn}\n` +
    `  run it again: ${again}\n`
  );
}

function startProgress(options: RoundsArguments): Progress {
  if (!process.stderr.isTTY) {
    return { add: (report) => void process.stdout.write(lines(options, report)), stop: () => undefined };
  }
  const bar = new SingleBar({
    format: "power cuts {bar} {value}/{total} rounds, {lost} lost",
    stream: process.stderr,
  });
  let lost = 0;
  bar.start(options.rounds, 0, { lost });
  return {
    add: (report) => {
      if (report.wrong.length > 0) {
        lost += 1;
        process.stderr.write(`\n${lines(options, report)}`);
      }
      bar.increment({ lost });
    },
    stop: () => bar.stop(),
  };
}

/** Resolves with the exit code. */
export async function runRounds(options: RoundsArguments): Promise<number> {
  log(`again: ${commandOf("jepsen", { ...options })}`);
  const under = options.dir ?? tmpdir();
  mkdirSync(under, { recursive: true });
  const dir = mkdtempSync(join(under, "raftkv-power-loss-"));
  // Exiting also kills the node processes.
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  const shim = join(dir, "power-loss.so");
  const missing = compileShim(shim);
  if (missing !== null) return skipped(missing);
  const { control, mode, rounds, seed, unordered } = options;
  const progress = startProgress(options);
  const result = await run({
    rounds,
    seed,
    mode,
    control,
    ordered: !unordered,
    dir,
    shim,
    onRound: (report) => {
      progress.add(report);
      // A run with a control stops at the first loss.
      return control === null || report.wrong.length === 0;
    },
  });
  progress.stop();
  if (result.lost === 0) rmSync(dir, { recursive: true, force: true });
  log(`${result.rounds} rounds, ${result.cuts} cuts, ${result.lost} lost`);
  return result.lost === 0 ? RUN_EXIT.kept : RUN_EXIT.broken;
}
