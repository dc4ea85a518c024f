import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Queue } from "@raftkv/client";
import { log, option, runProgram, until } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";

const TURN_MS_MAX = 100;
const MIB_MAX = 300;
const ZONES = ["Europe/Oslo", "America/New_York", "Asia/Tokyo", "UTC"];

const OPTIONS = {
  schedules: option.integer("the number of schedules", 10_000, 1, 1_000_000),
  expressions: option.integer("the number of different expressions among them", 1_000, 1, 14_400),
  downSeconds: option.integer("the time without a worker", 20, 1, 86_400),
};
type Settings = Values<typeof OPTIONS>;

/** Newer versions of Node.js can leave out the threads that compile and collect garbage beside the event loop. */
function processorMs(): number {
  const own = process as { threadCpuUsage?: () => NodeJS.CpuUsage };
  const { system, user } = own.threadCpuUsage?.() ?? process.cpuUsage();
  return (system + user) / 1000;
}

async function measure(what: string, work: () => Promise<unknown>): Promise<boolean> {
  const startMs = processorMs();
  let [lastMs, turnMs] = [startMs, 0];
  const timer = setInterval(() => {
    const nowMs = processorMs();
    [lastMs, turnMs] = [nowMs, Math.max(turnMs, nowMs - lastMs)];
  }, 1);
  await work().finally(() => clearInterval(timer));
  const mib = process.resourceUsage().maxRSS / 1024;
  log(
    `${what}: ${(lastMs - startMs).toFixed(0)} ms in all, the longest turn ${turnMs.toFixed(0)} ms, at most ${mib.toFixed(0)} MiB`,
  );
  return turnMs < TURN_MS_MAX && mib < MIB_MAX;
}

async function declare(queue: Queue, { expressions, schedules }: Settings): Promise<void> {
  const calls: Promise<boolean>[] = [];
  for (let at = 0; at < schedules; at += 1) {
    const [kind, timeZone] = [
      Math.floor((at % expressions) / ZONES.length),
      ZONES[(at % expressions) % ZONES.length],
    ];
    // The expressions differ in their text, and are all due every second.
    const cron = `0-59,${kind % 60} 0-59,${Math.floor(kind / 60)} * * * *`;
    calls.push(queue.schedule(`tenant-${at}`, { cron, timeZone }));
    // This loop must not be the longest turn itself.
    if (at % 100 === 0) await pause(1);
  }
  await Promise.all(calls);
}

async function runAll(queue: Queue, { downSeconds, schedules }: Settings): Promise<void> {
  const [late, errors] = [new Set<string | null>(), [] as unknown[]];
  const worker = queue.work(({ missed, schedule }) => missed >= downSeconds - 2 && late.add(schedule), {
    concurrency: 64,
    onError: (error) => errors.push(error),
  });
  await until("each schedule's late job has run", () => late.size === schedules, { limitMs: 900_000 });
  await worker.close();
  if (errors.length > 0) throw new AggregateError(errors, "the worker has reported errors");
}

async function check(settings: Settings): Promise<boolean> {
  const cluster = await startCluster({ ...AS_DEPLOYED, nodes: 1 });
  try {
    const client = await connect({ endpoints: [cluster.endpoint((await cluster.leader()).name)] });
    try {
      const queue = client.queue("sync");
      const isDeclared = await measure("declaring", () => declare(queue, settings));
      await pause(settings.downSeconds * 1000);
      return (await measure("catching up", () => runAll(queue, settings))) && isDeclared;
    } finally {
      await client.close();
    }
  } finally {
    await cluster.close();
  }
}

process.exitCode = await runProgram({
  name: "check schedules",
  about: `Declares many schedules at once, lets their times pass, and then starts a worker (C19). Fails if a turn of the
event loop takes ${TURN_MS_MAX} ms of processor time, or the program takes ${MIB_MAX} MiB.`,
  options: OPTIONS,
  run: check,
});
