import { both, cut, partition } from "./links.js";
import type { Fault, Nemesis, Scene } from "./nemesis.js";
import { kill, killed, paused, stop } from "./processes.js";

function required(kind: Nemesis, strike: (scene: Scene, leader: string) => Fault | Promise<Fault>): Nemesis {
  return {
    ...kind,
    isRequired: true,
    // The others need this long to elect a leader, and the clients to leave a silent one.
    lastsMs: [3_000, 3_500],
    strike: async (scene) => strike(scene, (await scene.cluster.processes.leader()).name),
  };
}

/** The project's README promises these four faults, so they do not depend on the seed. */
export const OPENING: readonly Nemesis[] = [
  required(kill, (scene, leader) => killed(scene, [leader], `the leader ${leader}`)),
  { ...required(kill, (scene) => killed(scene, scene.cluster.names, "all nodes")), lastsMs: [200, 500] },
  required(stop, (scene, leader) => paused(scene, [leader], `the leader ${leader}`)),
  required(partition, (scene, leader) => {
    const others = scene.cluster.names.filter((name) => name !== leader);
    return cut(scene, `partitioned the leader ${leader} from the others`, both([leader], others), []);
  }),
];
