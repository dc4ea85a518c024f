import { parentPort, workerData } from "node:worker_threads";
import type { Overrides } from "./parameters.js";
import { simulate } from "./simulation.js";

export interface WorkerTask {
  readonly overrides: Overrides;
}

/** A worker thread receives seeds and replies with their outcomes. */
if (parentPort !== null) {
  const port = parentPort;
  const { overrides } = workerData as WorkerTask;
  port.on("message", (seed: number) => {
    void simulate(seed, overrides).then((outcome) => port.postMessage(outcome));
  });
}
