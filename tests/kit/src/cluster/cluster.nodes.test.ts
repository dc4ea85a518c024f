import { existsSync } from "node:fs";
import { expect } from "chai";
import { LOG_FORMAT } from "@raftkv/fsm";
import type { LocalNodes } from "./index.js";
import { startCluster } from "./index.js";

describe("a cluster of the kit", () => {
  let left: LocalNodes;

  it("has applied the leader's log at every node when it has started, and after a restart", async () => {
    const cluster = (left = await startCluster({ witnesses: 1 }));
    const formats = (await cluster.statuses()).map(({ logFormat }) => logFormat);
    expect(formats).to.deep.equal([LOG_FORMAT, LOG_FORMAT, null]);

    const follower = (await cluster.leader()).name === "n1" ? "n2" : "n1";
    await cluster.kill(follower);
    const { revision } = await (await cluster.connect()).put("key", "value");
    await cluster.restart(follower);
    expect((await cluster.status(follower)).revision).to.equal(revision);
  });

  after("is closed behind the test that has left it open", () => {
    expect(left.runningNames).to.deep.equal([]);
    expect(existsSync(left.dir)).to.equal(false);
  });
});
