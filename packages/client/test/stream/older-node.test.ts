import { append, increment, put } from "@raftkv/client";
import { expiringKeysAt } from "@raftkv/client/internal";
import { DEFAULT_LIMITS, Op, answerHello, streamChangeReply } from "@raftkv/protocol";
import { expect } from "chai";
import { FakeNode } from "../support/fake-node.js";
import { FakeState } from "../support/fake-state.js";
import { connected, failure, withFakeNodes } from "../support/help.js";
import { all, numbered, seqs } from "../support/real-cluster.js";

describe("a node of protocol version 2", () => {
  withFakeNodes();

  it("is sent no stream, counter or TTL request, and those calls end with NOT_UPGRADED", async () => {
    const node: FakeNode = await FakeNode.start({
      answer: (hello) => {
        const identity = { clusterId: node.clusterId, nodeName: node.name, leader: node.leader, members: [] };
        return answerHello({ ...hello, versionMax: 2 }, { ...identity, limits: DEFAULT_LIMITS }).bytes;
      },
    });
    new FakeState().lead(node);
    const client = (await connected({ endpoints: [node.address], sessions: true })).namespace("a/");
    const stream = client.stream("s");
    const calls = [
      () => client.increment("n"),
      () => client.put("k", "v", { ttlSeconds: 1 }),
      () => client.appender().append([put("k", "v", { ttlSeconds: 1 })]),
      () => client.txn().else(increment("n")).commit(),
      () =>
        client
          .txn()
          .then(append("s", numbered(0, 1)))
          .commit(),
      () => stream.writer().append(numbered(0, 1)),
      () => stream.create(),
      () => seqs(stream, { follow: true }),
      () => all(client.streams()),
      () => all(client.expiringKeys()),
    ];
    for (const call of calls) await failure(call(), "NOT_UPGRADED");
    expect(node.requests.filter(({ op }) => op !== Op.sessionOpen)).to.deep.equal([]);
  });
});

describe("a node of protocol version 3", () => {
  withFakeNodes();

  it("is not asked for a key's time to live, nor to grant the access type append", async () => {
    const node: FakeNode = await FakeNode.start({
      answer: (hello) => {
        const identity = { clusterId: node.clusterId, nodeName: node.name, leader: node.leader, members: [] };
        return answerHello({ ...hello, versionMax: 3 }, { ...identity, limits: DEFAULT_LIMITS }).bytes;
      },
    });
    new FakeState().lead(node);
    const client = (await connected({ endpoints: [node.address] })).namespace("a/");
    await failure(client.timeToLive("k"), "NOT_UPGRADED");
    await failure(client.auth.allow("role", "append", { prefix: "s" }), "NOT_UPGRADED");
    expect(node.requests.filter(({ op }) => op !== Op.sessionOpen)).to.deep.equal([]);
  });
});

describe("a node of protocol version 4", () => {
  withFakeNodes();

  it("is not asked for the expiring keys of a past revision", async () => {
    const node: FakeNode = await FakeNode.start({
      answer: (hello) => {
        const identity = { clusterId: node.clusterId, nodeName: node.name, leader: node.leader, members: [] };
        return answerHello({ ...hello, versionMax: 4 }, { ...identity, limits: DEFAULT_LIMITS }).bytes;
      },
    });
    new FakeState().lead(node);
    const client = await connected({ endpoints: [node.address] });
    await failure(
      all(expiringKeysAt(client, { start: Buffer.of(0), end: null }, { revision: 1 })),
      "NOT_UPGRADED",
    );
    expect(node.requests).to.deep.equal([]);
  });
});

describe("a node whose answer to a change of a stream names no stream", () => {
  withFakeNodes();

  it("makes the call end with PROTOCOL", async () => {
    const node = await FakeNode.start();
    new FakeState().lead(node);
    const { script } = node;
    node.script = (request, ...rest) =>
      request.op === Op.streamChange
        ? streamChangeReply(request.requestId, 1, { existed: true, stream: null })
        : script(request, ...rest);
    const client = await connected({ endpoints: [node.address] });
    const error = await failure(client.stream("s").trim(1), "PROTOCOL");
    expect(error.message).to.include("names no stream");
  });
});
