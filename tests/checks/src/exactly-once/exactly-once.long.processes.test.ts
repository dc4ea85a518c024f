import { expect } from "chai";
import { seed as drawnSeed } from "@raftkv/kit";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import type { Control } from "./controls.js";
import { countExactly } from "./counter.js";
import { SHORT_LOGS, keepSession } from "./kept-session.js";
import { behindLossyLinks } from "./lossy-links.js";
import type { LossyScene } from "./lossy-links.js";

const log = (): void => undefined;

/** `npm run check exactly-once` runs many more increments. */
const INCREMENTS = 120;
const KILLS = 2;
/** Two in five responses are lost, so a few increments are enough to expose a deliberate bug. */
const BROKEN_INCREMENTS = 60;
const ENV = { ...LIGHT_NODES, ...SHORT_LOGS };
const LOAD = { clients: 16, lossRate: 0.4, log };

/** One node is enough to show that a deliberate bug is detected. */
function broken<T>(control: Control, play: (scene: LossyScene) => Promise<T>): Promise<T> {
  return behindLossyLinks({ nodes: 1, env: ENV, control }, play);
}

describe("a session's writes are carried out once, however often they are sent (F3)", function () {
  it("a counter is right over lost answers and killed leaders; the first answer is given again behind a snapshot and restarts", async () => {
    const seed = drawnSeed();
    await behindLossyLinks({ nodes: 3, env: ENV, control: null }, async (scene) => {
      const counter = await countExactly(scene, { ...LOAD, increments: INCREMENTS, kills: KILLS, seed });
      expect(counter.wrong).to.deep.equal([]);
      expect(counter.counted).to.equal(INCREMENTS);
      expect(counter.answersLost).to.be.at.least(INCREMENTS / 6);

      const trials = ["a snapshot and a restart", "a restart of all"] as const;
      const session = await keepSession(scene, { log, trials });
      expect(session.wrong).to.deep.equal([]);
      expect(session.installed).to.equal(1);
    });
  });

  it("the counter notices when a write that comes again is carried out again", async () => {
    const options = { ...LOAD, increments: BROKEN_INCREMENTS, kills: 0, seed: 1 };
    const { counted, wrong } = await broken("no-dedup", (scene) => countExactly(scene, options));
    expect(wrong).to.not.deep.equal([]);
    expect(counted).to.be.above(BROKEN_INCREMENTS);
  });

  it("the session notices when it is restored without its answers", async () => {
    const trials = ["a restart of all"] as const;
    const { wrong } = await broken("no-results", (scene) => keepSession(scene, { log, trials }));
    expect(wrong).to.not.deep.equal([]);
  });
});
