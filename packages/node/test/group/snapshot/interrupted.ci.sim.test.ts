// `interrupted(step, action)` runs the action at that step of a snapshot transfer. It returns whether the same transfer
// then "went on", or a second one "began anew".
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import {
  INTERRUPTIONS,
  dropConnections,
  elect,
  interrupted,
  loseStore,
} from "../../support/interruptions.js";
import { putMany } from "../../support/simulated.js";

describe("an interrupted snapshot transfer", () => {
  for (const [what, interrupt] of Object.entries(INTERRUPTIONS)) {
    it(`R23: goes on after ${what}${what === "an election" ? "" : " @long"}`, async () => {
      expect(await interrupted(3, interrupt)).to.equal("went on");
    });
  }

  it("R26: goes on healing a store after a dropped connection", async () => {
    expect(await interrupted(3, dropConnections, loseStore)).to.equal("went on");
  });

  it("R35: is not followed by a second one if the next leader has compacted its log meanwhile", async () => {
    const outcome = await interrupted(1, async (scene) => {
      await pause(600);
      // A burst would cause only one checkpoint, too close to the snapshot for a compaction to pass it.
      for (let times = 0; times < 6; times += 1) {
        await putMany(scene.cluster, 50);
        await pause(250);
      }
      const installed = await scene.cluster.metric(scene.receiver, "raftkv_snapshots_received_total");
      expect(installed, "snapshots installed before the election").to.equal(0);
      await elect(scene, scene.other);
    });
    expect(outcome).to.equal("went on");
  });

  it("reports its progress, and sends a client that knows only its receiver to the leader @long", async () => {
    const outcome = await interrupted(1, async ({ cluster, receiver, sender }) => {
      const client = await cluster.connect({ endpoints: [cluster.endpoint(receiver)], timeoutMs: 1_000 });
      const mend = cluster.cut(sender, receiver, "snapshot");
      await pause(1_100);
      expect(await client.get("none")).to.equal(null);
      const { text } = await cluster.page(receiver, "/ready");
      expect(text).to.match(/this node is receiving a snapshot: \d+% of [\d.]+ [KM]iB, about \d+s left/);
      mend();
    });
    expect(outcome).to.equal("went on");
  });

  it("R23: is replaced by the next leader's if its sender has died @long", async () => {
    const outcome = await interrupted(2, async ({ cluster, sender }) => {
      cluster.kill(sender);
      await cluster.leader();
      cluster.launch(sender);
    });
    expect(outcome).to.equal("began anew");
  });
});
