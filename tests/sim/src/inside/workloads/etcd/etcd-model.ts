// etcd's API at every member, judged field by field (C10, E1, E2).
import type { Load } from "@raftkv/jepsen-lite/run/load";
import { judgement } from "@raftkv/jepsen-lite/run/workloads/workload";
import type { Workload } from "../workload.js";
import { Clients, NAME } from "./clients.js";

const CLIENTS = new WeakMap<Load, Clients>();

export const etcdModel: Workload = {
  name: NAME,
  faults: ["starve", "starve", "kill", "delay", "lag", "transfer"],
  async start(stage) {
    const clients = new Clients(stage);
    CLIENTS.set(stage.load, clients);
    clients.start();
  },
  finish: ({ load }) => (CLIENTS.get(load) as Clients).finish(),
  // The clients throw at the first wrong answer, so only the summary is left.
  judge: (history) => judgement(history, true, "all answers are the model's", [], []),
};
