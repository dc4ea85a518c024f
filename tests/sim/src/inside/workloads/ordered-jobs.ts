// Three producers and three workers use an ordered queue (C35). The transaction that adds an item
// also appends it to one stream, and the one that ends it appends it to another. Both streams must agree for each key.
import { PermanentError, compare, del } from "@raftkv/client";
import type { Client, OrderedJob, OrderedQueue, RaftKvError, Stm } from "@raftkv/client";
import { unlessOfClient } from "@raftkv/jepsen-lite/run/workloads/queue-operator";
import { until } from "@raftkv/kit";
import { recordsOf } from "@raftkv/kit/model";
import { pause } from "@raftkv/kit/sim";
import { Examiner, all, judgedAtOnce } from "../ledger/examiner.js";
import { tendKeys } from "./idle-keys.js";
import { waitForJobs } from "./job-waits.js";
import { addRequests, finishRequests } from "./ordered-requests.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "ordered-jobs";
const NAMESPACE = `${NAME}/`;
const [ADDED, ENDED] = ["added", "ended"];
const [ITEMS, JOBS] = [`queues/${NAME}/ordered/`, `queues/${NAME}/v1/`];
/** The items of the first key fail until all other keys are done. The second keeps losing its job, as it could in 0.13.0. */
const [FAILING, REMOVED] = ["failing", "removed"];
const HEALTHY = ["a", "a/1", "a%2F1", "Zoë 客户", "é".repeat(128), "queues/q/v1/due/x", REMOVED];
const KEYS = [FAILING, ...HEALTHY];
const INVALID_KEYS = ["", "a\n", "x".repeat(257), "\ud800"];
const TWISTS = ["fails once", "postpones", "adds", "poison"] as const;
const DRAIN = { limitMs: 120_000, everyMs: 200 };

interface Item {
  readonly key: string;
  readonly id: number;
  readonly twist: (typeof TWISTS)[number] | null;
}

interface Run {
  lastId: number;
  isMended: boolean;
  /** The handler has run with these signals. An attempt keeps its signal when a conflict repeats its handler. */
  readonly signals: WeakSet<AbortSignal>;
  readonly postponed: Set<number>;
  /** The item that each `job.id` has stood for, and the reverse. */
  readonly names: Map<string | number, string | number>;
}

const RUNS = new WeakMap<Stage["load"], Run>();

export const orderedJobs: Workload = {
  name: NAME,
  faultsMs: 10_000,
  async start(stage) {
    const run: Run = {
      lastId: 0,
      isMended: false,
      signals: new WeakSet(),
      postponed: new Set(),
      names: new Map(),
    };
    RUNS.set(stage.load, run);
    const part = (): Stage => ({ ...stage, random: stage.random.fork() });
    for (let at = 0; at < 3; at += 1) {
      produce(part(), run, await stage.load.client());
      replaceWorkers(part(), run, await stage.load.client());
    }
    operate(part(), await stage.load.client());
    waitForJobs(part(), await stage.load.client());
    await addRequests(part());
    tendKeys(part(), await stage.load.client());
  },
  async finish(stage, whole) {
    const [run, { client, queue }] = [RUNS.get(stage.load) as Run, open(whole)];
    for (const key of INVALID_KEYS) {
      const code = await client
        .stm((tx) => add(run, queue, tx, key))
        .catch((error: RaftKvError) => error.code);
      if (code !== "INVALID_ARGUMENT") throw new Error(`the key ${JSON.stringify(key)} is not refused`);
    }
    const emptied = await client
      .stm((tx) => queue.add(tx, FAILING, new Set([1]) as never))
      .catch((error: RaftKvError) => error.code);
    if (emptied !== "INVALID_VALUE") throw new Error("an item that JSON would empty is not refused");
    // No other key gets a last item, because that would wake a key that was left behind.
    for (const key of [FAILING, REMOVED])
      await until("a last item is added", () =>
        client.stm((tx) => add(run, queue, tx, key)).then(() => true),
      );
    await drain(stage, whole, HEALTHY);
    if (idsIn(stage, ENDED, FAILING).length > 0) throw new Error("the failing key has gone on");
    const { entries } = await until("the keys are read", () => client.getRange({ prefix: "" }));
    // The records of the two streams are keys too.
    const stray = entries.find(({ key }) => ![ITEMS, JOBS, ADDED, ENDED].some((own) => key.startsWith(own)));
    if (stray !== undefined) throw new Error(`${stray.key} lies outside the queue's prefix`);
    run.isMended = true;
    await drain(stage, whole, KEYS);
    const isEmpty = async (): Promise<boolean> => {
      await revive(whole, KEYS);
      const left = [await client.count({ prefix: ITEMS }), ...Object.values(await queue.jobs.counts())];
      return left.every((count) => count === 0);
    };
    await until("no counter and no job is left", isEmpty, DRAIN);
    await finishRequests(stage, whole);
  },
  judge: judgedAtOnce,
};

function open(whole: Client): { readonly client: Client; readonly queue: OrderedQueue<Item> } {
  const client = whole.namespace(NAMESPACE);
  return { client, queue: client.orderedQueue<Item>(NAME, { attempts: 3, backoffMs: 50 }) };
}

function note(tx: Stm, stream: string, item: Item): void {
  tx.append(stream, [{ body: JSON.stringify(item) }]);
}

function add(
  run: Run,
  queue: OrderedQueue<Item>,
  tx: Stm,
  key: string,
  twist: Item["twist"] = null,
): Promise<void> {
  const item = { key, id: (run.lastId += 1), twist };
  // A poisoned item is skipped, and so never ends.
  if (twist !== "poison") note(tx, ADDED, item);
  return queue.add(tx, key, item);
}

function produce(stage: Stage, run: Run, whole: Client): void {
  const { load, pauseMs, random } = stage;
  const [examiner, { client, queue }] = [new Examiner(NAME, stage), open(whole)];
  load.loop(random, Math.max(200, pauseMs), async () => {
    const [one, other] = [random.pick(KEYS), random.pick(KEYS)];
    const keys = random.pick([[one], [one], [one, other], [one, one], [one, one, one]]);
    const twist = random.chance(0.25) ? random.pick(TWISTS) : null;
    await examiner.ask("write", () =>
      client.stm((tx) => Promise.all(keys.map((key) => add(run, queue, tx, key, twist)))),
    );
  });
}

/** Keeps one worker running, and replaces it from time to time. The last one outlives the load. */
function replaceWorkers(stage: Stage, run: Run, first: Client): void {
  const { load, random } = stage;
  const start = (client: Client) => {
    const { queue } = open(client);
    const options = { concurrency: random.pick([1, 4]), ttlSeconds: random.pick([1, 3]), onError() {} };
    return {
      client,
      worker: queue.work((job, tx) => handle(stage, run, queue, job, tx), options),
    };
  };
  let current = start(first);
  load.loop(random, 0, async () => {
    await pause(random.between(500, 12_000), { signal: load.signal }).catch(() => undefined);
    const client = load.isEnding ? null : await load.client().catch(unlessOfClient);
    if (client === null) return;
    // Closing only the client is like a crash, because the worker can neither finish its jobs nor give up its lease.
    if (random.chance(0.5)) await current.worker.close({ graceMs: 50 });
    await current.client.close();
    current = start(client);
  });
}

async function handle(
  { cluster, random }: Stage,
  run: Run,
  queue: OrderedQueue<Item>,
  job: OrderedJob<Item>,
  tx: Stm,
): Promise<void> {
  const item = job.data;
  const { id, key, twist } = item;
  if (job.key !== key) cluster.world.fail(new Error(`item ${id} of ${key} runs as one of ${job.key}`));
  if ((run.names.get(job.id) ?? id) !== id || (run.names.get(id) ?? job.id) !== job.id)
    cluster.world.fail(new Error(`item ${id} of ${key} has no id of its own`));
  run.names.set(job.id, id).set(id, job.id);
  if (run.signals.has(job.signal))
    cluster.world.fail(new Error(`a conflict repeats the handler of item ${id} of ${key}`));
  run.signals.add(job.signal);
  await pause(random.pick([0, 0, 20, 100, 300]));
  note(tx, ENDED, item);
  if (key === FAILING && !run.isMended) throw new Error("the key fails");
  if (twist === "poison") throw new PermanentError("the item can never be done");
  if (twist === "fails once" && job.attempt === 1) throw new Error("the attempt fails");
  // An item for another key could arrive after that key's last check.
  if (twist === "adds") await add(run, queue, tx, key);
  if (twist !== "postpones" || run.postponed.has(id)) return;
  run.postponed.add(id);
  return job.postpone(100);
}

function operate({ load, random }: Stage, whole: Client): void {
  load.loop(random, 1_000, async () => {
    await revive(whole, HEALTHY).catch(unlessOfClient);
    await stop(open(whole).client).catch(unlessOfClient);
  });
}

async function stop(client: Client): Promise<void> {
  const pointer = await client.get(`${JOBS}job/${REMOVED}`);
  if (pointer === null) return;
  const keys = [pointer.key, `${JOBS}due/${pointer.text()}`, `${JOBS}dead/${REMOVED}`];
  const isUnchanged = compare(pointer.key).modRevision.equals(pointer.modRevision);
  await client
    .txn()
    .if(isUnchanged)
    .then(...keys.map((key) => del(key)))
    .commit();
}

/** Retries the dead ones among these keys, or skips the item if it is poisoned. */
async function revive(whole: Client, keys: readonly string[]): Promise<void> {
  const { queue } = open(whole);
  for (const { id: key } of await all(queue.jobs.dead())) {
    const backlog = keys.includes(key) ? await queue.get(key) : undefined;
    // A retry would also restart a key that a bug has left without its job.
    if (backlog === undefined || (backlog?.state === "stopped" && key !== REMOVED)) continue;
    if ((backlog?.data as Item | undefined)?.twist === "poison")
      await queue.skip(key, { id: backlog?.id ?? "" });
    else await queue.retry(key);
  }
}

function idsIn({ ledger }: Stage, name: string, key: string): number[] {
  const stream = ledger.last.streams.find(Buffer.from(NAMESPACE + name));
  return (stream === null ? [] : recordsOf(stream))
    .map(({ body }) => JSON.parse(String(Buffer.from(body))) as Item)
    .flatMap((item) => (item.key === key ? [item.id] : []));
}

/** Waits until every item of these keys has ended. The run fails if one ends twice or out of order. */
async function drain(stage: Stage, client: Client, keys: readonly string[]): Promise<void> {
  const look = async (): Promise<boolean> => {
    await revive(client, keys);
    for (const key of keys) {
      const [added, ended] = [idsIn(stage, ADDED, key), idsIn(stage, ENDED, key)];
      if (String(added) === String(ended)) continue;
      const told = `${key} has added [${added.join()}] and ended [${ended.join()}]`;
      if (ended.some((id, at) => id !== added[at]))
        stage.cluster.world.fail(new Error(`out of order: ${told}`));
      throw new Error(told);
    }
    return true;
  };
  await until("every item ends", look, DRAIN);
}
