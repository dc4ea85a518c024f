// A random fault almost never falls between two steps of an installation or a compaction. An ambush waits for a node to
// reach a mark, and strikes that node within the next few disk operations.
import type { Machine } from "@raftkv/kit/sim";
import { last, tell } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

interface Prey {
  readonly mark: string;
  readonly machine: Machine;
}

const DELAY_MS_MIN = 0.005;
/** The longest delay between the mark and the blow, in syncs of the node's disk. */
const DELAY_SYNCS_MAX = 5;

/** Each blow returns the function that undoes it. */
const BLOWS: Readonly<Record<string, (scene: Scene, machine: Machine) => () => void>> = {
  "is killed"({ cluster, operator }, { name }) {
    cluster.kill(name);
    return () => operator.revive(name);
  },
  "loses power"({ operator }, machine) {
    machine.losePower();
    return () => operator.revive(machine.name);
  },
  "sees the leadership move"({ client, cluster, random }) {
    // The transfer fails if its target leads already, or is down.
    client.members.transferLeadership({ to: random.pick(cluster.names) }).catch(() => undefined);
    return () => undefined;
  },
  "is cut off"({ cluster }, { name }) {
    const others = cluster.names.filter((other) => other !== name);
    const mends = others.flatMap((other) => [cluster.cut(name, other), cluster.cut(other, name)]);
    return () => mends.forEach((mend) => mend());
  },
};

export const ambush: Fault = {
  name: "ambush",
  isStanding: true,
  async strike(scene) {
    const { cluster, over, random } = scene;
    const eagerness = random.pick([0.1, 0.3, 1]);
    for (;;) {
      const prey = await lurk(scene, eagerness);
      if (prey === null || over.aborted) return;
      if (!cluster.machines.has(prey.machine.name)) continue;
      const [what, blow] = random.pick(Object.entries(BLOWS));
      tell(scene, `${prey.machine.name} ${what} after the mark "${prey.mark}"`);
      const undo = blow(scene, prey.machine);
      await last(scene);
      undo();
    }
  },
};

/** Resolves shortly after a node has reached a mark, or with null when the faults are to stop. */
function lurk({ cluster, over, random }: Scene, eagerness: number): Promise<Prey | null> {
  const { driver, world } = cluster;
  return new Promise((resolve) => {
    const leave = (): void => {
      world.onMark = () => undefined;
      over.removeEventListener("abort", giveUp);
    };
    const giveUp = (): void => (leave(), resolve(null));
    if (over.aborted) return giveUp();
    over.addEventListener("abort", giveUp);
    world.onMark = (mark, count) => {
      const machine = world.current?.machine ?? driver.machine;
      // The chance falls quickly with every visit, so that the common marks do not take all the blows.
      if (machine === driver.machine || !random.chance(eagerness / count ** 2)) return;
      leave();
      const delayMs = random.magnitude(DELAY_MS_MIN, DELAY_SYNCS_MAX * machine.disk.syncMs);
      world.at(world.nowMs + delayMs, () => driver.post(() => resolve({ mark, machine })));
    };
  });
}
