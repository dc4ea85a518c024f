// An operator lets the jobs of a new queue die, and then looks at them, retries, removes and purges them. Nobody else
// uses that queue, so every answer is known in advance (C15).
import { queueMetrics } from "@raftkv/client";
import type { Client, RaftKvError } from "@raftkv/client";
import { pause } from "@raftkv/kit/sim";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { Examiner, all } from "../ledger/examiner.js";
import { SCHEMA } from "./state/values.js";
import type { Stage } from "./workload.js";

const NAME = "dead-jobs";
const IDS = ["a", "b", "c", "d"];
const STATES = ["waiting", "delayed", "active", "dead", "done"] as const;
const HOUR_MS = 3_600_000;

export async function startDeadJobs(stage: Stage): Promise<void> {
  const { load, pauseMs, random } = stage;
  const [examiner, client] = [new Examiner(NAME, stage), await load.client()];
  let count = 0;
  load.loop(random, 4 * pauseMs, async () => {
    await examiner.ask("write", () => tidy(stage, client, `${NAME}-${(count += 1)}`));
  });
}

async function tidy({ load, random }: Stage, client: Client, name: string): Promise<void> {
  const queue = client.queue(name, { schema: SCHEMA });
  const demand = (what: string, actual: unknown, expected: unknown): void => {
    if (String(actual) !== String(expected))
      throw new Error(`${what} of queue ${name} gives ${String(actual)} instead of ${String(expected)}`);
  };
  const isListed = async (): Promise<boolean> => (await all(client.queues())).includes(name);
  demand("an invalid job", await queue.add(3).catch(({ code }: RaftKvError) => code), "INVALID_VALUE");
  await queue.add(0, { id: "later", delayMs: HOUR_MS });
  await Promise.all(IDS.map((id) => queue.add(1, { id, attempts: 1 })));
  const worker = queue.work(() => Promise.reject(new Error("the job fails")), {
    ttlSeconds: 1,
    onError() {},
  });
  try {
    while ((await queue.counts()).dead < IDS.length) {
      if (load.isEnding) throw new NothingDone();
      await pause(200);
    }
  } finally {
    // Either one ends the worker, and the other must then do no harm.
    const ends = [() => worker.close({ graceMs: 100 }), () => worker[Symbol.asyncDispose]()];
    for (const end of random.shuffled(ends)) await end();
  }
  const [retried = "", removed = ""] = random.shuffled(IDS);
  demand(
    "retry",
    [await queue.retry(retried), await queue.retry(retried), await queue.retry("later")],
    "true,false,false",
  );
  demand("remove", [await queue.remove(removed), await queue.remove(removed)], "true,false");
  const dead = IDS.filter((id) => id !== retried && id !== removed);
  demand(
    "dead",
    (await all(queue.dead())).map(({ id }) => id),
    dead,
  );
  const listed: number[] = [];
  for (const state of STATES) listed.push((await all(queue.list({ state }))).length);
  demand("list", listed, "1,1,0,2,0");
  demand("get", [(await queue.get(retried))?.state, await queue.get(removed)], "waiting,");
  demand("promote", [await queue.promote("later"), await queue.promote(retried)], "true,false");
  demand("the metrics", /state="dead"} (\d+)/.exec(await queueMetrics([queue]))?.[1], 2);
  const yearly = { cron: "0 0 1 1 *", timeZone: "Europe/Oslo", data: 1 };
  demand("schedule", [await queue.schedule("a", yearly), await queue.schedule("a", yearly)], "true,false");
  demand("unschedule", [await queue.unschedule("a"), await queue.unschedule("a")], "true,false");
  const isRetried = random.chance(0.5);
  demand("the end of the dead", await (isRetried ? queue.retryAll() : queue.purge("dead")), 2);
  demand("status", (await queue.status()).dead, 0);
  demand(
    "purge",
    [await queue.purge("done"), await isListed(), await queue.purge("all")],
    [0, true, isRetried ? 4 : 2],
  );
  demand("counts", Object.values(await queue.counts()), "0,0,0,0");
}
