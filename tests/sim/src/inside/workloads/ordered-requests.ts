// Three clients add bursts of requests to one key of an ordered queue, and repeat earlier requests of any client, all with
// `once` (C35). The transaction that ends an item appends it to a stream. No request may be there twice, every
// acknowledged one must be there, and those of one burst must be in the order of their calls.
import type { Client, RaftKvError } from "@raftkv/client";
import { unlessOfClient } from "@raftkv/jepsen-lite/run/workloads/queue-operator";
import { until } from "@raftkv/kit";
import { recordsOf } from "@raftkv/kit/model";
import type { Stage } from "./workload.js";

const NAME = "ordered-requests";
const ONCE = { keepMs: 86_400_000, once: true };
const DRAIN = { limitMs: 120_000, everyMs: 200 };

interface Run {
  lastRequest: number;
  /** The requests whose first add has ended, and which may now be repeated. */
  readonly sent: number[];
  readonly acknowledged: Set<number>;
  readonly added: Set<number>;
  /** The requests of each burst that its own calls have added. */
  readonly bursts: number[][];
}

const RUNS = new WeakMap<Stage["load"], Run>();
const queueOf = (client: Client) =>
  client.orderedQueue<number, number, number>(NAME, { attempts: 1_000, backoffMs: 10 });

export async function addRequests(stage: Stage): Promise<void> {
  const run: Run = { lastRequest: 0, sent: [], acknowledged: new Set(), added: new Set(), bursts: [] };
  RUNS.set(stage.load, run);
  for (let at = 0; at < 3; at += 1)
    request({ ...stage, random: stage.random.fork() }, run, await stage.load.client());
  queueOf(await stage.load.client()).work(
    ({ data }, tx) => (tx.append(NAME, [{ body: String(data) }]), -data),
    { ttlSeconds: 3, onError() {} },
  );
}

function request({ cluster, load, random }: Stage, run: Run, client: Client): void {
  const queue = queueOf(client);
  const fail = (what: string): void => cluster.world.fail(new Error(what));
  const add = async (request: number): Promise<number[]> => {
    const outcome = await queue.add("k", request, { id: `r${request}`, ...ONCE }).catch(unlessOfClient);
    if (!outcome) return [];
    run.acknowledged.add(request);
    if (!outcome.added) return [];
    if (run.added.has(request)) fail(`the request ${request} is added twice`);
    run.added.add(request);
    return [request];
  };
  load.loop(random, 1_000, async () => {
    const burst = Array.from({ length: random.between(1, 4) }, () => (run.lastRequest += 1));
    const repeated = random.pick(run.sent.length === 0 ? burst : run.sent.slice(-6));
    const [added] = await Promise.all([Promise.all(burst.map(add)), add(repeated)]);
    run.bursts.push(added.flat());
    run.sent.push(...burst);
    if (!run.acknowledged.has(repeated)) return;
    const result = await queue.wait(`r${repeated}`, { timeoutMs: 1_000 }).then(
      (item) => item.result,
      (error: RaftKvError) =>
        error.code === "KEY_NOT_FOUND" ? error.code : (unlessOfClient(error), -repeated),
    );
    if (result !== -repeated) fail(`the wait for the request ${repeated} gives ${result}`);
  });
}

export async function finishRequests({ ledger, load }: Stage, client: Client): Promise<void> {
  const run = RUNS.get(load) as Run;
  await until("every request ends", async () => (await queueOf(client).get("k")) === null, DRAIN);
  const ended = await until("every acknowledged request has ended", () => {
    const stream = ledger.last.streams.find(Buffer.from(NAME));
    const all = (stream === null ? [] : recordsOf(stream)).map(({ body }) =>
      Number(String(Buffer.from(body))),
    );
    return [...run.acknowledged].every((request) => all.includes(request)) && all;
  });
  if (new Set(ended).size < ended.length) throw new Error(`a request has run twice: ${ended.join()}`);
  for (const burst of run.bursts)
    if (String(ended.filter((request) => burst.includes(request))) !== String(burst))
      throw new Error(`out of order: the calls were [${burst.join()}], and [${ended.join()}] have ended`);
}
