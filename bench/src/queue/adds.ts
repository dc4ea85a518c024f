// Adds to one key of an ordered queue, from one process and from eight, and the status of a long ordered queue.
import { fork } from "node:child_process";
import { once } from "node:events";
import type { Client } from "@raftkv/client";
import type { Part } from "../by-turns/command.js";
import type { Turns } from "../by-turns/turns.js";
import { millis, rate, times } from "../report/format.js";
import { median } from "../report/summary.js";
import type { Table } from "../report/tables.js";
import { inTurns } from "../running.js";
import type { AdderReport } from "./adder.js";
import { DATA, repeat, withClient } from "./load.js";

const CROWD = { processes: 8, items: 500 };
const BACKLOG = 100_000;

export const adds: Part = {
  about:
    "adds to one key of an ordered queue from one process and from eight, and status beside 100,000 items",
  run: (turns, show) =>
    withClient(turns, async (client, endpoints) => {
      show(await alone(turns, client));
      show(await crowded(turns, client, endpoints));
      show(await statuses(turns, client));
    }),
};

async function elapsedMs(act: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await act();
  return performance.now() - beganMs;
}

async function alone({ options }: Turns, client: Client): Promise<Table> {
  const [plain, ordered] = [client.queue("plain-adds"), client.orderedQueue("ordered-adds")];
  const rows: string[][] = [];
  for (const callers of [1, 64, 1_000]) {
    const count = Math.ceil(options.seconds * (callers === 1 ? 300 : 10_000));
    const sides = [() => plain.add(DATA), () => ordered.add("tenant", DATA)].map((add) => ({
      add,
      rates: [] as number[],
    }));
    // The round before the first warms up.
    for (let at = -1; at < options.rounds; at += 1)
      for (const { add, rates } of inTurns(sides, at + 1)) {
        const tookMs = await elapsedMs(() => repeat(count, callers, add));
        if (at >= 0) rates.push((count * 1000) / tookMs);
      }
    const [ofPlain = NaN, ofOrdered = NaN] = sides.map(({ rates }) => median(rates));
    rows.push([String(callers), rate(ofPlain), rate(ofOrdered), times(ofOrdered / ofPlain)]);
  }
  return {
    title: "Adds a second of one process",
    head: ["callers", "plain", "ordered, one key", "ratio"],
    rows,
  };
}

async function crowded({ signal }: Turns, client: Client, endpoints: readonly string[]): Promise<Table> {
  const rows: string[][] = [];
  for (const callers of [CROWD.items, 1]) {
    const name = `crowd-${callers}`;
    const argv = [endpoints.join(), name, String(CROWD.items), String(callers)];
    const children = Array.from({ length: CROWD.processes }, () =>
      fork(new URL("adder.js", import.meta.url), argv, { signal }),
    );
    const messages = () =>
      Promise.all(children.map(async (child) => (await once(child, "message"))[0] as AdderReport));
    await messages();
    const beganMs = performance.now();
    for (const child of children) child.send("go");
    const reports = await messages();
    const perSecond = (CROWD.processes * CROWD.items * 1000) / (performance.now() - beganMs);
    const stored = (await client.orderedQueue(name).get("tenant"))?.items ?? 0;
    const failed = reports.flatMap(({ failures }) => failures).length;
    const slowestMs = Math.max(...reports.flatMap((report) => report.millis));
    rows.push([
      callers === 1 ? "one by one" : "all at once",
      rate(stored),
      String(failed),
      rate(perSecond),
      millis(slowestMs * 1000),
    ]);
  }
  const head = ["each process adds", "stored", "failed", "a second", "the slowest add, ms"];
  return { title: `${CROWD.processes} processes add ${CROWD.items} items each to one key`, head, rows };
}

async function statuses({ options }: Turns, client: Client): Promise<Table> {
  const rows: string[][] = [];
  for (const keys of [1, 10, 100, 1_000, 10_000]) {
    const queue = client.orderedQueue(`status-${keys}`);
    let added = 0;
    await repeat(BACKLOG, 1_000, () => queue.add(`tenant-${Math.floor((added++ * keys) / BACKLOG)}`, DATA));
    const all: number[] = [];
    for (let at = 0; at < 3 * options.rounds; at += 1) all.push(await elapsedMs(() => queue.jobs.status()));
    rows.push([String(keys), rate((await queue.jobs.counts()).waiting), millis(median(all) * 1000)]);
  }
  return { title: `Status beside ${rate(BACKLOG)} items`, head: ["keys", "waiting", "ms"], rows };
}
