import { setTimeout as pause } from "node:timers/promises";
import { checkSet } from "@raftkv/checker";
import type { SetOperation } from "@raftkv/checker";
import type { Client, Job, Worker } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Library } from "../load.js";
import { observeClaims } from "./queue-observer.js";
import { checkTicks, nextTime, operate, unlessOfClient } from "./queue-operator.js";
import { EFFECTS, PERMANENT, QUEUE, TOTAL, startWorker } from "./queue-worker.js";
import type { Orders, WorkerPlan } from "./queue-worker.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "queue";
const PRODUCERS = 2;
const DRAIN_MS_MAX = 120_000;
/** The producers slow down beyond this many waiting jobs, so that a longer run does not take longer to drain. */
const BACKLOG = { jobs: 60, pauseMs: 1_000 };
const DAY_MS = 86_400_000;
const RESERVED: readonly Orders["reserved"][] = [
  { priority: "high" },
  { priority: "low" },
  { keepMs: DAY_MS },
  { priority: "high", keepMs: DAY_MS },
];
/** For each run, the clients of the workers in this process, and the schedule's first time. */
const RUNS = new WeakMap<Stage["load"], { readonly clients: Client[]; readonly fromMs: number }>();

/**
 * Treats each job as an element of a set. At the end, the members are the effects and the dead jobs, so a job that is
 * lost, takes effect twice, or is both done and dead fails the check (C15). The jobs, the workers and an operator use
 * all controls of the queue meanwhile (C17 to C20).
 */
export const queue: Workload = {
  name: NAME,
  about: "jobs whose workers fail, die and stand still: each ends done or dead, and takes effect once",
  async start(stage) {
    const { load, random, released, startWorkerProcess } = stage;
    const observer = await load.client();
    load.alongside(() => observeClaims(load, observer));
    RUNS.set(load, { clients: [], fromMs: await operate(stage, await load.client()) });
    const shared = { next: 0, waiting: 0, mayRevoke: startWorkerProcess !== undefined || random.chance(0.6) };
    load.loop(random.fork(), BACKLOG.pauseMs, async () => {
      shared.waiting = (await observer.queue(QUEUE).counts().catch(unlessOfClient))?.waiting ?? 0;
    });
    for (let at = 0; at < PRODUCERS; at += 1) produce(stage, await load.client(), shared);
    if (released !== undefined) produce(stage, await load.client({}, undefined, released), shared);
    // A revocation ends a claim without warning, and so does a pause of the real driver's process.
    const onRun = shared.mayRevoke ? () => () => {} : refuseOverlaps(stage);
    for (let workers = random.between(1, 3); workers > 0; workers -= 1) replaceWorkers(stage, onRun);
    if (released !== undefined) visitWithReleased(stage, released, onRun);
    if (startWorkerProcess !== undefined)
      for (let at = 0; at < 2; at += 1) strikeWorkers(stage, startWorkerProcess);
  },
  async finish({ load }, client) {
    // No new worker starts here, because it would find the jobs that the running ones have overlooked.
    const deadlineMs = load.nowMs() + DRAIN_MS_MAX;
    const { clients = [], fromMs = NaN } = RUNS.get(load) ?? {};
    const toMs = await nextTime(client);
    for (;;) {
      // A pause of unknown outcome may arrive at any time.
      await client.queue(QUEUE).resume().catch(unlessOfClient);
      const counts = await client.queue(QUEUE).counts().catch(unlessOfClient);
      if (counts !== null && counts.waiting + counts.delayed + counts.active === 0) break;
      if (load.nowMs() > deadlineMs) throw new Error(`the jobs do not end: ${JSON.stringify(counts)}`);
      await pause(200);
    }
    await load.insist(NAME, load.newProcess(), { op: "members", key: NAME }, async () => {
      await checkTicks(client, { fromMs, toMs });
      return ended(client);
    });
    if (load.failure !== null) throw load.failure;
    await Promise.all(clients.map((one) => one.close()));
  },
  judge(history) {
    const { adds, findings, ok, recovered } = checkSet(history as SetOperation[]);
    const facts = `${adds} jobs added, and ${recovered} of unknown outcome`;
    return judgement(history, ok, facts, findings, findings[0] === undefined ? [] : [findings[0].read]);
  },
};

async function ended(client: Client): Promise<{ values: number[] }> {
  const values: number[] = [];
  const kept: number[] = [];
  let shared = 0;
  if ((await client.stream(EFFECTS).info()) !== null) {
    for await (const record of client.stream(EFFECTS).read()) {
      const effect = JSON.parse(record.text()) as Orders;
      const { isShared, reserved, twist, value } = effect;
      if (twist === "permanent") throw new Error(`job ${value} has outlived a permanent error`);
      values.push(value);
      if (isShared) shared += 1;
      if (reserved.keepMs !== undefined) kept.push(value);
    }
  }
  const total = Number((await client.get(TOTAL))?.text() ?? 0);
  if (total !== shared) throw new Error(`${shared} jobs have added 1 to a shared key, which is ${total}`);
  const jobs = client.queue(QUEUE);
  for await (const { data, error, failures, id, priority } of jobs.list({ state: "dead" })) {
    const { reserved, value } = data as Orders;
    if (failures !== attemptsOf(value) && error !== PERMANENT)
      throw new Error(`job ${id} died after ${failures} attempts: ${error}`);
    if (priority !== (reserved.priority ?? "normal")) throw new Error(`job ${id} has lost its priority`);
    values.push(value);
  }
  const results: number[] = [];
  for await (const { result } of jobs.list({ state: "done" })) results.push(result as number);
  const [wanted, found] = [kept, results].map((list) => list.sort((a, b) => a - b).join());
  if (wanted !== found) throw new Error(`the jobs ${wanted} are done and kept, but the results are ${found}`);
  return { values };
}

function attemptsOf(value: number): number {
  return 2 + (value % 4);
}

function produce(
  { load, pauseMs, random: all }: Stage,
  client: Client,
  shared: { next: number; waiting: number; mayRevoke: boolean },
): void {
  const random = all.fork();
  const jobs = client.queue<Orders>(QUEUE);
  const addOne = async (own: number): Promise<void> => {
    const value = (shared.next += 1);
    const isPlain = random.chance(0.6);
    const data: Orders = {
      value,
      failures: random.pick([0, 0, 0, 1, 3]),
      workMs: random.pick([0, 0, 0, 0, 20, 20, 100, 600]),
      isShared: random.chance(0.15),
      revokes: shared.mayRevoke && random.chance(0.08),
      padding: random.chance(0.1) ? "x".repeat(1_100) : "",
      twist: random.chance(0.8) ? "none" : random.pick(["hangs", "postpones", "postpones", "permanent"]),
      reserved: isPlain ? {} : random.pick(RESERVED),
    };
    const delayMs = random.pick([0, 0, 50, 700]);
    const options = {
      id: random.chance(0.5) ? String(value) : undefined,
      delayMs,
      attempts: attemptsOf(value),
      backoffMs: random.pick([0, 100]),
      ...data.reserved,
    };
    const add = random.pick<() => Promise<unknown>>([
      () => jobs.add(data, options),
      () => client.txn().then(jobs.job(data, options)).commit(),
      () => client.stm((tx) => tx.enqueue(jobs.job(data, options))),
    ]);
    await load.ask(NAME, own, { op: "add", key: NAME, value }, async () => (await add(), {}));
  };
  const processes = Array.from({ length: 5 }, () => load.newProcess());
  // Several jobs at once make the workers list several entries in one claim.
  load.loop(random, Math.max(200, 2 * pauseMs), async () => {
    await Promise.all(processes.slice(0, random.pick([1, 1, 2, 5])).map(addOne));
    if (shared.waiting > BACKLOG.jobs) await pause(BACKLOG.pauseMs);
  });
}

function drawPlan(random: Random, isReleased: boolean): WorkerPlan {
  const options = { concurrency: random.pick([1, 4, 16]), ttlSeconds: random.pick([1, 3]) };
  // The shorter limit cuts off handlers that go on, and return while their successors run.
  const timeLimitMs = random.chance(0.3) ? undefined : random.pick([400, 1_000]);
  const rate = random.chance(0.5)
    ? undefined
    : random.pick([
        { max: 8, perMs: 200 },
        { max: 40, perMs: 1_000 },
      ]);
  return { isReleased, options: { ...options, timeLimitMs, rate } };
}

/** Keeps one worker running in this process, and replaces it from time to time. The last one outlives the load. */
function replaceWorkers({ load, random: all }: Stage, onRun: (job: Job) => () => void): void {
  const random = all.fork();
  let current: { readonly client: Client; readonly worker: Worker } | null = null;
  load.loop(random, 0, async () => {
    const client = await load.client().catch(unlessOfClient);
    if (client === null) return;
    RUNS.get(load)?.clients.push(client);
    const [old, graceMs] = [current, random.chance(0.3) ? undefined : random.pick([0, 100])];
    // Closing the client first is like a crash, because the worker can neither finish its jobs nor give up its lease.
    if (old !== null && random.chance(0.5)) await old.client.close();
    else if (old !== null) load.alongside(() => old.worker.close({ graceMs }).then(() => old.client.close()));
    current = { client, worker: startWorker(client, drawPlan(random, false), onRun) };
    await pause(random.between(500, 12_000), undefined, { signal: load.signal }).catch(() => {});
  });
}

/** Runs a worker of the last release for some of the time. */
function visitWithReleased(
  { load, random: all }: Stage,
  released: Library,
  onRun: (job: Job) => () => void,
): void {
  const random = all.fork();
  load.loop(random, 5_000, async () => {
    const client = await load.client({}, undefined, released).catch(unlessOfClient);
    if (client === null) return;
    const worker = startWorker(client, drawPlan(random, true), onRun);
    await pause(random.between(500, 5_000), undefined, { signal: load.signal }).catch(() => {});
    if (random.chance(0.5)) await worker.close();
    await client.close();
  });
}

/** Keeps one worker running in a process of its own, which is stopped beyond its lease, continued and killed. */
function strikeWorkers(
  { load, random: all, released }: Stage,
  start: NonNullable<Stage["startWorkerProcess"]>,
): void {
  const random = all.fork();
  const wait = (ms: number) => pause(ms, undefined, { signal: load.signal }).catch(() => {});
  load.loop(random, 0, async () => {
    const plan = drawPlan(random, released !== undefined && random.chance(0.25));
    const signal = start(load.endpoints, plan);
    for (let stops = random.below(3); stops > 0; stops -= 1) {
      await wait(random.between(1_500, 4_000));
      signal("SIGSTOP");
      await wait(plan.options.ttlSeconds * random.between(500, 2_000));
      signal("SIGCONT");
    }
    await wait(random.between(2_000, 5_000));
    signal("SIGKILL");
  });
}

/** Fails the run if a handler starts while another one of that job runs and has not been told to stop. */
function refuseOverlaps({ load }: Stage): (job: Job) => () => void {
  const running = new Set<Job>();
  return (job) => {
    const other = [...running].find(({ id, signal }) => id === job.id && !signal.aborted);
    if (other !== undefined && !job.signal.aborted) {
      const error = new Error(`attempts ${other.attempt} and ${job.attempt} of job ${job.id} run at once`);
      load.alongside(() => Promise.reject(error));
    }
    running.add(job);
    return () => void running.delete(job);
  };
}
