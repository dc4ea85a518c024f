// The operator of the `queue` workload pauses the queue, and keeps a schedule on it.
import { setTimeout as pause } from "node:timers/promises";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { QUEUE, TICKS } from "./queue-worker.js";
import type { Stage } from "./workload.js";

const TICK_MS = 1_000;
/** A dead job would not tell how many times it has missed, so these jobs have attempts to spare. */
const SCHEDULE = { cron: "* * * * * *", attempts: 1_000, backoffMs: 0 };

export function unlessOfClient(error: unknown): null {
  if (error instanceof RaftKvError) return null;
  throw error;
}

/** Resolves with the schedule's first time, so it must end before the first worker starts. */
export async function operate({ load, random: all }: Stage, client: Client): Promise<number> {
  const [random, jobs] = [all.fork(), client.queue(QUEUE)];
  const wait = (ms: number) => pause(ms, undefined, { signal: load.signal }).catch(() => {});
  // Each change of the schedule races with the workers that move its time on.
  const declare = () =>
    jobs
      .schedule("tick", {
        ...SCHEDULE,
        data: {},
        overlap: random.chance(0.5),
        priority: random.pick(["high", "normal"] as const),
      })
      .catch(unlessOfClient);
  while ((await declare()) === null) await pause(200);
  const firstMs = await nextTime(client);
  load.loop(random, 500, async () => void (await declare()));
  load.loop(random, 0, async () => {
    await wait(random.magnitude(200, 4_000));
    await jobs.pause().catch(unlessOfClient);
    await wait(random.magnitude(50, 2_500));
    await jobs.resume().catch(unlessOfClient);
  });
  return firstMs;
}

/** Resolves with the first time for which the schedule has added no job yet. */
export async function nextTime(client: Client): Promise<number> {
  for (; ; await pause(200)) {
    const first = await client.queue(QUEUE).schedules().next().catch(unlessOfClient);
    if (first === null) continue;
    if (typeof first.value?.nextAtMs !== "number") throw new Error("the schedule has ended");
    return first.value.nextAtMs;
  }
}

/** @throws {Error} unless each time in [fromMs, toMs) has either run once or been counted as missed once (C19). */
export async function checkTicks(client: Client, { fromMs, toMs }: { fromMs: number; toMs: number }) {
  const ticks: { atMs: number; missed: number }[] = [];
  if ((await client.stream(TICKS).info()) !== null) {
    for await (const record of client.stream(TICKS).read()) {
      const [atMs = NaN, missed = NaN] = record.text().split(" ").map(Number);
      if (atMs < toMs) ticks.push({ atMs, missed });
    }
  }
  let dueMs = fromMs;
  for (const { atMs, missed } of [...ticks.sort((a, b) => a.atMs - b.atMs), { atMs: toMs, missed: 0 }]) {
    if (atMs < dueMs) throw new Error(`the scheduled time ${atMs} is accounted for twice`);
    if (atMs > dueMs)
      throw new Error(`the scheduled time ${dueMs} has neither run nor been counted as missed`);
    dueMs += (1 + missed) * TICK_MS;
  }
}
