import { setTimeout as delay } from "node:timers/promises";
import { connect } from "@raftkv/client";
import { folderBytes } from "../meters/disks.js";
import type { Job } from "../loader/protocol.js";
import { ownBytes } from "../meters/processes.js";
import { mebibytes, rate } from "../report/format.js";
import type { Table } from "../report/tables.js";
import { addressesOf } from "../running.js";
import { raftkv } from "../sides/raftkv.js";
import type { Part } from "./command.js";
import type { Cluster, Turns } from "./turns.js";

export const BATCHES = { operation: "stream-append", opsPerBatch: 100, clients: 16 } as const;
const SINGLES = { operation: "stream-append", opsPerBatch: 1, clients: 1_024 } as const;
const SHORT_RECORDS = 10_000;
const LOOK_EVERY_MS = 200;
const READ_SECONDS_MAX = 86_400;
/** Disk usage is sampled at these times after the compaction. */
const TRIM_LOOKS_SECONDS = [5, 15, 30, 60, 90, 120];
const TRIM_RECORDS_MAX = 1_000_000;

/** Appends `records` records to the stream, and returns the records per second. */
async function fill(turns: Turns, cluster: Cluster, shape: Partial<Job>, records: number): Promise<number> {
  const keys = Math.ceil(records / (shape.opsPerBatch ?? 1));
  const { result } = await turns.measure(cluster, { ...shape, mode: "fill", keys });
  return records / result.seconds;
}

/** Reads the whole stream, and reports the peak anonymous memory of nodes and client in each quarter of the read. */
async function read(turns: Turns, cluster: Cluster, title: string): Promise<Table> {
  const groups = { "largest node": [...cluster.running.pids().values()], client: cluster.loaders.pids };
  const looks: number[][] = [];
  const look = (): void =>
    void looks.push(Object.values(groups).map((pids) => Math.max(...pids.map(ownBytes))));
  const timer = setInterval(look, LOOK_EVERY_MS);
  const job = { mode: "stream-read", clients: 1, seconds: READ_SECONDS_MAX } as const;
  const { result } = await turns.measure(cluster, job).finally(() => clearInterval(timer));
  look();
  const most = (group: number, quarter: number): string => {
    const within = looks.slice(
      Math.floor((looks.length * quarter) / 4),
      Math.ceil((looks.length * (quarter + 1)) / 4),
    );
    return mebibytes(Math.max(...within.map((each) => each[group] ?? 0)));
  };
  return {
    title: `${title}. Read: ${rate(result.operations)} records, ${rate(result.operations / result.seconds)} a second`,
    head: ["memory while it is read", "first quarter", "second", "third", "fourth"],
    rows: Object.keys(groups).map((name, group) => [
      name,
      ...[0, 1, 2, 3].map((quarter) => most(group, quarter)),
    ]),
  };
}

export const longStream: Part = {
  about: "a long stream, appended in batches: reading it, and appending to it and to a short one",
  run: (turns, show) =>
    turns.withCluster(raftkv, async (long) => {
      const { count } = turns.options;
      const perSecond = await fill(turns, long, BATCHES, count);
      show(await read(turns, long, `Appended in batches of 100: ${rate(perSecond)} a second`));
      await turns.withCluster(raftkv, async (short) => {
        await fill(turns, short, BATCHES, SHORT_RECORDS);
        // The comparison uses single appends, because batches would make the short stream long within seconds.
        const job = { ...SINGLES, clients: 64 };
        const lines = [
          { title: `from ${rate(SHORT_RECORDS)} records on`, cluster: short, job },
          { title: `from ${rate(count)} records on`, cluster: long, job },
        ];
        show(await turns.compare("Single appends of 64 writers, in two clusters", lines));
      });
    }),
};

export const singleRecords: Part = {
  about: "a long stream that was appended one by one: reading it",
  run: (turns, show) =>
    turns.withCluster(raftkv, async (cluster) => {
      const perSecond = await fill(turns, cluster, SINGLES, turns.options.count);
      show(await read(turns, cluster, `Appended one by one: ${rate(perSecond)} a second`));
    }),
};

export const trimmedRoom: Part = {
  about: "how soon the room of up to 1,000,000 trimmed records is back, after one compaction",
  run: (turns, show) =>
    turns.withCluster(raftkv, async (cluster) => {
      const { folder, running } = cluster;
      const rows: string[][] = [];
      const look = async (when: string): Promise<void> =>
        void rows.push([when, mebibytes(await folderBytes(folder))]);
      await look("empty");
      const records = Math.min(turns.options.count, TRIM_RECORDS_MAX);
      await fill(turns, cluster, BATCHES, records);
      await look(`${rate(records)} records`);
      const client = await connect({ endpoints: addressesOf(running) });
      try {
        await client.stream("stream0").trim(records);
        const chunks = () => client.getRange({ prefix: "stream0\0" }, { keysOnly: true, limit: 1 });
        while ((await chunks()).entries.length > 0)
          await delay(LOOK_EVERY_MS, undefined, { signal: turns.signal });
        await client.compact((await chunks()).revision);
      } finally {
        await client.close();
      }
      const begin = performance.now();
      for (const seconds of TRIM_LOOKS_SECONDS) {
        await delay(begin + seconds * 1000 - performance.now(), undefined, { signal: turns.signal });
        turns.progress.detail(`${seconds} s after the compaction`);
        await look(`${seconds} s after trim and compaction`);
      }
      show({ title: "Room of a trimmed stream", head: ["when", "three nodes' disks"], rows });
    }),
};
