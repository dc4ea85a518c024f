import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import { holdBack } from "../support/held-requests.js";
import { failure, withFakeNodes } from "../support/help.js";

/** Resolves with the values of all leaders when the loop is over. */
async function follow(client: Client, onLeader: () => Promise<void> | void = () => {}): Promise<string[]> {
  const seen: string[] = [];
  for await (const leader of client.election("e").observe()) {
    seen.push(leader.text());
    await onLeader();
  }
  return seen;
}

describe("a loop over election.observe() when the program closes its client (C4)", () => {
  withFakeNodes();

  it("ends without an error while it waits for a change, in a namespace too", async () => {
    const { connect, state } = await fakeCluster();
    const client = await connect();
    await client.election("e").campaign("me");
    const loops = Promise.all([follow(client), follow(client.namespace("other/"))]);
    await until("both loops watch", () => state.watchers.length === 2);
    await client.close();
    expect(await loops).to.deep.equal([["me"], []]);
  });

  it("ends without an error while it reads the list of candidates", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const ranges = holdBack(cluster, Op.range);
    const loop = follow(client);
    await ranges.arrived(1);
    await client.close();
    expect(await loop).to.deep.equal([]);
  });

  it("ends without an error when its own body closes the client", async () => {
    const client = await (await fakeCluster()).connect();
    await client.election("e").campaign("me");
    expect(await follow(client, () => client.close())).to.deep.equal(["me"]);
  });

  it("fails with CLOSED when it begins after the close", async () => {
    const client = await (await fakeCluster()).connect();
    await client.close();
    await failure(follow(client), "CLOSED");
  });
});
