import { drawMs, last, tell, victim } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

export const LANES = ["control", "bulk", "snapshot", "forward", "relay"];

type Link = readonly [from: string, to: string, lane: string | null];

async function impair(scene: Scene, links: readonly Link[], delayMs: number, ms?: number): Promise<void> {
  const { cluster } = scene;
  const machine = (name: string) => (name === "driver" ? cluster.driver.machine : cluster.machine(name));
  const shown = links.map(([from, to, lane]) => `${from}>${to}${lane === null ? "" : `/${lane}`}`).join(" ");
  tell(scene, `${delayMs === Infinity ? "cut" : `${Math.round(delayMs)} ms of delay`}: ${shown}`);
  const ends = links.map(([from, to, lane]) =>
    cluster.world.network.impair({ from: machine(from), to: machine(to), lane, delayMs }),
  );
  await last(scene, ms);
  tell(scene, `mended: ${shown}`);
  for (const end of ends) end();
}

/** Returns the links from a member to the others, to it, or both, on one lane or on all. */
function linksOf(scene: Scene, lane: string | null): Link[] {
  const { cluster, random } = scene;
  const name = victim(scene);
  const all = cluster.names.filter((other) => other !== name);
  const others = random.chance(0.6) ? all : [random.pick(all)];
  const outgoing = others.map((other): Link => [name, other, lane]);
  const incoming = others.map((other): Link => [other, name, lane]);
  return random.pick([outgoing, incoming, [...outgoing, ...incoming]]);
}

export const partition: Fault = {
  name: "partition",
  strike(scene) {
    const { cluster, random } = scene;
    const few = new Set([victim(scene), ...(random.chance(0.3) ? [random.pick(cluster.names)] : [])]);
    const links = cluster.names.flatMap((from) =>
      cluster.names.filter((to) => few.has(from) !== few.has(to)).map((to): Link => [from, to, null]),
    );
    return impair(scene, links, Infinity);
  },
};

export const oneWay: Fault = {
  name: "one-way",
  strike: (scene) => impair(scene, linksOf(scene, null), Infinity),
};

export const lane: Fault = {
  name: "lane",
  strike: (scene) => impair(scene, linksOf(scene, scene.random.pick(LANES)), Infinity),
};

/** A member keeps its leader, but gets no entries or no answers for so long that its requests and sessions expire. */
export const starve: Fault = {
  name: "starve",
  async strike(scene) {
    const { cluster, operator, plan, random } = scene;
    const name = random.pick(cluster.names.filter((other) => other !== operator.leader));
    const starved = random.pick(["bulk", "forward"]);
    const links = cluster.names
      .filter((other) => other !== name)
      .map((other): Link => [other, name, starved]);
    await impair(
      scene,
      links,
      Infinity,
      Number(plan.cluster.settings.requestTimeoutMs) * random.magnitude(0.5, 4),
    );
    if (random.chance(0.5)) await reset.strike({ ...scene, focus: name });
  },
};

export const delay: Fault = {
  name: "delay",
  strike: (scene) => impair(scene, linksOf(scene, scene.random.pick([null, ...LANES])), drawMs(scene) / 4),
};

export const clientLink: Fault = {
  name: "client-link",
  strike(scene) {
    const name = victim(scene);
    const links: Link[] = [
      ["driver", name, null],
      [name, "driver", null],
    ];
    return impair(scene, scene.random.shuffled(links).slice(0, scene.random.between(1, 2)), Infinity);
  },
};

export const reset: Fault = {
  name: "reset",
  async strike(scene) {
    const { cluster, random } = scene;
    const machine = cluster.machine(victim(scene));
    const share = random.pick([0.1, 0.5, 1]);
    tell(scene, `${100 * share} % of the connections of ${machine.name} are reset`);
    for (const socket of cluster.world.network.sockets)
      if (
        !socket.destroyed &&
        [socket.owner.machine, socket.remote].includes(machine) &&
        random.chance(share)
      )
        socket.reset();
  },
};
