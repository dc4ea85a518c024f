import { assert } from "chai";
import { seed as drawnSeed } from "@raftkv/kit";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { FIRST, SMALL_GROWTH, growAndShrink } from "./grow-and-shrink.js";
import { restartAll } from "./rolling-restart.js";
import { show } from "./show.js";
import type { Scene } from "./show.js";

/** Runs a short version of `command` under a light load, without checking latency. */
async function keeps(first: number, play: (scene: Scene) => Promise<void>): Promise<void> {
  const seed = drawnSeed();
  const lines: string[] = [];
  const { findings } = await show(first, play, {
    seed,
    pauseMs: 100,
    workloads: ["register", "counter"],
    stallMsMax: null,
    env: LIGHT_NODES,
    tell: (line) => lines.push(line),
  });
  assert.deepEqual(findings, [], lines.join("\n"));
}

describe("what an operator does to a cluster under load", () => {
  it("one member becomes three, and two others of them: no request fails, and all is linearizable (§4)", () =>
    keeps(FIRST, (scene) => growAndShrink(scene, SMALL_GROWTH, 100)));

  it("every node is stopped and started again, one after the other: no request fails (§3.10)", () =>
    keeps(3, (scene) => restartAll(scene, 1, 100)));
});
