import type { Held } from "@raftkv/server/proxy";
import type { Fault, Nemesis, Scene } from "./nemesis.js";
import type { Network } from "../cluster/network.js";

export function listed(names: readonly string[]): string {
  return names.join(" and ");
}

export async function killed(
  { cluster }: Scene,
  names: readonly string[],
  who = listed(names),
): Promise<Fault> {
  const ran = await cluster.kill(names);
  return {
    label: `killed ${who}`,
    end() {
      for (const name of names) cluster.start(name);
      return ran.length > 0;
    },
  };
}

export function paused({ cluster }: Scene, names: readonly string[], who = listed(names)): Fault {
  const ran = names.filter((name) => cluster.pause(name));
  return {
    label: `paused ${who}`,
    end() {
      for (const name of names) cluster.resume(name);
      return ran.length > 0;
    },
  };
}

/** One blocked direction between two nodes. */
export type Cut = readonly [from: string, to: string];

export function both(one: readonly string[], other: readonly string[]): Cut[] {
  return one.flatMap((a) =>
    other.flatMap((b): Cut[] => [
      [a, b],
      [b, a],
    ]),
  );
}

/** Returns a function that heals the network and reports whether the fault delayed any traffic. */
export function healing(network: Network, why: keyof Held, dropHeld: boolean): Fault["end"] {
  const before = network.held(why);
  return () => {
    const hadEffect = network.held(why) > before;
    network.heal({ dropHeld });
    return hadEffect;
  };
}

/** Applies the cuts, and cuts clients off from `noClients`. On healing, held data is either delivered or dropped. */
export function cut(
  { cluster, random }: Scene,
  label: string,
  cuts: readonly Cut[],
  noClients: readonly string[],
): Fault {
  const { network } = cluster;
  const end = healing(network, "cut", random.chance(0.5));
  for (const [from, to] of cuts) network.setPeer(from, to, { cut: true });
  for (const name of noClients)
    for (const direction of ["there", "back"] as const) network.setClient(name, direction, { cut: true });
  const clients = noClients.length === 0 ? "" : `, and the clients from ${listed(noClients)}`;
  return { label: label + clients, end };
}

function required(
  name: string,
  about: string,
  strike: (scene: Scene, leader: string) => Fault | Promise<Fault>,
  // The others need this long to elect a leader, and the clients to leave a silent one.
  lastsMs: Nemesis["lastsMs"] = [3_000, 3_500],
): Nemesis {
  return {
    name,
    about,
    lastsMs,
    groups: ["processes", "links"],
    isRequired: true,
    strike: async (scene) => strike(scene, await scene.cluster.awaitLeader()),
  };
}

/** These are the faults of `raftkv chaos`. Jepsen-lite opens its runs with them. */
export const FAULTS: readonly Nemesis[] = [
  required("kill-leader", "SIGKILL to the leader", (scene, leader) =>
    killed(scene, [leader], `the leader ${leader}`),
  ),
  required(
    "kill-all",
    "SIGKILL to all nodes at once",
    (scene) => killed(scene, scene.cluster.names, "all nodes"),
    [200, 500],
  ),
  required("pause", "SIGSTOP to the leader", (scene, leader) =>
    paused(scene, [leader], `the leader ${leader}`),
  ),
  required("partition", "no message passes between the leader and the other nodes", (scene, leader) => {
    const others = scene.cluster.names.filter((name) => name !== leader);
    return cut(scene, `partitioned the leader ${leader} from the others`, both([leader], others), []);
  }),
];
