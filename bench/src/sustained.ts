// `npm run bench sustained`: measures the rates that a cluster keeps up while it compacts its history.
import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, EXIT_FAILED, OUT, runCommand, someOf } from "./command.js";
import { JOB_DEFAULTS } from "./loader/protocol.js";
import type { Job } from "./loader/protocol.js";
import { describeThisRun } from "./machine.js";
import { measureJob, toMeasurement } from "./measure.js";
import { untilCalm } from "./meters/processes.js";
import { Progress } from "./progress.js";
import { saveResults } from "./report/files.js";
import { flawsOfMeasurement } from "./report/flaws.js";
import { plainTable } from "./report/plain.js";
import { CONNECTION_COUNTS, LOAD_TITLES, sustainedTable } from "./report/sustained-table.js";
import type { Load, SustainedResults } from "./report/sustained-table.js";
import { inTurns, installedSides, withLoaders, withSide } from "./running.js";
import { SIDES } from "./sides/index.js";
import type { Side, StartOptions } from "./sides/side.js";

const HISTORY_SECONDS = 20;
/** A flood is measured only once its first puts are old enough to be compacted. */
const FLOOD = { warmupSeconds: HISTORY_SECONDS };
/** A load without compaction has no cycle that a measurement must cover. */
const BRIEF = { seconds: 5 };
const COMPACTED = { historySeconds: HISTORY_SECONDS };
const LARGE = { clients: 64, keys: 20_000, valueBytes: 16_384 };
/** The loads of one entry follow each other on one fresh cluster, which is filled first. */
const CLUSTERS: readonly {
  readonly data: Partial<Job>;
  readonly history: Pick<StartOptions, "historySeconds">;
  readonly loads: readonly (readonly [Load, Partial<Job>])[];
}[] = [
  {
    data: { clients: 256, keys: 100_000, valueBytes: 256 },
    history: COMPACTED,
    loads: [
      // The gets come first, because the flood leaves a history that is still being compacted.
      ["gets", { operation: "get", ...BRIEF, warmupSeconds: 5 }],
      ["small", FLOOD],
    ],
  },
  { data: LARGE, history: COMPACTED, loads: [["large", FLOOD]] },
  { data: LARGE, history: {}, loads: [["uncompacted", BRIEF]] },
];

const OPTIONS = {
  rounds: option.integer("rounds, in each of which the stores take turns", 3, 1, 100),
  seconds: option.integer("how long a rate with compaction is measured", HISTORY_SECONDS, 1, 3_600),
  peers: someOf("the other side", ["etcd"]),
  directory: DIRECTORY,
  outDirectory: OUT,
};

async function main(options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const { directory, outDirectory, peers, rounds, seconds } = options;
  const sides = await installedSides([SIDES.grpc, ...peers.map((name) => SIDES[name])]);
  const origin = describeThisRun();
  const progress = new Progress(
    rounds * sides.length * CONNECTION_COUNTS.length * CLUSTERS.flatMap(({ loads }) => loads).length,
  );
  const start = { directory, nodes: 3, signal, profileDirectory: null };
  const measurements: SustainedResults["measurements"][number][] = [];
  const measure = (
    side: Side,
    { data, history, loads }: (typeof CLUSTERS)[number],
    round: number,
  ): Promise<void> =>
    withSide(side, { ...start, ...history }, (running) =>
      withLoaders(running.loader, { count: 1, signal }, async (loaders) => {
        const base = { ...JOB_DEFAULTS, connections: 4, seconds, timeoutMs: 30_000, ...data };
        progress.begin(`${side.title}: putting every key`);
        await measureJob(running, loaders, { ...base, mode: "fill", warmupSeconds: 0 }, progress);
        for (const [workload, shape] of loads) {
          await untilCalm([...running.pids().values()]);
          for (const [turn, connections] of inTurns(CONNECTION_COUNTS, round).entries()) {
            progress.begin(`${side.title}: ${LOAD_TITLES[workload]}, ${connections} connections`);
            // The second number of connections continues the first one's load, so it needs no long warm-up.
            const job = { ...base, ...shape, connections, ...(turn === 0 ? {} : { warmupSeconds: 1 }) };
            const measured = await measureJob(running, loaders, job, progress);
            measurements.push({
              ...toMeasurement(measured, job, { round, side: side.name, workload }),
              connections,
            });
            progress.done();
          }
        }
      }),
    );
  try {
    for (const cluster of CLUSTERS)
      for (let round = 0; round < rounds; round += 1)
        for (const side of inTurns(sides, round)) await measure(side, cluster, round);
  } finally {
    progress.stop();
  }
  const results: SustainedResults = { ...origin, rounds, seconds, measurements };
  await saveResults(outDirectory, "sustained", results);
  process.stdout.write(plainTable(sustainedTable(results)));
  const flaws = measurements.flatMap(flawsOfMeasurement);
  for (const flaw of flaws) process.stderr.write(`error: ${flaw}\n`);
  return measurements.length > 0 && flaws.length === 0 ? 0 : EXIT_FAILED;
}

await runCommand({
  name: "bench sustained",
  about: `Floods a cluster through etcd's API with small puts, gets and large puts, while history older than ${HISTORY_SECONDS} s is compacted.
The large puts are also measured without compaction.`,
  options: OPTIONS,
  run: main,
});
