// `npm run bench store`: shows what an option of the store gains (docs/internals/decisions/0004-store-layout.md).
import { randomBytes } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Random, among, log, numberIn, option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { Store } from "@raftkv/store";
import { DIRECTORY, runCommand } from "./command.js";
import { mebibytes, rate } from "./report/format.js";
import { withFolder } from "./running.js";

const KEY_BYTES = 16;
/** The number of entries that are applied together, and of gets between two turns of the event loop. */
const BATCH = 128;
const SCAN_ENTRIES = 1_000;
/** Values are random slices of a buffer that is this much larger than one value. */
const SPARE_BYTES = 65_536;
/** The stride is a large prime, so it visits every key once. */
const STRIDE = 6_700_417;

const SETTABLE = [
  "blockBytes",
  "blockCacheBytes",
  "cacheBytes",
  "headerBytesMax",
  "inlineValueBytesMax",
  "memtableBytesMax",
  "scanStepsPerEntry",
  "scanValueBytesMax",
  "tableBytes",
  "unwrittenBytesMax",
  "writeBufferBytes",
];

const OPTIONS = {
  keys: option.integer("keys in the store", 1_000_000, 2 * SCAN_ENTRIES, 1e8),
  valueBytes: option.integer("the size of a value", 256, 0, 1024 * 1024),
  count: option.integer("overwrites, gets and scanned entries that are measured", 200_000, 1, 1e9),
  set: option.list("options of the store as NAME=NUMBER, such as inlineValueBytesMax or cacheBytes", []),
  directory: DIRECTORY,
};

function settingOf(pair: string): [name: string, value: number] {
  const [name = "", value = ""] = pair.split("=");
  return [among(SETTABLE, name, "--set"), numberIn(0, 2 ** 40)(value, `--set ${name}`)];
}

const keyOf = (number: number): Buffer => Buffer.from(String(number).padStart(KEY_BYTES, "0"), "latin1");

async function measure(folder: string, options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<void> {
  const { count, keys, set, valueBytes } = options;
  const random = new Random(1);
  const values = randomBytes(valueBytes + SPARE_BYTES);
  const open = async (): Promise<Store> => {
    const opened = await Store.open(folder, Object.fromEntries(set.map(settingOf)));
    opened.attachGroup({ metadata: () => new Map() });
    return opened;
  };
  let store = await open();

  /** Prints the figures of at least `wanted` operations. Each call of `turn` performs some and returns their number. */
  const time = async (title: string, wanted: number, turn: (done: number) => Promise<number>) => {
    const [cpu, beganMs] = [process.cpuUsage(), performance.now()];
    let done = 0;
    for (; done < wanted; await nextTurn(null, { signal })) done += await turn(done);
    const { system, user } = process.cpuUsage(cpu);
    const perSecond = rate((1000 * done) / (performance.now() - beganMs));
    const micros = ((user + system) / done).toFixed(1);
    log(
      `${title}: ${perSecond}/s, ${micros} µs of CPU each, ${mebibytes(process.memoryUsage.rss())} resident`,
    );
  };
  const put = async (keyAt: (at: number) => number): Promise<number> => {
    const batch = store.beginBatch();
    for (let at = 0; at < BATCH; at += 1) {
      batch.beginEntry(store.applied.index + 1, 1);
      const offset = random.below(SPARE_BYTES);
      batch.put(keyOf(keyAt(at)), values.subarray(offset, offset + valueBytes));
    }
    await store.applyMutationsRaft(batch);
    return BATCH;
  };

  await time("fresh puts", keys, (done) => put((at) => ((done + at) * STRIDE) % keys));
  await time("overwrites", count, () => put(() => random.below(keys)));
  // Reopening empties the caches.
  await store.close({ checkpoint: () => Promise.resolve() });
  store = await open();
  await time("cold gets", Math.min(count, keys), async (done) => {
    for (let at = done; at < done + BATCH; at += 1)
      if (store.get(keyOf((at * STRIDE + 1) % keys)) === null)
        throw new Error("a key that was put is not there");
    return BATCH;
  });
  await time("scanned entries", count, async () => {
    const range = { start: keyOf(random.below(keys - SCAN_ENTRIES)), end: null };
    return (await store.range({ range, limit: SCAN_ENTRIES })).entries.length;
  });
  await store.close();
}

await runCommand({
  name: "bench store",
  about: `Fills a store with keys, without a log or a cluster around it, and measures puts, gets and scans. The CPU time
includes LevelDB's threads.`,
  options: OPTIONS,
  async run(options, signal) {
    await withFolder(options.directory, (folder) => measure(folder, options, signal));
    return 0;
  },
});
