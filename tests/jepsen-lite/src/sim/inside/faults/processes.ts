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
