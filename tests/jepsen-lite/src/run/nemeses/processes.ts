import { setTimeout as pause } from "node:timers/promises";
import { killed, paused } from "@raftkv/chaos";
import { follower, leaderOrAny, majorityOf } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

const LOOK_EVERY_MS = 100;

export const kill: Nemesis = {
  name: "kill",
  groups: ["processes"],
  about: "kill -9 of the leader, a follower, a majority or all at once",
  lastsMs: [200, 4_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const kind = random.pick(["leader", "leader", "follower", "majority", "all"] as const);
    switch (kind) {
      case "leader":
        return killed(scene, [await leaderOrAny(scene)]);
      case "follower":
        return killed(scene, [await follower(scene)]);
      case "majority":
        return killed(scene, random.shuffled(cluster.names).slice(0, majorityOf(cluster.names.length)));
      case "all":
        return killed(scene, cluster.names, "all nodes");
    }
  },
};

export const stop: Nemesis = {
  name: "pause",
  groups: ["processes"],
  about: "SIGSTOP of the leader, or of others, and SIGCONT",
  lastsMs: [300, 6_000],
  async strike(scene) {
    const { cluster, random } = scene;
    const isLeader = random.chance(0.6);
    const others = random.shuffled(cluster.names).slice(0, random.between(1, cluster.names.length));
    return paused(scene, isLeader ? [await leaderOrAny(scene)] : others);
  },
};

export const restart: Nemesis = {
  name: "restart",
  isGradual: true,
  groups: ["processes"],
  about: "rolling restarts: each node is asked to end, and started again",
  lastsMs: [4_000, 12_000],
  async strike({ cluster, random, signal }) {
    const order = random.shuffled(cluster.names);
    const restMs = random.between(0, 1_500);
    const done = (async () => {
      let hasEnded = false;
      for (const name of order) {
        if (signal.aborted) break;
        if (await cluster.terminate(name)) hasEnded = true;
        cluster.start(name);
        // Wait for this node to come back before restarting the next one.
        while (!signal.aborted && (await cluster.processes.look(name)) === null) await pause(LOOK_EVERY_MS);
        await pause(restMs);
      }
      return hasEnded;
    })();
    return { label: `began a rolling restart, in the order ${order.join(" ")}`, end: () => done };
  },
};
