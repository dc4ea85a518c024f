import { compare, get, put } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { followingScript, refusal } from "./support/fake-node.js";
import { connected, failure, withFakeNodes } from "./support/help.js";

describe("read-only transactions", () => {
  withFakeNodes();

  it("are sent outside the session even beside writes, since an older node would count them in it (F3)", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("a", "1");
    const read = client
      .txn()
      .if(compare("a").version.equals(1))
      .then(get("a"))
      .else(get({ prefix: "" }));
    const [, { results, revision, succeeded }] = await Promise.all([
      client.put("b", "2"),
      read.commit(),
      client.put("c", "3"),
    ]);
    expect(succeeded).to.equal(true);
    expect(revision).to.be.within(1, 3);
    expect(results[0]?.kind === "get" && results[0].kv?.text()).to.equal("1");
    const frames = leader.frames.filter(({ requests }) => requests.some(({ op }) => op === Op.txn));
    expect(frames.map(({ session }) => session)).to.deep.equal([null]);
    // The request ids of writes are consecutive odd numbers, so the transaction has used none of them.
    const puts = leader.requests.filter(({ op }) => op === Op.put).map(({ requestId }) => requestId);
    expect(puts.map((number) => number - (puts[0] ?? 0))).to.deep.equal([0, 2, 4]);
    expect(state.sessions.size).to.equal(1);
  });

  it("need no session", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    await client.txn().then(get("a")).commit();
    expect(leader.requests.map(({ op }) => op)).to.deep.equal([Op.txn]);
  });

  it("are resent when their reply is lost, and never end with OUTCOME_UNKNOWN (C1)", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect({ sessions: false });
    const serve = state.script();
    // The first attempt loses its connection, the second is refused, and the third is served.
    leader.script = (request, node) => {
      leader.script = (again) => {
        leader.script = serve;
        return refusal(again, "OUTCOME_UNKNOWN", { retryable: false });
      };
      expect(request.op).to.equal(Op.txn);
      node.cut();
      return null;
    };
    expect(await client.txn().then(get("k")).commit()).to.include({ revision: 0, succeeded: true });
    expect(leader.requests.length).to.equal(3);
    expect(new Set(leader.requests.map(({ requestId }) => requestId)).size).to.equal(1);

    // Without any reply, the transaction ends as a read does: with TIMEOUT, or with CLOSED.
    leader.script = () => null;
    const late = failure(client.txn().then(get("k")).commit({ timeoutMs: 500 }), "TIMEOUT");
    await until("it has arrived", () => leader.requests.length === 4);
    leader.cut();
    await late;
    const before = leader.requests.length;
    const closed = failure(client.txn().then(get("k")).commit(), "CLOSED");
    await until("it has arrived", () => leader.requests.length > before);
    await client.close();
    await closed;
  });

  it("go to the node that serves gets, and to the leader if that node answers NOT_LEADER", async () => {
    const { leader, nodes, state } = await fakeCluster(2);
    const [, follower] = nodes;
    const client = await connected({ endpoints: [follower!.address] });
    const serve = state.script();
    follower!.script = (request, _node, origin) => serve(request, leader, origin);
    await client.txn().then(get("k")).commit();
    expect([leader.requests.length, follower!.requests.length]).to.deep.equal([0, 1]);
    follower!.script = followingScript();
    await client.txn().then(get("k")).commit();
    expect([leader.requests.length, follower!.requests.length]).to.deep.equal([1, 2]);
  });

  it("keep their session and their order when an appender sends them (F3)", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    const appender = client.appender();
    const both = await Promise.all([appender.append([get("k")]), appender.append([put("k", "1")])]);
    expect(both.map(({ revision }) => revision)).to.deep.equal([0, 1]);
    const batches = leader.frames.filter(({ requests }) => requests.some(({ op }) => op === Op.txn));
    expect(batches.every(({ session }) => session !== null)).to.equal(true);
    await appender.close();
  });
});
