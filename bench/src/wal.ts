import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { measureFileKinds, measurePreparation } from "./wal/file-kinds.js";
import type { FileKindFigures } from "./wal/file-kinds.js";
import { DIRECTORY, JSON_FILE } from "./command.js";

const PREPARATIONS = 5;
/** The batch sizes represent a small command, a page and a group commit. */
const BATCH_BYTES = [336, 4 * 1024, 64 * 1024];

const OPTIONS = {
  rounds: option.integer("rounds, each with 20 batches in each way", 100, 1, 1_000),
  directory: DIRECTORY,
  jsonFile: JSON_FILE,
};
type WalBenchOptions = Values<typeof OPTIONS>;

interface SegmentFigures {
  readonly node: string;
  readonly rounds: number;
  readonly prepareSeconds: readonly number[];
  readonly batches: readonly { readonly batchBytes: number; readonly ways: readonly FileKindFigures[] }[];
}

async function main(options: WalBenchOptions): Promise<number> {
  const parent = resolve(options.directory);
  await mkdir(parent, { recursive: true });
  const dir = await mkdtemp(join(parent, "raftkv-bench-wal-"));
  try {
    const figures = await measureSegments(dir, options);
    if (options.jsonFile !== null) await writeFile(options.jsonFile, `${JSON.stringify(figures, null, 2)}\n`);
    return 0;
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** Compares ways to prepare a segment and to sync a batch (docs/internals/decisions/0003-log-io.md). */
async function measureSegments(dir: string, { rounds }: WalBenchOptions): Promise<SegmentFigures> {
  const prepareSeconds: number[] = [];
  for (let round = 0; round < PREPARATIONS; round += 1)
    prepareSeconds.push(await inDirectory(dir, "prepare", (path) => measurePreparation(join(path, "file"))));
  const seconds = prepareSeconds.map((each) => each.toFixed(2)).join(", ");
  log(`a zero-filled segment of 64 MiB is made in ${seconds} s\n`);
  log(row(["bytes", "sync", "file", "p50 ms", "p99 ms", "to the first", "quartiles"]));
  const batches: { batchBytes: number; ways: FileKindFigures[] }[] = [];
  for (const batchBytes of BATCH_BYTES) {
    const ways = await inDirectory(dir, "kinds", (path) => measureFileKinds(path, { batchBytes, rounds }));
    batches.push({ batchBytes, ways });
    for (const { file, p50Ms, p99Ms, ratio, sync } of ways) {
      const times = [p50Ms.toFixed(3), p99Ms.toFixed(2)];
      const quartiles = `${ratio.lower.toFixed(2)} to ${ratio.upper.toFixed(2)}`;
      log(row([String(batchBytes), sync, file, ...times, ratio.median.toFixed(2), quartiles]));
    }
  }
  return { node: process.version, rounds, prepareSeconds, batches };
}

/** Calls `run` with a new folder, and removes the folder afterwards. */
async function inDirectory<T>(dir: string, name: string, run: (path: string) => Promise<T>): Promise<T> {
  const path = join(dir, name);
  await mkdir(path);
  const result = await run(path);
  await rm(path, { recursive: true });
  return result;
}

const WIDTHS = [6, 9, 11, 8, 8, 12, 12];

function row(cells: readonly string[]): string {
  return cells.map((cell, at) => cell.padStart(WIDTHS[at] ?? 0)).join("  ");
}

process.exitCode = await runProgram({
  name: "bench wal",
  about: `Times a synced batch in zero-filled, recycled and growing files, with fdatasync and with O_DSYNC.
\`npm run bench design -- --parts log\` measures the log writer itself.`,
  options: OPTIONS,
  run: main,
});
