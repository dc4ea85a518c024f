// `npm run bench queue`: the work queue beside BullMQ, with long queues, with many workers, idle, and in order.
import { setTimeout as pause } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { connect } from "@raftkv/client";
import type { Client, JobOptions, Queue } from "@raftkv/client";
import { runParts } from "../by-turns/command.js";
import type { Part } from "../by-turns/command.js";
import type { Turns } from "../by-turns/turns.js";
import { httpText, scrape } from "../meters/scrape.js";
import { millis, rate, times } from "../report/format.js";
import { median } from "../report/summary.js";
import type { Table } from "../report/tables.js";
import { inTurns, withFolder } from "../running.js";
import { adds } from "./adds.js";
import { DATA, repeat, withClient } from "./load.js";
import { HANDLERS, ourSide, redisMissing, withBullMq } from "./sides.js";
import type { QueueSide } from "./sides.js";

/** A round has this many jobs for each second of --seconds. */
const JOBS_PER_SECOND = 5_000;
const DAY_MS = 24 * 3_600_000;
const WORKERS = 16;
const BACKLOG = 100_000;
const IDLE_SECONDS = 10;

interface Round {
  readonly addSeconds: number;
  /** The time from the start of the worker until its first job, and from then until the end of its last. */
  readonly startSeconds: number;
  readonly workSeconds: number;
  /** The writes that the cluster was sent in each phase, including those for leases and for reading the time. */
  readonly addWrites: number;
  readonly workWrites: number;
}

async function writesOf(endpoints: readonly string[]): Promise<number> {
  const counts = await Promise.all(endpoints.map((address) => scrape(address, ["raftkv_proposals_total"])));
  return counts.flat().reduce((sum, count) => sum + count, 0);
}

/** Runs workers until they have finished `jobs`, and returns the times of the first job and of the end. */
async function drain(turns: Turns, sides: readonly QueueSide[], jobs: number): Promise<[number, number]> {
  let [done, firstMs] = [0, 0];
  let workers: ReturnType<QueueSide["work"]>[] = [];
  const over = new AbortController();
  await new Promise<void>((resolve) => {
    turns.signal.addEventListener("abort", () => resolve(), { signal: over.signal });
    const handler = (): void => {
      if (done === 0) firstMs = performance.now();
      if ((done += 1) === jobs) resolve();
    };
    workers = sides.map((side) => side.work(handler));
  });
  const endMs = performance.now();
  over.abort();
  await Promise.all(workers.map((worker) => worker.close()));
  turns.signal.throwIfAborted();
  return [firstMs, endMs];
}

async function round(
  turns: Turns,
  side: QueueSide,
  endpoints: readonly string[],
  jobs: number,
): Promise<Round> {
  const [writes, beganMs] = [await writesOf(endpoints), performance.now()];
  await repeat(jobs, HANDLERS, () => side.add(DATA));
  const addedMs = performance.now();
  const [writesAfterAdds, startedMs] = [await writesOf(endpoints), performance.now()];
  const [firstMs, endMs] = await drain(turns, [side], jobs);
  return {
    addSeconds: (addedMs - beganMs) / 1000,
    startSeconds: (firstMs - startedMs) / 1000,
    workSeconds: (endMs - firstMs) / 1000,
    addWrites: writesAfterAdds - writes,
    workWrites: (await writesOf(endpoints)) - writesAfterAdds,
  };
}

async function compare(
  turns: Turns,
  title: string,
  sides: readonly QueueSide[],
  endpoints: readonly string[],
  baseline = "the first row",
): Promise<Table> {
  const { rounds, seconds, warmupSeconds } = turns.options;
  const jobs = Math.ceil(seconds * JOBS_PER_SECOND);
  for (const side of warmupSeconds > 0 ? sides : [])
    await round(turns, side, endpoints, Math.ceil(warmupSeconds * JOBS_PER_SECOND));
  const found = new Map(sides.map((side) => [side, [] as Round[]]));
  for (let at = 0; at < rounds; at += 1)
    for (const side of inTurns(sides, at)) found.get(side)?.push(await round(turns, side, endpoints, jobs));
  const [base = []] = found.values();
  const rows = [...found].map(([side, all]) => {
    const of = (figure: (one: Round, first: Round) => number): number =>
      median(all.map((one, at) => figure(one, base[at] ?? one)));
    const writes = [of((one) => one.addWrites / jobs), of((one) => one.workWrites / jobs)];
    return [
      side.title,
      rate(of((one) => jobs / one.addSeconds)),
      rate(of((one) => jobs / one.workSeconds)),
      times(of((one, first) => first.workSeconds / one.workSeconds)),
      rate(of((one) => jobs / (one.addSeconds + one.workSeconds))),
      times(of((one, first) => (first.addSeconds + first.workSeconds) / (one.addSeconds + one.workSeconds))),
      millis(of((one) => one.startSeconds * 1e6)),
      ...writes.map((each) => (each === 0 ? "-" : each.toFixed(3))),
    ];
  });
  const rates = [
    "jobs added a second",
    "jobs worked a second",
    `ratio to ${baseline}`,
    "jobs added and worked a second",
    `ratio to ${baseline}`,
  ];
  return {
    title: `${title}, ${rate(jobs)} jobs a round`,
    head: ["queue", ...rates, "first job ms", "transactions an add", "transactions a worked job"],
    rows,
  };
}

function fill(client: Client, queue: Queue, count: number, options: JobOptions = {}): Promise<void> {
  const batch = (): Promise<unknown> =>
    client
      .txn()
      .then(...Array.from({ length: 100 }, () => queue.job(DATA, options)))
      .commit();
  return repeat(count / 100, 8, batch);
}

const bullmq: Part = {
  about:
    "64 callers add jobs one by one, then 64 empty handlers work on them, beside BullMQ (needs redis-server)",
  async run(turns, show) {
    const missing = redisMissing();
    if (missing !== null) return void process.stderr.write(`BullMQ is skipped: ${missing}\n`);
    await withClient(turns, (client, endpoints) =>
      withFolder(turns.options.directory, (folder) =>
        withBullMq(folder, 2, (replicated) =>
          withBullMq(folder, 0, async (single) => {
            const sides = [replicated, single, ourSide("raftkv, three nodes", client.queue("bench"))];
            show(
              await compare(
                turns,
                "Beside BullMQ with appendfsync always",
                sides,
                endpoints,
                "replicated Redis",
              ),
            );
          }),
        ),
      ),
    );
  },
};

const long: Part = {
  about: "the same in a new queue, behind --count finished jobs, and before as many delayed ones",
  run: (turns, show) =>
    withClient(turns, async (client, endpoints) => {
      const count = Math.ceil(turns.options.count / 100) * 100;
      const [finished, delayed] = [client.queue("finished"), client.queue("delayed")];
      await fill(client, delayed, count, { delayMs: DAY_MS });
      await fill(client, finished, count);
      const behind = ourSide(`behind ${rate(count)} finished`, finished);
      // Many handlers make large transactions, which shortens the preparation.
      const work = (handler: () => void) => finished.work(handler, { concurrency: 1_000 });
      await drain(turns, [{ ...behind, work }], count);
      const sides = [
        ourSide("new", client.queue("new")),
        behind,
        ourSide(`before ${rate(count)} delayed`, delayed),
      ];
      show(await compare(turns, "Long queues", sides, endpoints));
    }),
};

async function answersOf(endpoints: readonly string[]): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  for (const text of await Promise.all(endpoints.map((address) => httpText(address, "/metrics"))))
    for (const [, name = "", count] of text.matchAll(
      /^raftkv_client_answers_total\{.*?operation="(\w+)".*\} (\d+)$/gm,
    ))
      counts.set(name, (counts.get(name) ?? 0) + Number(count));
  return counts;
}

const workers: Part = {
  about: "the transactions of 16 workers on one queue, and their requests while they are idle",
  run: (turns, show) =>
    withClient(turns, async (client, endpoints) => {
      const clients = await Promise.all(Array.from({ length: WORKERS }, () => connect({ endpoints })));
      try {
        const jobs = Math.ceil((turns.options.seconds * JOBS_PER_SECOND) / 100) * 100;
        const rows: string[][] = [];
        for (const concurrency of [1, 4, HANDLERS]) {
          const name = `shared-${concurrency}`;
          await fill(client, client.queue(name), jobs);
          const before = await writesOf(endpoints);
          const sides = clients.map((one) => ({
            ...ourSide(name, one.queue(name)),
            work: (handler: () => void) => one.queue(name).work(handler, { concurrency }),
          }));
          const [firstMs, endMs] = await drain(turns, sides, jobs);
          const writes = (await writesOf(endpoints)) - before;
          rows.push([
            String(concurrency),
            rate((jobs * 1000) / (endMs - firstMs)),
            (writes / jobs).toFixed(3),
          ]);
        }
        const head = ["handlers each", "worked a second", "the workers' transactions a job"];
        show({ title: `${WORKERS} workers on one queue`, head, rows });

        await client.queue("idle").add(DATA, { delayMs: DAY_MS });
        for (const one of clients) one.queue("idle").work(() => {});
        await pause(2_000);
        const before = await answersOf(endpoints);
        await pause(IDLE_SECONDS * 1000);
        const asked = [...(await answersOf(endpoints))].map(([name, count]) => [
          name,
          String(count - (before.get(name) ?? 0)),
        ]);
        const title = `Requests of ${WORKERS} idle workers in ${IDLE_SECONDS} s, with one delayed job`;
        show({ title, head: ["operation", "requests"], rows: asked.filter(([, count]) => count !== "0") });
      } finally {
        await Promise.all(clients.map((one) => one.close()));
      }
    }),
};

const ordered: Part = {
  about: "an ordered queue with 100 busy keys, with one, and with one that has 100,000 more items",
  run: (turns, show) =>
    withClient(turns, async (client) => {
      const jobs = Math.ceil((turns.options.seconds * JOBS_PER_SECOND) / 1_000) * 1_000;
      const addItems = (name: string, keys: number, count: number): Promise<void> => {
        const queue = client.orderedQueue(name);
        const keyOf = (at: number): string => `tenant-${at % keys}`;
        return repeat(count / 100, 1, () =>
          client.stm((tx) =>
            Promise.all(Array.from({ length: 100 }, (_, at) => queue.add(tx, keyOf(at), DATA))),
          ),
        );
      };
      const orderedSide = (title: string, name: string, keys: number, count: number) => ({
        ...ourSide(title, client.queue(name)),
        work: (handler: () => void) => client.orderedQueue(name).work(handler, { concurrency: HANDLERS }),
        count,
        fill: () => addItems(name, keys, count),
      });
      await addItems("backlog", 1, BACKLOG);
      const plain = client.queue("plain");
      const sides = [
        { ...ourSide("plain", plain), count: jobs, fill: () => fill(client, plain, jobs) },
        orderedSide("ordered, 100 keys", "many", 100, jobs),
        orderedSide("ordered, one key", "one", 1, jobs / 10),
        orderedSide(`ordered, one key with ${rate(BACKLOG)} more items`, "backlog", 1, jobs / 10),
      ];
      const found = new Map(sides.map((side) => [side, [] as { perSecond: number; heapBytes: number }[]]));
      // The round before the first warms up.
      for (let at = -1; at < turns.options.rounds; at += 1)
        for (const side of inTurns(sides, at + 1)) {
          await side.fill();
          let heapBytes = 0;
          const work = (handler: () => void) => {
            const worker = side.work(handler);
            return { close: () => ((heapBytes = liveHeapBytes()), worker.close()) };
          };
          const [firstMs, endMs] = await drain(turns, [{ ...side, work }], side.count);
          if (at >= 0)
            found.get(side)?.push({ perSecond: (side.count * 1000) / (endMs - firstMs), heapBytes });
        }
      const [base = []] = found.values();
      const rows = [...found].map(([{ title }, all]) => [
        title,
        rate(median(all.map(({ perSecond }) => perSecond))),
        times(median(all.map(({ perSecond }, at) => perSecond / (base[at]?.perSecond ?? NaN)))),
        (median(all.map(({ heapBytes }) => heapBytes)) / 2 ** 20).toFixed(1),
      ]);
      const head = ["queue", "worked a second", "ratio to plain", "the worker's heap, MiB"];
      show({ title: "Order for each key", head, rows });
    }),
};

function liveHeapBytes(): number {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  return process.memoryUsage().heapUsed;
}

const wait: Part = {
  about:
    "the time from a handler's return until another client's wait has the result, which includes the commit",
  run: (turns, show) =>
    withClient(turns, async (client, endpoints) => {
      const workerClient = await connect({ endpoints });
      try {
        // The handler lasts until the waiter is watching.
        workerClient.queue("awaited").work(() => pause(5).then(() => performance.now()));
        const queue = client.queue("awaited");
        const micros: number[] = [];
        await repeat(Math.ceil(turns.options.seconds * 300), 1, async () => {
          const { id } = await queue.add(DATA, { keepMs: 60_000 });
          const job = await queue.wait(id, { signal: turns.signal });
          micros.push((performance.now() - Number(job?.result)) * 1000);
        });
        micros.sort((a, b) => a - b);
        const row = [0.5, 0.99].map((share) => millis(micros[Math.floor(share * micros.length)] ?? NaN));
        show({ title: "From a handler's return to its waiter", head: ["p50 ms", "p99 ms"], rows: [row] });
      } finally {
        await workerClient.close();
      }
    }),
};

await runParts({
  name: "bench queue",
  count: { about: "finished jobs, and delayed jobs", usual: 1_000_000 },
  parts: { bullmq, long, workers, ordered, adds, wait },
});
