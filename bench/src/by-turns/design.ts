// `npm run bench design`: what FSM_SYNC_MODE, the appender's pipeline and the log writer's modes gain.
import { join } from "node:path";
import { startNode } from "@raftkv/launcher";
import { connect } from "@raftkv/client";
import { compileShim } from "@raftkv/power-loss/compile";
import { PowerLossDisk } from "@raftkv/power-loss/disk";
import { readProcessUse } from "../meters/processes.js";
import { rate, spread } from "../report/format.js";
import { median, ratioOf } from "../report/summary.js";
import { ratioCell } from "../report/tables.js";
import { addressesOf, inTurns, withFolder } from "../running.js";
import { RAFTKV, homeIn, raftkv, raftkvWith } from "../sides/raftkv.js";
import { waitFor } from "../sides/servers.js";
import { measureAppends } from "../wal/appends.js";
import { measureRaw } from "../wal/raw-disk.js";
import { runParts } from "./command.js";
import type { Part } from "./command.js";
import type { Turns } from "./turns.js";

const MODES = ["sync", "nosync"] as const;
const PIPELINES = [1, 2, 8, 16];
const OPS_PER_BATCH = 10;
const RESTART_LIMIT_MS = 60_000;
const LOG_SHAPES = [
  { title: "256 bytes, 1 in flight", entryBytes: 256, inFlight: 1 },
  { title: "256 bytes, 256 in flight", entryBytes: 256, inFlight: 256 },
  { title: "16 KiB, 256 in flight", entryBytes: 16_384, inFlight: 256 },
];

/** Returns each subject's figures, one for each round. */
async function byTurns<T>(
  turns: Turns,
  subjects: readonly T[],
  measure: (subject: T) => Promise<number>,
): Promise<number[][]> {
  const found = new Map(subjects.map((subject) => [subject, [] as number[]]));
  for (let round = 0; round < turns.options.rounds; round += 1) {
    for (const subject of inTurns(subjects, round)) {
      turns.signal.throwIfAborted();
      found.get(subject)?.push(await measure(subject));
    }
  }
  return [...found.values()];
}

const sync: Part = {
  about: "puts of 256 callers and of one, with FSM_SYNC_MODE=sync and nosync",
  run: (turns, show) =>
    turns.withCluster(raftkvWith({ FSM_SYNC_MODE: "sync" }), (synced) =>
      turns.withCluster(raftkvWith({ FSM_SYNC_MODE: "nosync" }), async (unsynced) => {
        for (const clients of [256, 1]) {
          const callers = clients === 1 ? "1 caller" : `${clients} callers`;
          const lines = [
            { title: `\`sync\`, puts of ${callers}`, cluster: synced, job: { clients } },
            { title: `\`nosync\`, puts of ${callers}`, cluster: unsynced, job: { clients } },
          ];
          show(await turns.compare(`FSM_SYNC_MODE, ${callers}`, lines));
        }
      }),
    ),
};

/** Returns the seconds from the start of all nodes until each of them serves. @throws {Error} a key was lost. */
function restartSeconds(turns: Turns, mode: string, shim: string): Promise<number> {
  const { options, signal } = turns;
  const diskIn = (folder: string): PowerLossDisk => new PowerLossDisk(homeIn(folder), shim);
  const sideIn = (folder: string) => raftkvWith({ FSM_SYNC_MODE: mode, ...diskIn(folder).env() });
  return turns.withCluster(sideIn, async (cluster) => {
    const { folder, running } = cluster;
    await turns.measure(cluster, { mode: "fill", clients: 256, keys: options.count });
    const [names, pids] = [[...running.pids().keys()], [...running.pids().values()]];
    for (const pid of pids) process.kill(pid, "SIGKILL");
    const limit = { limitMs: RESTART_LIMIT_MS, signal };
    await waitFor(
      "the nodes' end",
      () => Promise.resolve(pids.every((pid) => readProcessUse(pid) === null)),
      limit,
    );
    diskIn(folder).cut(null);
    const beganMs = performance.now();
    // The nodes restart without the simulated disk, which would slow them down.
    const env = { ...process.env, FSM_SYNC_MODE: mode };
    await Promise.all(
      names.map((name) => startNode(homeIn(folder), name, RESTART_LIMIT_MS, { program: RAFTKV, env })),
    );
    for (const name of names) await waitFor(`${name}'s restart`, () => running.isServing(name), limit);
    const seconds = (performance.now() - beganMs) / 1000;
    const client = await connect({ endpoints: addressesOf(running) });
    try {
      const count = await client.count({ prefix: "bench/" });
      if (count !== options.count)
        throw new Error(`${count} of ${options.count} keys are left after the power cut`);
    } finally {
      await client.close();
    }
    return seconds;
  });
}

const cut: Part = {
  about: "in both modes, the restart of three nodes that lost all unsynced data (needs a C compiler)",
  run: (turns, show) =>
    withFolder(turns.options.directory, async (folder) => {
      const shim = join(folder, "power-loss.so");
      const missing = compileShim(shim);
      if (missing !== null) return void process.stderr.write(`the power cut is skipped: ${missing}\n`);
      const found = await byTurns(turns, MODES, (mode) => restartSeconds(turns, mode, shim));
      show({
        title: "Restart after a power cut: median (range)",
        head: [`power cut after ${rate(turns.options.count)} puts`, "until all three nodes serve, s"],
        rows: MODES.map((mode, at) => [`\`${mode}\``, spread(found[at] ?? [])]),
      });
    }),
};

const appender: Part = {
  about: `one appender with a pipeline of ${PIPELINES.join(", ")} batches of ${OPS_PER_BATCH} puts`,
  run: (turns, show) =>
    turns.withCluster(raftkv, async (cluster) => {
      const lines = PIPELINES.map((pipelineSize) => ({
        title: `puts, pipeline of ${pipelineSize}`,
        cluster,
        job: { operation: "append", clients: 1, opsPerBatch: OPS_PER_BATCH, pipelineSize } as const,
      }));
      show(await turns.compare("The appender", lines));
    }),
};

const log: Part = {
  about: "the log writer with its memtable and WAL-only, beside a loop that only writes and syncs",
  async run(turns, show) {
    const { directory, seconds } = turns.options;
    const rows: string[][] = [];
    for (const { title, ...sizes } of LOG_SHAPES) {
      const shape = { ...sizes, seconds: seconds / 2 };
      const ways = [
        (folder: string) => measureRaw(join(folder, "file"), shape),
        (folder: string) => measureAppends(folder, { ...shape, enableMemtable: true }),
        (folder: string) => measureAppends(folder, { ...shape, enableMemtable: false }),
      ];
      const found = await byTurns(turns, ways, (way) => withFolder(directory, way));
      const [raw = [], memtable = [], walOnly = []] = found;
      const ratios = [ratioOf(walOnly, memtable), ratioOf(memtable, raw), ratioOf(walOnly, raw)];
      rows.push([title, ...found.map((rates) => rate(median(rates))), ...ratios.map(ratioCell)]);
    }
    const ratios = ["WAL-only : memtable", "memtable : raw", "WAL-only : raw"];
    show({
      title: "The log writer",
      head: ["entries a second", "raw disk", "memtable", "WAL-only", ...ratios],
      rows,
    });
  },
};

await runParts({
  name: "bench design",
  count: { about: "puts before the power cut", usual: 50_000 },
  parts: { sync, cut, appender, log },
});
