import type { Random } from "@raftkv/kit";
import { both, cut, healing, listed } from "@raftkv/chaos";
import type { Cut, Network } from "@raftkv/chaos";
import { leaderOrAny } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

export const partition: Nemesis = {
  name: "partition",
  groups: ["links"],
  about: "halves, the leader alone, a bridge, a ring, one way only; sometimes between clients and nodes too",
  lastsMs: [500, 8_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const order = random.shuffled(cluster.names);
    const kind = random.pick(["halves", "leader", "bridge", "ring", "one way out", "one way in"] as const);
    const isForClients = random.chance(0.3);
    const reach = (names: readonly string[]): readonly string[] => (isForClients ? names : []);
    switch (kind) {
      case "halves": {
        const at = random.between(1, order.length - 1);
        const [one, other] = [order.slice(0, at), order.slice(at)];
        const smaller = one.length < other.length ? one : other;
        return cut(
          scene,
          `partitioned ${listed(one)} from ${listed(other)}`,
          both(one, other),
          reach(smaller),
        );
      }
      case "leader": {
        const leader = await leaderOrAny(scene);
        const others = order.filter((name) => name !== leader);
        return cut(scene, `partitioned ${leader} from the others`, both([leader], others), reach([leader]));
      }
      case "bridge": {
        const middle = order[0] as string;
        const at = 1 + Math.ceil((order.length - 1) / 2);
        const [one, other] = [order.slice(1, at), order.slice(at)];
        const label = `partitioned ${listed(one)} from ${listed(other)}, with ${middle} as a bridge`;
        return cut(scene, label, both(one, other), []);
      }
      case "ring":
        return cut(
          scene,
          order.length > 3
            ? `left only a ring of links, ${order.join(" ")}`
            : `partitioned ${order[0]} from ${order[1]}`,
          outsideOfRing(order),
          [],
        );
      case "one way out":
      case "one way in": {
        const name = await leaderOrAny(scene);
        const others = order.filter((other) => other !== name);
        const out = others.map((other): Cut => [name, other]);
        const cuts = kind === "one way out" ? out : out.map(([from, to]): Cut => [to, from]);
        return cut(scene, `blocked messages ${kind === "one way out" ? "from" : "to"} ${name}`, cuts, []);
      }
    }
  },
};

/** In a ring of three, all nodes are neighbours, so a single link is cut instead. */
function outsideOfRing(order: readonly string[]): Cut[] {
  const count = order.length;
  if (count <= 3) return both(order.slice(0, 1), order.slice(1, 2));
  return order.flatMap((from, at) =>
    order.flatMap((to, other): Cut[] => {
      const distance = Math.abs(at - other);
      return distance === 0 || distance === 1 || distance === count - 1 ? [] : [[from, to]];
    }),
  );
}

function everyPair(names: readonly string[]): Cut[] {
  return names.flatMap((from) => names.flatMap((to): Cut[] => (from === to ? [] : [[from, to]])));
}

export const slow: Nemesis = {
  name: "slow",
  groups: ["links"],
  about: "links with delays of up to a second, or with little bandwidth; some of them or all",
  lastsMs: [1_000, 8_000],
  async strike({ cluster: { names, network }, random }) {
    const share = random.pick([0.3, 1]);
    const delayMs = random.pick([20, 100, 300, 1_000]);
    const bytesPerSecond = random.chance(0.4) ? random.pick([4_096, 32_768, 262_144]) : null;
    const all = everyPair(names);
    const drawn = all.filter(() => random.chance(share));
    // Slow down at least one direction.
    const pairs = drawn.length > 0 ? drawn : all.slice(0, 1);
    const end = healing(network, "slow", false);
    for (const [from, to] of pairs)
      network.setPeer(from, to, { delayMs: random.between(delayMs / 2, delayMs), bytesPerSecond });
    const bandwidth = bytesPerSecond === null ? "" : `, ${bytesPerSecond} bytes a second`;
    return {
      label: `slowed the network, ${pairs.length} of ${all.length} directions by ${delayMs} ms${bandwidth}`,
      end,
    };
  },
};

export const flaky: Nemesis = {
  name: "flaky",
  isGradual: true,
  groups: ["links"],
  about: "connections between nodes, and of clients, that break again and again",
  lastsMs: [1_000, 6_000],
  async strike({ cluster: { names, network }, random }) {
    const everyMs = random.between(50, 600);
    let broken = 0;
    const timer = setInterval(() => (broken += breakOne(network, names, random)), everyMs);
    return {
      label: `broke connections, one every ${everyMs} ms`,
      end() {
        clearInterval(timer);
        return broken > 0;
      },
    };
  },
};

/** Returns the number of connections broken. */
function breakOne(network: Network, names: readonly string[], random: Random): number {
  if (random.chance(0.4)) return network.dropClient(random.pick(names));
  const [one, other] = random.shuffled(names) as [string, string];
  return network.dropPeer(one, other);
}
