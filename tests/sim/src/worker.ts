import { parentPort, workerData } from "node:worker_threads";
import type { Bundle } from "@raftkv/kit/sim";
import { load } from "./build.js";
import type { Overrides } from "./outcome.js";

const { bundle, overrides } = workerData as { readonly bundle: Bundle; readonly overrides: Overrides };
const runSeed = load(bundle);

parentPort?.on("message", (seed: number) => {
  void runSeed(seed, overrides).then((outcome) => parentPort?.postMessage(outcome));
});
