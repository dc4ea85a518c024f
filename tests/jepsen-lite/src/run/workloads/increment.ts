import type { Client } from "@raftkv/client";
import { counter } from "./counter.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "increment";
const KEYS = ["increment/0", "increment/1"] as const;
const PROCESSES = 4;
const READS = 0.2;
const BY_MAX = 3;

export const increment: Workload = {
  name: NAME,
  about: "client.increment of shared counters: each counts once, and each total is told once",
  async start(stage) {
    const clients = [await stage.load.client(), await stage.load.client()];
    for (let at = 0; at < PROCESSES; at += 1) process(stage, clients[at % clients.length] as Client);
  },
  async finish({ load }, client) {
    const own = load.newProcess();
    for (const key of KEYS) await load.insist(NAME, own, { op: "total", key }, () => total(client, key));
  },
  judge: (history) => counter.judge(history),
};

async function total(client: Client, key: string): Promise<{ total: number }> {
  return { total: Number((await client.get(key))?.text() ?? 0) };
}

function process({ load, pauseMs, random: all }: Stage, client: Client): void {
  const random = all.fork();
  const own = load.newProcess();
  load.loop(random, pauseMs, async () => {
    const key = random.pick(KEYS);
    const by = random.between(1, BY_MAX);
    if (random.chance(READS)) await load.ask(NAME, own, { op: "total", key }, () => total(client, key));
    else {
      await load.ask(NAME, own, { op: "increment", key, by }, async () => ({
        total: (await client.increment(key, by)).value,
      }));
    }
  });
}
