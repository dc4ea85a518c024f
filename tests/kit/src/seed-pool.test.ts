import { Worker } from "node:worker_threads";
import { expect } from "chai";
import { runSeedPool } from "./seed-pool.js";

const WORKER = `
  const { parentPort } = require("node:worker_threads");
  parentPort.on("message", (seed) => {
    if (seed === 2) throw new Error("crashed");
    while (seed === 3);
    parentPort.postMessage(seed + " passed");
  });`;

describe("runSeedPool", () => {
  it("goes on in a new thread after a seed has crashed or hung @ci", async () => {
    const seeds = [1, 2, 3, 4];
    const outcomes: string[] = [];
    await runSeedPool<string>({
      startWorker: () => new Worker(WORKER, { eval: true }),
      jobs: 1,
      hangCpuSeconds: 1,
      next: () => seeds.shift() ?? null,
      onOutcome: (outcome) => void outcomes.push(outcome),
      outcomeOfLost: (seed, cause) => `${seed} ${String(cause)}`,
    });
    expect(outcomes).to.deep.equal(["1 passed", "2 Error: crashed", "3 hung", "4 passed"]);
  });
});
