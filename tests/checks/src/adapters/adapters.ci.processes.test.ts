import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Service } from "./service.js";

describe("three Express processes with raftkv/adapters", () => {
  it("share one limit, end a session everywhere, and run each scheduled time once", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const service = await Service.start(cluster.endpoints, 500);
    expect(await service.checkLimit("no-fault", 200)).to.deep.equal([]);
    expect(await service.checkLogouts(await cluster.connect(), "save", 100)).to.deep.equal([]);
    expect(await service.checkSchedule(1, 500)).to.deep.equal([]);
  });
});
