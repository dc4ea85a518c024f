import { parentPort, workerData } from "node:worker_threads";
import { loadCore } from "./core.js";
import type { Overrides } from "./parameters.js";
import { simulate } from "./simulation.js";

export interface WorkerTask {
  readonly core: string;
  readonly wal: string;
  readonly overrides: Overrides;
}

/** A worker thread receives seeds and replies with their outcomes. */
if (parentPort !== null) {
  const port = parentPort;
  const { core, wal, overrides } = workerData as WorkerTask;
  const loading = loadCore(core, wal);
  port.on("message", (seed: number) => {
    void loading
      .then((module) => simulate(module, seed, overrides))
      .then((outcome) => port.postMessage(outcome));
  });
}
