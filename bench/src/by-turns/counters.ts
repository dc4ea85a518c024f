// `npm run bench counters`: compares increments with puts, and measures how expiring keys slow down other clients.
import { connect } from "@raftkv/client";
import { keyOf } from "../loader/caller.js";
import { JOB_DEFAULTS } from "../loader/protocol.js";
import type { Measured } from "../measure.js";
import { millis, rate } from "../report/format.js";
import { median } from "../report/summary.js";
import { addressesOf } from "../running.js";
import { raftkv } from "../sides/raftkv.js";
import { runParts } from "./command.js";
import type { Part } from "./command.js";
import { latencyOf } from "./turns.js";
import type { Cluster, Turns } from "./turns.js";

const CLIENTS = 256;
const OTHERS = { clients: 64 } as const;
/** The expiring keys sort after the keys that the other clients put. */
const FIRST_EXPIRING = JOB_DEFAULTS.keys;
/** The keys are put in this many groups, each with its own TTL. */
const PARTS = 60;
const EXPIRY_SECONDS = 60;
/**
 * A conservative estimate of the fill's rate. The first expiry is scheduled from it, so that the fill finishes first.
 */
const FILL_PER_SECOND = 9_000;

const increments: Part = {
  about: "256 clients increment one key, beside 256 that put",
  run: (turns, show) =>
    turns.withCluster(raftkv, async (cluster) => {
      const lines = [
        { title: "puts", cluster, job: { clients: CLIENTS } },
        {
          title: "increments of one key",
          cluster,
          job: { clients: CLIENTS, operation: "increment" as const },
        },
      ];
      show(await turns.compare("256 clients", lines));
    }),
};

/** Puts keys that expire during the minute after `fromMs`. @throws {Error} the puts lasted beyond `fromMs`. */
async function putExpiring(turns: Turns, cluster: Cluster, fromMs: number): Promise<void> {
  const keys = Math.ceil(turns.options.count / PARTS);
  for (let part = 0; part < PARTS; part += 1) {
    const leftSeconds = (fromMs - performance.now()) / 1000;
    if (leftSeconds < 1) throw new Error(`the keys were put with less than ${FILL_PER_SECOND} a second`);
    // Putting a group takes up to two seconds, and its last key must still expire within the minute.
    const ttlSeconds = Math.round(leftSeconds + (part * (EXPIRY_SECONDS - 2)) / PARTS);
    const firstKey = FIRST_EXPIRING + part * keys;
    await turns.measure(cluster, {
      mode: "fill",
      clients: 1_024,
      valueBytes: 16,
      keys,
      firstKey,
      ttlSeconds,
    });
  }
}

const expiry: Part = {
  about: "the puts of 64 clients before, while and after many keys expire within a minute",
  run: (turns, show) =>
    turns.withCluster(raftkv, async (cluster) => {
      const { count, rounds, warmupSeconds } = turns.options;
      const fromMs = performance.now() + (count / FILL_PER_SECOND + warmupSeconds) * 1000;
      await putExpiring(turns, cluster, fromMs);
      const putUntil = async (isDone: (windows: number) => boolean): Promise<Measured[]> => {
        const windows: Measured[] = [];
        while (!isDone(windows.length)) windows.push(await turns.measure(cluster, OTHERS));
        return windows;
      };
      const before = (await putUntil(() => performance.now() > fromMs)).slice(-rounds - 1, -1);
      const during = await putUntil(() => performance.now() > fromMs + EXPIRY_SECONDS * 1000);
      const left = await keysLeft(cluster);
      const after = await putUntil((windows) => windows === rounds);
      const rows = Object.entries({ before, during, after }).map(([when, windows]) => [
        when,
        rate(median(windows.map(({ result }) => result.operations / result.seconds))),
        millis(median(windows.map((window) => latencyOf(window, 99)))),
        millis(Math.max(0, ...windows.map((window) => latencyOf(window, 99)))),
      ]);
      const title = `Puts of 64 clients while ${rate(count)} keys expire; ${left} were left after the minute`;
      show({ title, head: ["when", "puts a second", "p99 ms, median window", "worst window"], rows });
    }),
};

async function keysLeft({ running }: Cluster): Promise<number> {
  const client = await connect({ endpoints: addressesOf(running) });
  try {
    return await client.count({ start: keyOf(FIRST_EXPIRING), end: "bench0" }, { timeoutMs: 60_000 });
  } finally {
    await client.close();
  }
}

await runParts({
  name: "bench counters",
  count: { about: "keys that expire", usual: 1_000_000 },
  parts: { increments, expiry },
});
