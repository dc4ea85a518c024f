import type { Client } from "@raftkv/client";
import { counter } from "./counter.js";
import type { Stage, Workload } from "./workload.js";

const PROCESSES = 4;
const READS = 0.2;
const BY_MAX = 3;

const keysOf = (name: string): string[] => [`${name}/0`, `${name}/1`];

/** @param idle waits before each operation, besides the stage's pause. */
export const increments = (name: string, idle?: (stage: Stage) => Promise<unknown>): Workload => ({
  name,
  about: "client.increment of shared counters: each counts once, and each total is told once",
  async start(stage) {
    const clients = [await stage.load.client(), await stage.load.client()];
    for (let at = 0; at < PROCESSES; at += 1)
      process(name, stage, clients[at % clients.length] as Client, idle);
  },
  async finish({ load }, client) {
    const own = load.newProcess();
    for (const key of keysOf(name))
      await load.insist(name, own, { op: "total", key }, () => total(client, key));
  },
  judge: (history) => counter.judge(history),
});

export const increment = increments("increment");

async function total(client: Client, key: string): Promise<{ total: number }> {
  return { total: Number((await client.get(key))?.text() ?? 0) };
}

function process(
  name: string,
  stage: Stage,
  client: Client,
  idle?: (stage: Stage) => Promise<unknown>,
): void {
  const { load, pauseMs } = stage;
  const random = stage.random.fork();
  const own = load.newProcess();
  load.loop(random, pauseMs, async () => {
    if (idle !== undefined) await idle({ ...stage, random });
    const key = random.pick(keysOf(name));
    const by = random.between(1, BY_MAX);
    if (random.chance(READS)) await load.ask(name, own, { op: "total", key }, () => total(client, key));
    else {
      await load.ask(name, own, { op: "increment", key, by }, async () => ({
        total: (await client.increment(key, by)).value,
      }));
    }
  });
}
