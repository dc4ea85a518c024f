// An operator looks at, restarts and removes the keys of an ordered queue that has no worker. Nobody else uses
// that queue, so every answer is known in advance (C35).
import { del } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Examiner, all } from "../ledger/examiner.js";
import type { Stage } from "./workload.js";

const NAME = "idle-keys";

export function tendKeys(stage: Stage, client: Client): void {
  const examiner = new Examiner(NAME, stage);
  let count = 0;
  stage.load.loop(stage.random, 2_000, async () => {
    await examiner.ask("write", () => tend(client, `${NAME}-${(count += 1)}`));
  });
}

async function tend(client: Client, name: string): Promise<void> {
  const queue = client.orderedQueue<number>(name);
  const demand = async (what: string, answers: boolean[], expected: string): Promise<void> => {
    const keys = (await all(queue.keys())).map(({ data, items, key, state }) =>
      [key, items, state, data].join(" "),
    );
    // The cluster's time may step back a little with a new leader, and a job that was due then looks delayed.
    const actual = [...answers, ...keys].join().replaceAll("delayed", "waiting");
    if (actual !== expected)
      throw new Error(`${what} in queue ${name} gives ${actual} instead of ${expected}`);
  };
  for (const [data, key] of ["a", "a/1", "a"].entries()) await queue.add(key, data);
  // 0.13.0 has left keys like this one behind.
  const root = `queues/${name}/v1/`;
  await client
    .txn()
    .then(del(`${root}job/a`), del(`${root}due/${(await client.get(`${root}job/a`))?.text()}`))
    .commit();
  const { dead, delayed, waiting } = await queue.jobs.status();
  await demand("a stop", [dead === 1 && waiting + delayed === 2], "true,a/1 1 waiting 1,a 2 stopped 0");
  await demand(
    "retry",
    [await queue.retry("a"), await queue.retry("a"), await queue.retry("b")],
    "true,false,false,a/1 1 waiting 1,a 2 waiting 0",
  );
  await demand("remove", [await queue.remove("a"), await queue.remove("a")], "true,false,a/1 1 waiting 1");
  await queue.add("a/1", 3, { id: "with an id, which makes the removal go in steps" });
  await demand("the last remove", [await queue.remove("a/1")], "true");
}
