import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

/** A worker pauses for this many turns of the event loop after a slow handler. */
const REST_TURNS = 3;

/** Blocks the event loop. The tests block for 1,100 ms, which is longer than the worker's lease of 1 s. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Blocks between the worker's pause after a slow handler and its next start, where no timer can fire. */
function blockBeforeNextStart(): void {
  const blockAfter = (turns: number): unknown =>
    setImmediate(() => (turns === 0 ? block(1_100) : blockAfter(turns - 1)));
  blockAfter(REST_TURNS);
  block(30);
}

describe("a worker whose process is blocked starts no further job under the expired lease (C15)", () => {
  const cases = [
    { title: "if a handler blocks", padding: "", act: () => block(1_100) },
    { title: "if large data needs its own read", padding: "x".repeat(2_000), act: () => block(1_100) },
    { title: "if the lease's timer has not fired yet", padding: "", act: blockBeforeNextStart },
  ];
  for (const { act, padding, title } of cases)
    it(title, async () => {
      const cluster = await startCluster({ nodes: 1, processes: true });
      const jobs = (await cluster.connect()).queue<{ name: string; padding: string }>("jobs");
      for (const name of ["blocks", "next"]) await jobs.add({ name, padding });
      const runs: string[] = [];
      jobs.work(
        ({ attempt, data }) => {
          if (runs.push(`${data.name} ${attempt}`) === 1) act();
        },
        { concurrency: 2, ttlSeconds: 1, onError: () => undefined },
      );
      await until("the second job has run", () => runs.some((run) => run.startsWith("next")));
      expect(runs).to.not.include("next 1");
    });
});
