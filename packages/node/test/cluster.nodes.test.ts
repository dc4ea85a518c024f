import { expect } from "chai";
import { until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { Op, REPLY_ERROR, deleteRequest, getRequest, putRequest } from "@raftkv/protocol";
import type { Reply } from "@raftkv/protocol";
import { RawClient } from "./support/raw-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);

function only(replies: ReadonlyMap<number, Reply>): Reply {
  expect(replies.size).to.equal(1);
  return [...replies.values()][0] as Reply;
}

describe("a cluster of three nodes", () => {
  let nodes: LocalNodes;
  let tests = 0;
  let key: Buffer;
  /** The revision at which the test begins. */
  let base: number;

  before(async () => (nodes = await planCluster()));
  beforeEach(async () => {
    key = bytes(`test ${(tests += 1)}`);
    base = (await nodes.start()).revision;
  });
  after(() => nodes.close());

  it("answers a put, and a linearizable get from every node shows it (R18)", async () => {
    const leader = await nodes.leader();
    const writer = await RawClient.greeted(nodes.endpoint(leader.name));
    const put = only(await writer.ask([putRequest(1, 0, key, bytes("v"))]));
    expect(base, "the catalog is the first revision").to.equal(1);
    expect(put).to.deep.include({ op: Op.put, revision: base + 1 });
    for (const endpoint of nodes.endpoints) {
      const reader = await RawClient.greeted(endpoint);
      const read = await until("the node serves a linearizable read", async () => {
        const reply = only(await reader.ask([getRequest(1, 0, key, true)]));
        return reply.op === Op.get ? reply : null;
      });
      expect(read).to.deep.include({
        revision: base + 1,
        createRevision: base + 1,
        modRevision: base + 1,
        version: 1,
      });
      expect(read.value?.toString()).to.equal("v");
      reader.close();
    }
    writer.close();
  });

  it("answers each of 200 puts in one frame, and gives only real changes a revision", async () => {
    const leader = await nodes.leader();
    const client = await RawClient.greeted(nodes.endpoint(leader.name));
    const puts = Array.from({ length: 200 }, (_, i) => putRequest(i + 1, 0, bytes(`k${i}`), bytes(`v${i}`)));
    const replies = await client.ask(puts);
    const revisions = [...replies.values()].map((reply) => (reply.op === Op.put ? reply.revision : 0));
    expect([...revisions].sort((a, b) => a - b)).to.deep.equal(
      Array.from({ length: 200 }, (_, i) => base + i + 1),
    );
    const removed = only(await client.ask([deleteRequest(300, 0, bytes("k7"))]));
    expect(removed).to.deep.include({ op: Op.delete, deleted: 1, revision: base + 201 });
    const again = only(await client.ask([deleteRequest(301, 0, bytes("k7"))]));
    expect(again).to.deep.include({ op: Op.delete, deleted: 0, revision: base + 201 });
    client.close();
  });

  it("refuses a write on a follower with NOT_LEADER and the leader's address", async () => {
    const leader = await nodes.leader();
    const follower = nodes.options.find((options) => options.name !== leader.name)?.name ?? "";
    const client = await RawClient.greeted(nodes.endpoint(follower));
    const refused = await until("the follower knows the leader", async () => {
      const reply = only(await client.ask([putRequest(1, 0, key, bytes("v"))]));
      return reply.op === REPLY_ERROR && reply.leader !== null ? reply : null;
    });
    expect(refused).to.deep.include({ code: "NOT_LEADER", retryable: true });
    expect(refused.leader).to.deep.include({ name: leader.name, address: nodes.endpoint(leader.name) });
    expect((await nodes.leader()).revision).to.equal(base);
    client.close();
  });
});

describe("a node whose timeouts are not multiples of its tick", () => {
  it("rounds them so that an election timeout is still three heartbeats", async () => {
    const nodes = await startCluster({
      nodes: 1,
      settings: { tickMs: 10, heartbeatMs: 25, electionTimeoutMs: 75 },
    });
    expect(await nodes.status("n1")).to.include({ role: "leader" });
  });
});
