import { until } from "@raftkv/kit";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import { withFakeNodes } from "../support/help.js";

describe("a mirror whose missed events have been compacted (F6)", () => {
  withFakeNodes();

  it("drops the keys that were deleted meanwhile", async () => {
    const { connect, leader, state } = await fakeCluster();
    const keys = ["app/kept", "app/deleted", "app/changed"];
    for (const key of keys) state.put(key, "old");
    const client = await connect();
    const mirror = await client.mirror({ prefix: "app/" });
    await until("the mirror watches", () => state.watchers.length === 1);
    state.watchers = [];
    await client.delete("app/deleted");
    for (const value of ["newer", "newest"]) state.put("app/changed", value);
    state.compact(state.revision);
    leader.cut();
    await until("it has caught up", () => mirror.revision === state.revision);
    expect(keys.map((key) => mirror.get(key))).to.deep.equal(["old", undefined, "newest"]);
  });
});
