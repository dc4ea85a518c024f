import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { codeOf } from "../support/code-of.js";

/** Where nobody is. */
async function nowhere(): Promise<string> {
  const [port = 0] = await freePorts(1);
  return `127.0.0.1:${port}`;
}

describe("a running member whose address is changed (R21)", () => {
  let nodes: LocalNodes;
  let client: Client;

  /** Returns who leads. */
  async function start(count: number): Promise<string> {
    nodes = await startCluster({ nodes: count });
    client = await nodes.connect();
    return (await nodes.leader()).name;
  }

  /** The node runs at `peer` from now on, with the data that it has. */
  async function move(name: string, peer: string): Promise<void> {
    await nodes.stop(name);
    const address = { host: "127.0.0.1", port: Number(peer.split(":")[1]) };
    nodes.change(name, { listenPeer: address, advertisePeer: address });
    await nodes.launch(name);
  }

  async function follows(name: string): Promise<void> {
    const put = (): Promise<{ revision: number } | null> => client.put("k", name).catch(() => null);
    const { revision } = await until("a put is answered", put);
    await until(`${name} has it`, async () => {
      const status = await nodes.status(name);
      return status.revision >= revision;
    });
  }

  it("leads on if it is the leader: the others reach it where it is until it answers at the new address", async () => {
    const leader = await start(3);
    const { term } = await nodes.leader();
    const peer = await nowhere();
    await client.members.update(leader, { peer });
    expect(await codeOf(client.put("k", "v"))).to.equal("none");
    expect(await nodes.leader()).to.include({ name: leader, term });
    await move(leader, peer);
    await follows(leader);
  });

  it("is still there when the address was mistyped, so that it can be corrected: of two both are needed", async () => {
    const follower = (await start(2)) === "n1" ? "n2" : "n1";
    await client.members.update(follower, { peer: await nowhere() });
    expect(await codeOf(client.put("k", "v"))).to.equal("none");
    // It is found again also where it was.
    await nodes.stop(follower);
    await nodes.launch(follower);
    await follows(follower);
    const peer = await nowhere();
    await client.members.update(follower, { peer });
    await move(follower, peer);
    await follows(follower);
  });
});
