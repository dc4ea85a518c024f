import type { Machine } from "@raftkv/kit/sim";
import { drawMs, last, tell, victim, victims } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

function ending(name: string, end: (scene: Scene, member: string) => Promise<void> | void): Fault {
  return {
    name,
    async strike(scene) {
      const names = victims(scene);
      tell(scene, `${name}: ${names.join(" ")}`);
      await Promise.all(names.map(async (member) => end(scene, member)));
      await last(scene);
      for (const member of names) scene.operator.revive(member);
    },
  };
}

export const kill = ending("kill", ({ cluster }, name) => cluster.kill(name));
export const powerLoss = ending("power-loss", ({ cluster }, name) => cluster.machine(name).losePower());
export const stop = ending("stop", ({ cluster }, name) => cluster.stop(name));

export const stall: Fault = {
  name: "stall",
  async strike(scene) {
    const [name, ms] = [victim(scene), drawMs(scene)];
    tell(scene, `${name} stands still for ${Math.round(ms)} ms`);
    scene.cluster.machine(name).process?.stall(ms);
    await last(scene, ms);
  },
};

/** Only one wall clock is wrong at a time, because a majority of wrong clocks may delete data early (F11). */
export const clock: Fault = {
  name: "clock",
  async strike(scene) {
    const { cluster, random } = scene;
    if ([...cluster.machines.values()].some(({ wallErrorMs }) => wallErrorMs !== 0)) return;
    const machine = cluster.machine(victim(scene));
    machine.wallErrorMs = Math.round(random.pick([-1, 1]) * random.magnitude(2_000, 30 * 86_400_000));
    tell(scene, `the wall clock of ${machine.name} jumps by ${machine.wallErrorMs} ms`);
    await last(scene, 2 * drawMs(scene));
    machine.wallErrorMs = 0;
  },
};

/**
 * Makes a process wait for a processor whenever it has been idle. Timers that are normally far apart then fire in one
 * turn of the event loop. Returns the function that ends the fault.
 */
export function crowd(scene: Scene, machine: Machine): () => void {
  machine.crowdedMs = Number(scene.plan.cluster.settings.tickMs) * scene.random.magnitude(0.5, 2);
  tell(scene, `${machine.name} waits ${Math.round(machine.crowdedMs)} ms for a processor`);
  return () => void (machine.crowdedMs = 0);
}

export const crowded: Fault = {
  name: "crowded",
  async strike(scene) {
    const end = crowd(scene, scene.cluster.machine(victim(scene)));
    await last(scene);
    end();
  },
};

/**
 * Makes entries slow to apply while the log keeps its speed, as a large deletion does. Returns the
 * function that ends the fault.
 */
export function slowDown(scene: Scene, names: readonly string[]): () => void {
  const machines = names.map((name) => scene.cluster.machine(name));
  for (const machine of machines) machine.applyLagMs = scene.random.magnitude(50, 1_600);
  tell(scene, `${names.join(" ")} are slow to apply entries`);
  return () => machines.forEach((machine) => (machine.applyLagMs = 0));
}

export const lag: Fault = {
  name: "lag",
  async strike(scene) {
    const { cluster, random } = scene;
    const end = slowDown(scene, random.chance(0.5) ? cluster.names : victims(scene));
    await last(scene, random.magnitude(500, 4_000));
    end();
  },
};

/** One clock is wrong while another member is down, for so long that the leader finds no majority for any time (F11). */
export const dissent: Fault = {
  name: "dissent",
  async strike(scene) {
    const { cluster, operator, random } = scene;
    if ([...cluster.machines.values()].some(({ wallErrorMs }) => wallErrorMs !== 0)) return;
    const [wrong, down] = random.shuffled(cluster.names) as [string, string];
    const machine = cluster.machine(wrong);
    machine.wallErrorMs = random.pick([-1, 1]) * random.pick([5_000, 86_400_000]);
    tell(scene, `${down} is killed, and the wall clock of ${wrong} jumps by ${machine.wallErrorMs} ms`);
    cluster.kill(down);
    await last(scene, random.between(3_000, 6_000));
    machine.wallErrorMs = 0;
    operator.revive(down);
  },
};
