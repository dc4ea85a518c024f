import { setTimeout as sleep } from "node:timers/promises";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random, until } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import { EAGER_UPKEEP, patchedEnv } from "@raftkv/kit/harness/patches";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { flipBit } from "@raftkv/kit/harness/structures";
import type { Structure } from "@raftkv/kit/harness/structures";

const CLIENTS = 64;
const PAUSE_MS = 50;
const LIMIT_MS = 60_000;
const ENV = { ...LIGHT_NODES, RAFTKV_CHECKPOINT_ENTRIES: "2000", RAFTKV_LOG_KEEP_ENTRIES: "500" };

interface Round {
  readonly structure: Structure;
  readonly whose: "the leader" | "a follower" | "both followers";
  readonly isRunning: boolean;
}

const ROUNDS: readonly Round[] = [
  { structure: "sorted tables", whose: "a follower", isRunning: true },
  { structure: "LevelDB data blocks", whose: "the leader", isRunning: true },
  { structure: "sorted tables", whose: "both followers", isRunning: true },
  { structure: "checkpoint", whose: "a follower", isRunning: false },
  { structure: "manifest", whose: "the leader", isRunning: false },
  { structure: "LevelDB manifest", whose: "a follower", isRunning: false },
];

/** Damages the stores of three nodes in turn while clients write. Returns the problems found. */
export async function damageUnderLoad(seed: number, log: (line: string) => void): Promise<string[]> {
  // With an odd seed, the damage meets merges of small tables and reopenings of LevelDB (S20).
  const envOf = (name: string): NodeJS.ProcessEnv =>
    patchedEnv(seed % 2 === 1 ? EAGER_UPKEEP : [], `${nodes.dataDir(name)}.patches`);
  const nodes: NodeProcesses = await planCluster({ ...AS_DEPLOYED, nodes: 3, env: ENV, envOf });
  const random = new Random(seed);
  const load = new Load();
  try {
    await nodes.start();
    await load.start(nodes.endpoints);
    await until("the stores have tables", async () => (load.acknowledged.size > 2_500 ? true : null));
    for (const round of ROUNDS) {
      const { name: leader } = await nodes.leader();
      const followers = nodes.names.filter((name) => name !== leader);
      const names = { "the leader": [leader], "a follower": followers.slice(1), "both followers": followers };
      const [beganMs, before] = [performance.now(), load.acknowledged.size];
      const flips = await Promise.all(names[round.whose].map((name) => damage(nodes, name, round, random)));
      const seconds = ((performance.now() - beganMs) / 1_000).toFixed(1);
      log(
        `${round.structure} of ${round.whose}, ${round.isRunning ? "while it runs" : "before the start"}: ` +
          `whole again after ${seconds} s and ${flips.join(" + ")} flips, ${load.acknowledged.size - before} puts meanwhile`,
      );
    }
    await load.stop();
    await nodes.converged();
    await load.judge();
    log(`${load.acknowledged.size} puts of ${CLIENTS} clients; the three stores have one hash`);
  } catch (error) {
    load.wrong.push(String(error));
  } finally {
    await load.close();
    await nodes.close();
  }
  return load.wrong;
}

/** Flips bits until the node detects damage and heals itself. Returns the number of flips. */
async function damage(nodes: NodeProcesses, name: string, round: Round, random: Random): Promise<number> {
  const http = (path: string): Promise<string> =>
    fetch(`http://${nodes.endpoint(name)}${path}`, { signal: AbortSignal.timeout(LIMIT_MS) })
      .then((response) => response.text())
      .catch(() => "");
  const healed = async (): Promise<number> =>
    Number(/^raftkv_store_healed_total\S* (\d+)$/m.exec(await http("/metrics"))?.[1]);
  const serves = async (): Promise<true | null> => {
    // Like a supervisor, restart a node that LevelDB crashed, but not a node that exited with an error.
    if (!nodes.running(name) && (await nodes.ended(name)).signal !== null) {
      nodes.spawn(name);
      before = 0;
    }
    return (await http("/ready")).includes('"ready"') ? true : null;
  };
  let before = round.isRunning ? await healed() : 0;
  for (let flips = 1; flips <= 50; flips += 1) {
    if (!round.isRunning) await nodes.stop(name);
    await flipBit(nodes.dataDir(name), round.structure, random).catch(() => null);
    if (!round.isRunning) nodes.spawn(name);
    // A snapshot reads the whole store.
    else await http("/v1/snapshot?consistency=serializable");
    await until(`${name} serves`, serves, { limitMs: LIMIT_MS, everyMs: 50 });
    if ((await healed()) > before) return flips;
  }
  throw new Error(`${name} has noticed no damage in ${round.structure}`);
}

/** Clients that each put their own keys, while one watch follows all keys from the first revision. */
class Load {
  /** The revision of each key. */
  readonly acknowledged = new Map<string, number>();
  readonly wrong: string[] = [];
  readonly #watched = new Map<string, number>();
  #clients: Client[] = [];
  #writers: Promise<void>[] = [];
  #isStopped = false;

  async start(endpoints: string[]): Promise<void> {
    const all = Array.from({ length: CLIENTS }, () => connect({ endpoints, timeoutMs: LIMIT_MS }));
    this.#clients = await Promise.all(all);
    const noted = (error: unknown): void => void this.wrong.push(String(error));
    this.#writers = this.#clients.map((client, at) => this.#write(client, at).catch(noted));
    for (const client of this.#clients.slice(0, 1)) this.#watch(client).catch(noted);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#writers);
  }

  async judge(): Promise<void> {
    await until("the watch has seen all", async () =>
      this.#watched.size >= this.acknowledged.size ? true : null,
    );
    const lost = new Map(this.acknowledged);
    for await (const entry of this.#clients[0]?.range({ prefix: "" }) ?? []) {
      const { key, modRevision, version } = entry;
      const isRight =
        entry.text() === valueOf(key) && version === 1 && this.#watched.get(key) === modRevision;
      if (isRight && lost.get(key) === modRevision) lost.delete(key);
    }
    for (const key of lost.keys()) this.wrong.push(`${key} is not as it was acknowledged and watched`);
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  async #write(client: Client, number: number): Promise<void> {
    for (let at = 0; !this.#isStopped; at += 1) {
      const key = `${number}/${at}`;
      this.acknowledged.set(key, (await client.put(key, valueOf(key))).revision);
      await sleep(PAUSE_MS);
    }
  }

  async #watch(client: Client): Promise<void> {
    let last = 1;
    for await (const event of client.watch({ prefix: "" }, { fromRevision: 1 })) {
      const { key, revision } = event;
      if (revision !== last + 1) this.wrong.push(`the watch went from revision ${last} to ${revision}`);
      if (event.kind !== "put" || event.kv.text() !== valueOf(key))
        this.wrong.push(`a wrong event of ${key}`);
      last = revision;
      this.#watched.set(key, revision);
    }
  }
}

function valueOf(key: string): string {
  return key.padEnd(100, ".");
}
