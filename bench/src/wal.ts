import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { measureAppends } from "./wal/appends.js";
import type { AppendFigures } from "./wal/appends.js";
import { measureFileKinds, measurePreparation } from "./wal/file-kinds.js";
import type { FileKindFigures } from "./wal/file-kinds.js";
import { measureGrowth, measureReplay } from "./wal/long-log.js";
import type { GrowthFigures, ReplayFigures } from "./wal/long-log.js";
import { measureRaw } from "./wal/raw-disk.js";
import type { RawFigures } from "./wal/raw-disk.js";
import { DIRECTORY, JSON_FILE } from "./command.js";

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;
const ENTRY_BYTES = [16, 256, 4 * 1024, 64 * 1024];
const IN_FLIGHT = [1, 16, 256];
const PREPARATIONS = 5;
/** The batch sizes for `--segments` represent a small command, a page and a group commit. */
const BATCH_BYTES = [336, 4 * 1024, 64 * 1024];

const OPTIONS = {
  seconds: option.number("how long each cell of the table is measured", 1, 0.05, 3_600),
  replayEntries: option.integer("entries of 256 bytes in the log that is read back", 1_000_000, 0, 1e8),
  growGib: option.number("also measures memory while a log grows to this size", 0, 0, 1_024),
  segments: option.flag(
    "instead, compares zero-filled, recycled and growing files, with fdatasync and with O_DSYNC",
  ),
  rounds: option.integer("rounds of --segments, each with 20 batches in each way", 100, 1, 1_000),
  directory: DIRECTORY,
  jsonFile: JSON_FILE,
};
type WalBenchOptions = Values<typeof OPTIONS>;

/** The figures of the bare disk and of both modes of the log, for one entry size and one level of concurrency. */
interface Cell {
  readonly entryBytes: number;
  readonly inFlight: number;
  readonly raw: RawFigures;
  readonly memtable: AppendFigures;
  readonly walOnly: AppendFigures;
}

interface WalFigures {
  readonly node: string;
  readonly cells: readonly Cell[];
  readonly replay: ReplayFigures | null;
  readonly growth: GrowthFigures | null;
}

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
    const figures = options.segments ? await measureSegments(dir, options) : await measure(dir, options);
    if (options.jsonFile !== null) await writeFile(options.jsonFile, `${JSON.stringify(figures, null, 2)}\n`);
    return 0;
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

async function measure(dir: string, options: WalBenchOptions): Promise<WalFigures> {
  log(
    row([
      "bytes",
      "in flight",
      "mode",
      "entries/s",
      "MB/s",
      "syncs/entry",
      "p50 ms",
      "p99 ms",
      "CPU µs/entry",
      "of raw",
    ]),
  );
  const cells: Cell[] = [];
  for (const entryBytes of ENTRY_BYTES) {
    for (const inFlight of IN_FLIGHT) {
      const cell = await measureCell(dir, { entryBytes, inFlight, seconds: options.seconds });
      cells.push(cell);
      tellCell(cell);
    }
  }
  const replay =
    options.replayEntries === 0
      ? null
      : await inDirectory(dir, "replay", (path) => measureReplay(path, options.replayEntries));
  if (replay !== null) tellReplay(replay);
  const growth =
    options.growGib === 0
      ? null
      : await inDirectory(dir, "growth", (path) => measureGrowth(path, options.growGib * GIB));
  if (growth !== null) tellGrowth(growth);
  return { node: process.version, cells, replay, growth };
}

/** Compares ways to prepare a segment and to sync a batch (docs/internals/decisions/0003-log-io.md). */
async function measureSegments(dir: string, { rounds }: WalBenchOptions): Promise<SegmentFigures> {
  const prepareSeconds: number[] = [];
  for (let round = 0; round < PREPARATIONS; round += 1)
    prepareSeconds.push(await inDirectory(dir, "prepare", (path) => measurePreparation(join(path, "file"))));
  const seconds = prepareSeconds.map((each) => each.toFixed(2)).join(", ");
  log(`a zero-filled segment of 64 MiB is made in ${seconds} s\n`);
  log(row(["bytes", "sync", "file", "", "", "p50 ms", "p99 ms", "", "to the first", "quartiles"]));
  const batches: { batchBytes: number; ways: FileKindFigures[] }[] = [];
  for (const batchBytes of BATCH_BYTES) {
    const ways = await inDirectory(dir, "kinds", (path) => measureFileKinds(path, { batchBytes, rounds }));
    batches.push({ batchBytes, ways });
    for (const { file, p50Ms, p99Ms, ratio, sync } of ways) {
      const times = ["", "", p50Ms.toFixed(3), p99Ms.toFixed(2), ""];
      const quartiles = `${ratio.lower.toFixed(2)} to ${ratio.upper.toFixed(2)}`;
      log(row([String(batchBytes), sync, file, ...times, ratio.median.toFixed(2), quartiles]));
    }
  }
  return { node: process.version, rounds, prepareSeconds, batches };
}

async function measureCell(
  dir: string,
  shape: { readonly entryBytes: number; readonly inFlight: number; readonly seconds: number },
): Promise<Cell> {
  const { entryBytes, inFlight } = shape;
  // The three measurements run back to back, so that other load on the machine affects them equally.
  const raw = await inDirectory(dir, "raw", (path) => measureRaw(join(path, "file"), shape));
  const memtable = await inDirectory(dir, "memtable", (path) =>
    measureAppends(path, { ...shape, enableMemtable: true }),
  );
  const walOnly = await inDirectory(dir, "wal-only", (path) =>
    measureAppends(path, { ...shape, enableMemtable: false }),
  );
  return { entryBytes, inFlight, raw, memtable, walOnly };
}

/** Calls `run` with a new folder, and removes the folder afterwards. */
async function inDirectory<T>(dir: string, name: string, run: (path: string) => Promise<T>): Promise<T> {
  const path = join(dir, name);
  await mkdir(path);
  const result = await run(path);
  await rm(path, { recursive: true });
  return result;
}

function tellCell({ entryBytes, inFlight, memtable, raw, walOnly }: Cell): void {
  const head = [String(entryBytes), String(inFlight)];
  log(row([...head, "raw", rate(raw.entriesPerSecond), megabytes(raw.bytesPerSecond)]));
  for (const [mode, figures] of [
    ["memtable", memtable],
    ["WAL-only", walOnly],
  ] as const) {
    const { bytesPerSecond, cpuMicrosPerEntry, entriesPerSecond, p50Ms, p99Ms, syncsPerEntry } = figures;
    const share = `${Math.round((100 * entriesPerSecond) / raw.entriesPerSecond)} %`;
    const times = [p50Ms.toFixed(2), p99Ms.toFixed(2), cpuMicrosPerEntry.toFixed(1)];
    log(
      row([
        ...head,
        mode,
        rate(entriesPerSecond),
        megabytes(bytesPerSecond),
        syncsPerEntry.toFixed(3),
        ...times,
        share,
      ]),
    );
  }
}

function tellReplay({ entries, logBytes, openSeconds, readSeconds }: ReplayFigures): void {
  log(
    `\nreplay of ${entries} entries (${Math.round(logBytes / MIB)} MiB): opened in ${openSeconds.toFixed(2)} s ` +
      `(${rate(entries / openSeconds)} entries/s), read back in ${readSeconds.toFixed(2)} s (${rate(entries / readSeconds)} entries/s)`,
  );
}

function tellGrowth({ samples, seconds }: GrowthFigures): void {
  const last = samples.at(-1);
  log(
    `\nmemory while the log grew to ${((last?.logBytes ?? 0) / GIB).toFixed(1)} GiB in ${seconds.toFixed(0)} s:`,
  );
  for (const { heapBytes, logBytes, residentBytes } of samples) {
    log(
      `  log ${String(Math.round(logBytes / MIB)).padStart(6)} MiB: resident ${Math.round(residentBytes / MIB)} MiB, ` +
        `heap ${Math.round(heapBytes / MIB)} MiB`,
    );
  }
}

const WIDTHS = [6, 9, 9, 10, 8, 11, 8, 8, 13, 7];

function row(cells: readonly string[]): string {
  return cells.map((cell, at) => cell.padStart(WIDTHS[at] ?? 0)).join("  ");
}

function rate(perSecond: number): string {
  return Math.round(perSecond).toLocaleString("en-US");
}

function megabytes(bytesPerSecond: number): string {
  return (bytesPerSecond / 1e6).toFixed(1);
}

process.exitCode = await runProgram({
  name: "bench wal",
  about: `Appends to a log, without a cluster around it: entries and bytes per second for several sizes, with several appends in
flight, with memtable and WAL-only, beside a raw loop of synced writes on the same disk. Then it reads a log back.`,
  options: OPTIONS,
  run: main,
});
