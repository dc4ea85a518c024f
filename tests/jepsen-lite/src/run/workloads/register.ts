import { compare, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { judge } from "../../check/judge.js";
import { directReader } from "./direct-reader.js";
import { lookAtAll, ofOneNode } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const KEYS_AT_ONCE = 5;
/** A key is retired after this many operations, so that its open operations stop slowing the search. */
const OPERATIONS_OF_KEY = 150;
const VALUES = 6;
const PROCESSES = 6;

/** Reads, writes and compare-and-sets a few keys. Each node also has two readers of its own. */
export const register: Workload = {
  name: "register",
  about: "reads, writes and compare-and-sets per key: linearizable",
  async start(stage) {
    const { load, random } = stage;
    const keys = new Keys();
    const clients = [await load.client(), await load.client()];
    for (let at = 0; at < PROCESSES; at += 1) {
      const client = clients[at % clients.length] as Client;
      process(stage, keys, async () => client, random.pick([0.3, 0.5]));
    }
    // Followers also serve linearizable reads, using a read index from the leader (R18).
    for (const at of load.endpoints.keys()) process(stage, keys, ofOneNode(load, at), 1);
    for (const at of load.endpoints.keys()) readDirectly(stage, keys, at);
  },
  finish({ load }, client) {
    const keys = load.historyOf("register").map(({ key }) => key);
    return lookAtAll(load, keys, (own, key) =>
      load.insist("register", own, { op: "read", key }, async () => ({ value: await valueOf(client, key) })),
    );
  },
  judge(history) {
    return judge(history, "register", { format: "jsonl" });
  },
};

class Keys {
  readonly #asked: number[] = Array.from({ length: KEYS_AT_ONCE }, () => 0);

  next(at: number): string {
    const asked = this.#asked[at] ?? 0;
    this.#asked[at] = asked + 1;
    return `register/${at}/${Math.floor(asked / OPERATIONS_OF_KEY)}`;
  }
}

function process(
  { load, pauseMs, random: all }: Stage,
  keys: Keys,
  clientOf: () => Promise<Client>,
  reads: number,
): void {
  const random = all.fork();
  const own = load.newProcess();
  load.loop(random, pauseMs, async () => {
    const client = await clientOf();
    const key = keys.next(random.below(KEYS_AT_ONCE));
    if (random.chance(reads)) {
      await load.ask("register", own, { op: "read", key }, async () => ({
        value: await valueOf(client, key),
      }));
      return;
    }
    const value = random.below(VALUES);
    if (random.chance(0.5)) {
      await load.ask("register", own, { op: "write", key, value }, async () => {
        await client.put(key, String(value));
        return {};
      });
      return;
    }
    const expected = random.below(VALUES);
    await load.ask("register", own, { op: "cas", key, expected, value }, async () => {
      const { succeeded } = await client
        .txn()
        .if(compare(key).value.equals(String(expected)))
        .then(put(key, String(value)))
        .commit();
      return { swapped: succeeded };
    });
  });
}

function readDirectly({ load, pauseMs, random: all }: Stage, keys: Keys, at: number): void {
  const [random, own, read] = [all.fork(), load.newProcess(), directReader(load, at)];
  load.loop(random, pauseMs, async () => {
    const key = keys.next(random.below(KEYS_AT_ONCE));
    await load.ask("register", own, { op: "read", key }, async () => {
      const text = await read(key);
      return { value: text === null ? null : Number(text) };
    });
  });
}

async function valueOf(client: Client, key: string): Promise<number | null> {
  const kv = await client.get(key);
  return kv === null ? null : Number(kv.text());
}
