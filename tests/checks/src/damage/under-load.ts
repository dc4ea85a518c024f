import { inspect } from "node:util";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { PATIENCE_MS, Random, until } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import { EAGER_UPKEEP, patchedEnv } from "@raftkv/kit/harness/patches";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { flipBit } from "@raftkv/kit/harness/structures";
import type { Structure } from "@raftkv/kit/harness/structures";

const CLIENTS = 64;
const PAUSE_MS = 50;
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
  try {
    await nodes.start();
    const clients = await Promise.all(Array.from({ length: CLIENTS }, () => nodes.connect()));
    const value = (number: number): string => String(number).padEnd(100, ".");
    const load = new PutLoad(clients, { prefix: "", value }).watch().start(PAUSE_MS);
    await load.reach(2_500);
    for (const round of ROUNDS) {
      const { name: leader } = await nodes.leader();
      const followers = nodes.names.filter((name) => name !== leader);
      const names = { "the leader": [leader], "a follower": followers.slice(1), "both followers": followers };
      const [beganMs, before] = [performance.now(), load.acknowledged];
      const flips = await Promise.all(names[round.whose].map((name) => damage(nodes, name, round, random)));
      const seconds = ((performance.now() - beganMs) / 1_000).toFixed(1);
      log(
        `${round.structure} of ${round.whose}, ${round.isRunning ? "while it runs" : "before the start"}: ` +
          `whole again after ${seconds} s and ${flips.join(" + ")} flips, ${load.acknowledged - before} puts meanwhile`,
      );
    }
    await load.stop();
    const [{ revision } = { revision: 0 }] = await nodes.converged();
    const wrong = await load.faults();
    // An empty store has revision 1.
    if (revision !== load.acknowledged + 1)
      wrong.push(`${load.acknowledged} puts led to revision ${revision}`);
    log(`${load.acknowledged} puts of ${CLIENTS} clients; the three stores have one hash`);
    return wrong;
  } catch (error) {
    return [inspect(error)];
  } finally {
    await nodes.close();
  }
}

/** Flips bits until the node detects damage and heals itself. Returns the number of flips. */
async function damage(nodes: NodeProcesses, name: string, round: Round, random: Random): Promise<number> {
  const http = (path: string): Promise<string> =>
    fetch(`http://${nodes.endpoint(name)}${path}`, { signal: AbortSignal.timeout(PATIENCE_MS) })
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
    await until(`${name} serves`, serves, { everyMs: 50 });
    if ((await healed()) > before) return flips;
  }
  throw new Error(`${name} has noticed no damage in ${round.structure}`);
}
