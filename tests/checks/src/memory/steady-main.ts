import { existsSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { log, option, runProgram, skipped } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";

const MIB = 1024 * 1024;
const ROUND_MS = 100;
/** A sample that is taken during a merge counts the merged data twice, so even a short run needs many for each mean. */
const SAMPLES = 600;
const PARTS = 10;
const COUNTERS = 100;
const VALUE = "x".repeat(1_000);
/** A curve is flat if its mean in each of the last three tenths is at most this multiple of the highest mean before. */
const GROWTH_MAX = 1.1;
/** The log grows in whole segments, and keeps a limited number of them for reuse (--wal-spare-segments). */
const SEGMENT_MIB = 16;
const MEASURES = ["store", "log", "memory"] as const;

type Sample = Record<(typeof MEASURES)[number], number>;

interface Settings {
  readonly seconds: number;
  readonly rate: number;
  readonly keep: string;
}

function bytesIn(directory: string): number {
  const sizes = readdirSync(directory, { withFileTypes: true }).map((entry) => {
    const path = join(directory, entry.name);
    // The node may delete a file after it has been listed.
    return entry.isDirectory() ? bytesIn(path) : (statSync(path, { throwIfNoEntry: false })?.size ?? 0);
  });
  return sizes.reduce((sum, size) => sum + size, 0);
}

function sampleOf(dataDir: string, pid: number): Sample {
  const resident = /^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  const [store, wal] = [bytesIn(join(dataDir, "groups")), bytesIn(join(dataDir, "wal"))];
  return { store: store / MIB, log: wal / MIB, memory: Number(resident) / 1024 };
}

/** Sends `rate` requests of each kind a second. A round that is late is made up for, so the total is exact. */
async function load(client: Client, { rate, seconds }: Settings): Promise<void> {
  const stream = client.stream("events");
  await stream.create({ keepRecords: 1_000 });
  const beganMs = performance.now();
  for (let round = 1, sent = 0; round * ROUND_MS <= seconds * 1000; round++) {
    const requests: Promise<unknown>[] = [];
    for (; sent < (rate * round * ROUND_MS) / 1000; sent++)
      requests.push(
        client.increment(`count/${sent % COUNTERS}`),
        client.put(`session/${sent}`, VALUE, { ttlSeconds: 5 }),
        stream.append([{ body: VALUE }]),
      );
    await Promise.all(requests);
    await pause(Math.max(0, beganMs + round * ROUND_MS - performance.now()));
  }
}

/** Prints a node's means in each tenth of the run, and returns whether all its curves are flat. */
function judge(name: string, samples: readonly Sample[]): boolean {
  const at = (part: number): number => Math.floor((samples.length * part) / PARTS);
  const verdicts = MEASURES.map((measure) => {
    // A store's size is a sawtooth, and the height of a single tooth depends on when a merge happens to begin.
    const means = Array.from({ length: PARTS }, (_, part) => {
      const values = samples
        .slice(at(part), Math.max(at(part) + 1, at(part + 1)))
        .map((sample) => sample[measure]);
      return values.reduce((sum, value) => sum + value, 0) / values.length;
    });
    const curve = means.map((mean) => mean.toFixed(0).padStart(5));
    const [early, late] = [Math.max(...means.slice(0, 7)), Math.max(...means.slice(7))];
    const growth = late / early;
    const isFlat = growth <= GROWTH_MAX || (measure === "log" && late - early <= SEGMENT_MIB);
    log(
      `${name} ${measure.padEnd(6)}${curve.join("")} MiB, x${growth.toFixed(2)}: ${isFlat ? "flat" : "GROWS"}`,
    );
    return isFlat;
  });
  return !verdicts.includes(false);
}

async function check(settings: Settings): Promise<boolean | number> {
  if (!existsSync("/proc/self/status")) return skipped("a process's memory is read from Linux's /proc");
  const nodes = await planCluster({
    ...AS_DEPLOYED,
    auto: true,
    flags: ["--history-keep-ms", settings.keep],
  });
  const watched = nodes.names.map((name) => ({ name, pid: nodes.spawn(name), samples: [] as Sample[] }));
  await nodes.settled();
  const sampling = setInterval(
    () => {
      for (const { name, pid, samples } of watched) samples.push(sampleOf(nodes.dataDir(name), pid));
    },
    (settings.seconds * 1000) / SAMPLES,
  );
  await load(await nodes.connect(), settings).finally(() => clearInterval(sampling));
  const requests = settings.rate * settings.seconds;
  log(
    `${3 * requests} requests wrote ${Math.round((2 * requests * VALUE.length) / MIB)} MiB; the means in each tenth:`,
  );
  return !watched.map(({ name, samples }) => judge(name, samples)).includes(false);
}

process.exitCode = await runProgram({
  name: "check steady",
  about: `Sends three nodes with --auto a steady load of increments, keys that expire and appends to a capped stream. Each node's
store, log and resident memory must be flat: no mean in the last three tenths of the run may be 10 % above all earlier ones.
The log may instead gain one segment.
A size that grows in proportion to the writes is 46 % above them.`,
  options: {
    seconds: option.integer("the length of the run", 600, 10, 86_400),
    rate: option.integer("requests of each of the three kinds per second", 200, 1, 100_000),
    keep: option.text("the nodes' --history-keep-ms; forever makes the check fail", "10s"),
  },
  run: check,
});
