import { fork } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { Presets, SingleBar } from "cli-progress";
import { among, numberIn, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import type { Rate, StoreBenchMessage, StoreBenchTask, StoreFigures } from "./store/measure.js";
import { DIRECTORY, JSON_FILE, integers } from "./command.js";

const MIB = 1024 * 1024;
const PLAIN_LINE_EVERY_MS = 5_000;

const SETTABLE = [
  "cacheBytes",
  "headerBytesMax",
  "unwrittenBytesMax",
  "memtableBytesMax",
  // The store accepts this as a deprecated alias of `memtableBytesMax`.
  "unsettledBytesMax",
  "inlineValueBytesMax",
  "writeBufferBytes",
  "blockCacheBytes",
  "blockBytes",
  "tableBytes",
];

const OPTIONS = {
  keys: integers("the sizes", "10000,100000,1000000", 1_000, 1e8),
  valueBytes: option.integer("the size of a value", 256, 0, MIB),
  puts: option.integer("overwrites that are measured", 200_000, 1, 1e9),
  gets: option.integer("gets that are measured, of each kind", 200_000, 1, 1e9),
  batch: option.integer("entries applied at once", 128, 1, 100_000),
  set: option.list("options of the store as NAME=NUMBER, such as inlineValueBytesMax or cacheBytes", []),
  directory: DIRECTORY,
  jsonFile: JSON_FILE,
};

function settingOf(pair: string): [name: string, value: number] {
  const [name = "", value = ""] = pair.split("=");
  return [among(SETTABLE, name, "--set"), numberIn(0, 2 ** 40)(value, `--set ${name}`)];
}

async function main(options: Values<typeof OPTIONS>): Promise<number> {
  const set = Object.fromEntries(options.set.map(settingOf));
  const { valueBytes, puts, gets, batch, directory } = options;
  const all: StoreFigures[] = [];
  for (const keys of options.keys) {
    all.push(await measure({ directory, keys, valueBytes, puts, gets, batch, options: set }));
  }
  process.stdout.write(`${describe(all, valueBytes)}\n`);
  if (options.jsonFile !== null) {
    await writeFile(options.jsonFile, `${JSON.stringify({ node: process.version, valueBytes, set, all })}\n`);
  }
  return 0;
}

/** Each size is measured in a new process, so that its memory does not include that of an earlier size. */
function measure(task: StoreBenchTask): Promise<StoreFigures> {
  const child = fork(new URL("store/measure.js", import.meta.url), [JSON.stringify(task)]);
  const stop = (): void => void child.kill();
  process.once("exit", stop);
  const progress = new Progress(`${task.keys} keys`);
  return new Promise((resolve, reject) => {
    let figures: StoreFigures | null = null;
    child.on("message", (message: StoreBenchMessage) => {
      if (message.kind === "figures") ({ figures } = message);
      else progress.show(message);
    });
    child.on("error", reject);
    child.on("exit", (code, signal) => {
      process.removeListener("exit", stop);
      progress.end();
      if (figures === null) reject(new Error(`the measuring process ended with ${signal ?? code}`));
      else resolve(figures);
    });
  });
}

/** Reports progress as a bar on a terminal, and as an occasional line otherwise. */
class Progress {
  readonly #name: string;
  readonly #bar: SingleBar | null;
  #phase = "";
  #lineMs = 0;

  constructor(name: string) {
    this.#name = name;
    const format = `${name}, {phase} {bar} {percentage}%`;
    this.#bar = process.stderr.isTTY
      ? new SingleBar({ format, stream: process.stderr }, Presets.shades_classic)
      : null;
    this.#bar?.start(1, 0, { phase: "" });
  }

  show({ phase, done, of }: { phase: string; done: number; of: number }): void {
    this.#bar?.setTotal(of);
    this.#bar?.update(done, { phase });
    const now = performance.now();
    if (this.#bar !== null || (phase === this.#phase && now - this.#lineMs < PLAIN_LINE_EVERY_MS)) return;
    this.#phase = phase;
    this.#lineMs = now;
    process.stderr.write(`${this.#name}, ${phase}: ${done} of ${of}\n`);
  }

  end(): void {
    this.#bar?.stop();
  }
}

/** Formats the figures as a table with one column for each size. */
function describe(all: readonly StoreFigures[], valueBytes: number): string {
  const rate = ({ perSecond, cpuMicros }: Rate): string =>
    `${Math.round(perSecond)}/s ${cpuMicros.toFixed(1)} us`;
  const mebibytes = (bytes: number): string => `${Math.round(bytes / MIB)} MiB`;
  const rows: [string, (figures: StoreFigures) => string][] = [
    ["fresh puts", ({ freshPuts }) => rate(freshPuts)],
    ["puts", ({ puts }) => rate(puts)],
    ["hot gets", ({ hotGets }) => rate(hotGets)],
    ["cold gets", ({ coldGets }) => rate(coldGets)],
    ["scanned entries", ({ scannedEntries }) => rate(scannedEntries)],
    ["checkpoint", ({ checkpointMs }) => `${Math.round(checkpointMs)} ms`],
    ["opening", ({ openMs }) => `${Math.round(openMs)} ms`],
    [
      "undoing changes",
      ({ openUndoingMs, undoneChanges }) => `${undoneChanges} ${Math.round(openUndoingMs)} ms`,
    ],
    ["memory", ({ anonymousBytesMax }) => mebibytes(anonymousBytesMax)],
    ["disk", ({ diskBytes }) => mebibytes(diskBytes)],
  ];
  const width = 22;
  const line = (name: string, cells: readonly string[]): string =>
    name.padEnd(16) + cells.map((cell) => cell.padStart(width)).join("");
  return [
    `values of ${valueBytes} bytes; us: CPU time of one, LevelDB's threads included`,
    line(
      "keys",
      all.map(({ keys }) => `${keys}`),
    ),
    ...rows.map(([name, cell]) => line(name, all.map(cell))),
  ].join("\n");
}

process.exitCode = await runProgram({
  name: "bench store",
  about: `Fills a store with keys, without a log or a cluster around it, and measures puts, gets, scans, memory, disk and
opening; each size in a process of its own. 10,000,000 keys of 256 bytes take about 8 GB of disk and several minutes.`,
  options: OPTIONS,
  run: main,
});
