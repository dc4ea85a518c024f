import { connect } from "@raftkv/client";
import { PATIENCE_MS, clock, until } from "@raftkv/kit";
import { Op, PROTOCOL_VERSION_MAX, decodeHelloAnswer, answerHello, DEFAULT_LIMITS } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { expect } from "chai";
import { FakeNode, followingScript, refusal, servingScript } from "../support/fake-node.js";
import type { Script } from "../support/fake-node.js";
import {
  blackHole,
  connected,
  deadAddress,
  failure,
  refusedByAll,
  slowLink,
  withFakeNodes,
} from "../support/help.js";

/** Starts a node that leads a cluster of its own. */
async function lone(options: { name?: string; clusterId?: string } = {}): Promise<FakeNode> {
  const node = await FakeNode.start({ ...options, script: servingScript() });
  node.leader = node.asLeader(1);
  return node;
}

describe("a client and its endpoints", () => {
  withFakeNodes();

  it("connects if two endpoints refuse connections and the third is alive", async () => {
    const node = await lone();
    const client = await connected({ endpoints: [await deadAddress(), await deadAddress(), node.address] });
    expect(await client.put("k", "v")).to.deep.equal({ revision: 1 });
  });

  it("connects to a live endpoint without waiting for two silent ones to time out", async () => {
    const node = await lone();
    const holes = [await blackHole(), await blackHole()];
    const endpoints = [...holes.map((hole) => hole.address), node.address];
    // A dial's timeout is longer than that of `connect`, so only dialling in parallel can succeed.
    const options = { endpoints, timeoutMs: 2_000, connectTimeoutMs: PATIENCE_MS, headStartMs: 20 };
    const startMs = clock.nowMs;
    // A client that names its cluster dials one endpoint after another, in a random order. Any other dials all at once.
    for (const clusterId of [undefined, ...Array<string>(6).fill(node.clusterId)])
      await (await connected({ ...options, clusterId })).put("k", "v");
    expect(clock.nowMs - startMs).to.be.below(options.timeoutMs);
  });

  it("fails with UNAVAILABLE and each endpoint's error if all refuse connections", async () => {
    const endpoints = [await deadAddress(), await deadAddress(), await deadAddress()];
    const error = await refusedByAll({ endpoints }, 150);
    expect(error).to.include({ retryable: true, outcomeKnown: true, exitCode: 3 });
    expect(error.endpoints.map((report) => report.address)).to.have.members(endpoints);
    for (const { said } of error.endpoints) expect(said).to.include("ECONNREFUSED");
  });

  it("fails with UNAVAILABLE and reports the missing welcome if all endpoints are silent", async () => {
    const hole = await blackHole();
    const error = await refusedByAll({ endpoints: [hole.address], connectTimeoutMs: 50 }, 200);
    expect(error.endpoints[0]?.said).to.equal("no welcome within 50 ms");
    expect(hole.taken()).to.be.greaterThan(1);
  });

  it("finds a node that starts while connect() waits", async () => {
    const address = await deadAddress();
    const connecting = connected({ endpoints: [address] });
    const node = await FakeNode.start({ script: servingScript(), port: Number(address.split(":")[1]) });
    node.leader = node.asLeader(1);
    await (await connecting).put("k", "v");
  });

  it("backs off from an endpoint that keeps failing", async () => {
    const node = await FakeNode.start({ answer: () => "garbage" });
    await refusedByAll({ endpoints: [node.address] }, 500);
    expect(node.dialled).to.be.within(2, 12);
  });

  it("tries the next node for a serializable get if one, such as a witness, cannot serve it", async () => {
    const witness = await FakeNode.start({ script: (request) => refusal(request, "UNAVAILABLE") });
    const data = await FakeNode.start({ name: "n2", script: servingScript() });
    const client = await connected({ endpoints: [witness.address, data.address] });
    await until("both are connected", () => witness.connected > 0 && data.connected > 0);
    expect(await client.get("k", { consistency: "serializable" })).to.equal(null);
  });

  it("keeps a slow connection on which one reply takes longer than silenceTimeoutMs", async () => {
    const node = await lone();
    const address = await slowLink(node.address, 16 * 1024);
    const client = await connected({ endpoints: [address], silenceTimeoutMs: 150 });
    const value = Buffer.alloc(1_000_000, 7);
    await client.put("k", value);
    expect((await client.get("k"))?.value.length).to.equal(value.length);
  });

  it("connects without a leader and gets serializable reads, while a put ends with UNAVAILABLE", async () => {
    const serve = servingScript();
    const script: Script = (request, self, origin) =>
      request.op === Op.get
        ? serve(request, self, origin)
        : refusal(request, "NOT_LEADER", { retryAfterMs: 10_000 });
    const node = await FakeNode.start({ script });
    const other = await FakeNode.start({ name: "n2", script });
    const client = await connected({ endpoints: [node.address, other.address] });
    expect(await client.get("k", { consistency: "serializable" })).to.equal(null);
    const error = await failure(client.put("k", "v", { timeoutMs: 500 }), "UNAVAILABLE");
    expect(error.message).to.include("NOT_LEADER");
  });

  it("reconnects after a lost connection without waiting for a request", async () => {
    const node = await lone();
    const client = await connected({ endpoints: [node.address] });
    for (let round = 1; round <= 3; round += 1) {
      node.cut();
      await until("it is connected again", () => node.dialled === round + 1 && node.connected === 1);
    }
    await client.put("k", "v");
  });

  it("gives up a frozen node after silenceTimeoutMs", async () => {
    const node = await lone();
    const other = await FakeNode.start({ name: "n2", leader: node.leader, script: followingScript() });
    const client = await connected({
      endpoints: [node.address, other.address],
      silenceTimeoutMs: 100,
    });
    await client.put("k", "v");
    node.freeze();
    other.script = servingScript();
    const put = failure(client.put("k", "v"), "OUTCOME_UNKNOWN");
    const get = client.get("k");
    other.leader = other.asLeader(2);
    expect((await put).cause).to.include({ code: "UNAVAILABLE" });
    expect(await get).to.equal(null);
    await client.put("k", "v");
    expect(other.requests.length).to.equal(2);
  });

  it("does not count its own blocked event loop as the node's silence", async () => {
    const node = await lone();
    const client = await connected({ endpoints: [node.address], silenceTimeoutMs: 40 });
    for (let round = 0; round < 5; round += 1) {
      // The last reply's bytes count as a sign of life at the next check, which must therefore come before the stall.
      await delay(12);
      clock.standStill(100);
      await client.put("k", "v");
    }
    expect(node.dialled).to.equal(1);
  });

  it("keeps an idle connection alive with pings", async () => {
    const node = await lone();
    const client = await connected({ endpoints: [node.address], silenceTimeoutMs: 160 });
    await until("several silence timeouts went by", () => node.pings >= 8);
    expect(node.dialled).to.equal(1);
    await client.put("k", "v");
  });
});

describe("the handshake", () => {
  withFakeNodes();

  it("a node of another cluster than the wanted one is refused with both ids (R25)", async () => {
    const node = await lone();
    const error = await failure(
      connect({ endpoints: [node.address], clusterId: "cluster-b" }),
      "WRONG_CLUSTER",
    );
    expect(error.message).to.include("cluster-a").and.to.include("cluster-b");
    await connected({ endpoints: [node.address], clusterId: "cluster-a" });
  });

  it("the first node fixes the cluster id, and a leader hint to another cluster gets no requests", async () => {
    const node = await lone();
    const stranger = await lone({ name: "s1", clusterId: "cluster-b" });
    const client = await connected({ endpoints: [node.address] });
    node.notice(stranger.asLeader(9));
    await until("the stranger was asked", () => stranger.hellos.length > 0);
    expect(stranger.hellos[0]?.clusterId).to.equal("cluster-a");
    await client.put("k", "v");
    expect(stranger.requests).to.deep.equal([]);
  });

  it("connect() fails with UNSUPPORTED_VERSION, naming both ranges, if no version is shared", async () => {
    const node = await FakeNode.start({
      // Rewriting the hello simulates a future node that no longer speaks any of this client's versions.
      answer: (hello) => answerHello({ ...hello, versionMin: 0, versionMax: 0 }, identity).bytes,
    });
    const error = await failure(connect({ endpoints: [node.address] }), "UNSUPPORTED_VERSION");
    expect(error.message).to.match(new RegExp(`versions 0 to 0.*speaks 7 to ${PROTOCOL_VERSION_MAX}`));
  });

  it("a node whose frames are larger than maxFrameBytes is not used", async () => {
    const node = await lone();
    const error = await refusedByAll({ endpoints: [node.address], maxFrameBytes: 1_000_000 }, 100);
    expect(error.endpoints[0]?.said).to.include("maxFrameBytes is 1000000");
  });

  for (const [what, bytes] of Object.entries({
    "random bytes": Buffer.from("c1ffee00c0de", "hex"),
    nothing: Buffer.alloc(0),
    text: "hello",
    "a welcome cut short": Buffer.from("96a67261", "hex"),
    "another protocol's array": Buffer.from("93a568656c6c6f0102", "hex"),
    "a version that was not offered": Buffer.from(
      "97a67261 66746b76 c363a161 a162c094010101ff".replaceAll(" ", ""),
      "hex",
    ),
  })) {
    it(`a node that greets with ${what} is cut off and reported (C6)`, async () => {
      const node = await FakeNode.start({ answer: () => bytes });
      const error = await refusedByAll({ endpoints: [node.address] }, 100);
      expect(error.endpoints[0]?.said).to.not.equal("no answer yet");
      expect(node.hellos[0]?.versionMax).to.equal(PROTOCOL_VERSION_MAX);
    });
  }

  it("the identity fixture yields a valid welcome, so the refusals above have the intended cause", () => {
    const hello = { versionMin: 7, versionMax: 7, clusterId: null, clientName: "x" };
    expect(decodeHelloAnswer(answerHello(hello, identity).bytes)).to.include({ accepted: true });
  });
});

const identity = {
  clusterId: "cluster-a",
  nodeName: "n1",
  leader: null,
  limits: DEFAULT_LIMITS,
  members: [],
};
