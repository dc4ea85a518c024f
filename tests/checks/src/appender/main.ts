import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { comparePipelines } from "./pipelines.js";

const SIZES = [1, 2, 4, 8, 16];
const RATIO_MIN = 3;

const OPTIONS = {
  batches: option.integer("batches in each run", 400, 16, 100_000),
  delayMs: option.integer("the link's added delay in each direction", 5, 0, 1_000),
  rounds: option.integer("runs for each pipeline size", 3, 1, 100),
};
type Settings = Values<typeof OPTIONS>;

async function check(settings: Settings): Promise<boolean> {
  log(
    `${settings.batches} batches in each run, ${settings.delayMs} ms more each way, the median of ${settings.rounds}`,
  );
  const { figures, wrong } = await comparePipelines({ ...settings, sizes: SIZES, log });
  const one = figures.find(({ size }) => size === 1)?.perSecond ?? 0;
  const eight = figures.find(({ size }) => size === 8)?.perSecond ?? 0;
  log("pipeline  batches/s  of pipeline 1  p50 ms  p99 ms");
  for (const { p50Ms, p99Ms, perSecond, size } of figures) {
    const cells = [
      String(size).padStart(8),
      perSecond.toFixed(0).padStart(9),
      `${(perSecond / one).toFixed(2)} x`.padStart(13),
      p50Ms.toFixed(1).padStart(6),
      p99Ms.toFixed(1).padStart(6),
    ];
    log(cells.join("  "));
  }
  for (const line of wrong) log(`WRONG: ${line}`);
  const isKept = wrong.length === 0 && eight >= RATIO_MIN * one;
  log(
    `pipeline 8 has ${(eight / one).toFixed(2)} x the batches of pipeline 1: ${isKept ? "kept" : "BROKEN"}`,
  );
  return isKept;
}

process.exitCode = await runProgram({
  name: "check appender",
  about: `Measures one appender's batches per second over a slow link, for pipelines of 1 to 16 (C3). Fails if a
pipeline of 8 is not ${RATIO_MIN} times as fast as a pipeline of 1, or if a batch is lost, repeated or reordered.`,
  options: OPTIONS,
  run: check,
});
