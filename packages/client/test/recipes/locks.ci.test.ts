// Each holder or waiter of a lock has a key, its "place" in the line. The fake leader answers with its `script`, and
// stays silent if that returns null.
import { mock } from "node:test";
import type { Client, Lock } from "@raftkv/client";
import { clock, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { expect } from "chai";
import { getEventListeners } from "node:events";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeCluster } from "../support/fake-cluster.js";
import { refusal } from "../support/fake-node.js";
import { failure, withFakeNodes } from "../support/help.js";

/** Makes the leader refuse all requests with UNAVAILABLE. The returned function lets it serve again, in a new term. */
function outage({ leader, state }: FakeCluster): () => void {
  leader.script = (request) => refusal(request, "UNAVAILABLE", { retryAfterMs: 10_000 });
  return () => state.lead(leader);
}

/** During an outage, resolves once all earlier requests of `client` have timed out. */
async function timedOut(client: Client): Promise<void> {
  await failure(client.put("k", "v"), "UNAVAILABLE");
}

/** Returns a copy of a reply that answers another request. The request's id is a reply's first field. */
function withRequestId(reply: WireReply, requestId: number): WireReply {
  return Object.assign([], reply, [requestId]);
}

describe("waiting for a lock", () => {
  withFakeNodes();

  it("continues through an outage that is longer than the client's request timeout", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connectImpatient();
    const endOutage = outage(cluster);
    const waiting = client.lock("job");
    await timedOut(client);
    endOutage();
    await (await waiting).release();
    expect(cluster.state.keys.size).to.equal(0);
  });

  it("keeps its place in line through an outage that is longer than its lease's TTL", async () => {
    const cluster = await fakeCluster();
    const { state } = cluster;
    const [holder, client] = [await cluster.connect(), await cluster.connectImpatient()];
    const held = await holder.lock("job");
    const waiting = client.lock("job", { ttlSeconds: 0.3 });
    await until("it has its place", () => state.keys.size === 2);
    const token = state.revision;
    // This lease outlasts the waiter's, so its loss shows that the client has given up the waiter's lease too.
    const other = await client.lease({ ttlSeconds: 1 });
    const endOutage = outage(cluster);
    await until("its lease is lost", () => other.signal.aborted);
    endOutage();
    await held.release();
    const lock = await waiting;
    expect(lock.token).to.equal(token);
    expect(lock.signal.aborted).to.equal(false);
  });

  it("joins the line again when its lease was revoked", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const held = await client.lock("job");
    const waiting = client.lock("job", { ttlSeconds: 0.3 });
    await until("it has its place", () => state.keys.size === 2);
    const [, lease] = state.leases.keys();
    state.endLease(lease!);
    await until("it has another one", () => state.keys.size === 2);
    expect([...state.leases.keys()]).not.to.include(lease);
    await held.release();
    expect((await waiting).signal.aborted).to.equal(false);
  });

  it("joins the line again when its key was deleted", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const held = await client.lock("job");
    const waiting = client.lock("job");
    await until("it has its place", () => state.keys.size === 2);
    const { entries } = await client.getRange({ prefix: "job/" });
    const place = entries.find(({ key }) => key !== held.key);
    await client.delete(place?.key ?? "");
    await held.release();
    const lock = await waiting;
    expect(lock.key).to.equal(place?.key);
    expect(lock.token).to.be.greaterThan(place?.createRevision ?? Infinity);
  });

  it("creates only one key even if the reply to its joining transaction is lost", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect({ sessions: false });
    const serve = state.script();
    leader.script = (request, node, origin) => {
      const reply = serve(request, node, origin);
      if (request.op !== Op.txn) return reply;
      leader.script = serve;
      node.cut();
      return null;
    };
    const lock = await client.lock("job");
    expect(leader.requests.filter(({ op }) => op === Op.txn).length).to.equal(2);
    expect([...state.keys.keys()]).to.deep.equal([lock.key]);
    expect(lock.token).to.equal(1);
    await lock.release();
    expect(state.keys.size).to.equal(0);
  });

  /**
   * Asks for a free lock, and calls `act` after the reply that shows it as free has arrived, but before the waiter sees
   * it. That reply is sent in one frame with the reply to a get, whose caller acts.
   */
  async function lockAround(
    { connect, leader, state }: FakeCluster,
    act: () => void,
    signal?: AbortSignal,
  ): Promise<Lock> {
    const client = await connect();
    const serve = state.script();
    const free: { reply: WireReply | null } = { reply: null };
    leader.script = (request, node, origin) => {
      const reply = serve(request, node, origin);
      if (request.op === Op.range) {
        free.reply = reply;
        return null;
      }
      if (request.op !== Op.get || reply === null || free.reply === null) return reply;
      leader.script = serve;
      node.sendReplies([reply, free.reply]);
      return null;
    };
    const waiting = client.lock("job", { ttlSeconds: 0.5, signal });
    await until("it is asked who has it", () => free.reply !== null);
    await client.get("k").then(act);
    return waiting;
  }

  it("does not return a lock whose lease ran out while the process was suspended", async () => {
    const cluster = await fakeCluster();
    const { state } = cluster;
    const lock = await lockAround(cluster, () => {
      // A process can be suspended at any instant, so no timer may get the chance to report the loss.
      clock.nowMs += 600;
      for (const lease of state.leases.keys()) state.endLease(lease);
    });
    expect(lock.remainingMs).to.be.above(0);
    expect(await (await cluster.connect()).lock("job", { wait: false }), "a second holder").to.equal(null);
    expect(lock.signal.aborted).to.equal(false);
  });

  it("leaves the line if it is aborted just as its turn has come", async () => {
    const cluster = await fakeCluster();
    const stop = new AbortController();
    const outcome = await lockAround(cluster, () => stop.abort(), stop.signal).catch(
      (error: unknown) => error,
    );
    expect(outcome).to.equal(stop.signal.reason);
    expect(cluster.state.keys.size).to.equal(0);
  });

  it("ignores a stale read of the line from before it joined (C22)", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    const serve = state.script();
    // The reply to a read of the empty line is recorded, and replayed for the lock's first read.
    const staleReplies: WireReply[] = [];
    leader.script = (request, node, origin) => {
      const reply = serve(request, node, origin);
      if (request.op === Op.range && reply !== null) staleReplies.push(reply);
      return reply;
    };
    await client.getRange({ prefix: "job/" });
    expect(staleReplies).to.have.length(1);
    leader.script = (request, node, origin) => {
      const stale = request.op === Op.range ? staleReplies.pop() : undefined;
      return stale === undefined ? serve(request, node, origin) : withRequestId(stale, request.requestId);
    };
    await client.lock("job");
    expect(staleReplies).to.deep.equal([]);
    const joins = leader.requests.filter(({ op }) => op === Op.txn);
    expect(joins).to.have.length(1);
  });

  it("leaves no listener on its signal, which may live as long as the process", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const { signal } = new AbortController();
    // Node.js keeps every signal that `AbortSignal.any` has derived, for as long as its source lives.
    const derive = mock.method(AbortSignal, "any");
    await client.withLock("job", () => {}, { signal }).finally(() => derive.mock.restore());
    expect(derive.mock.calls.flatMap((call) => call.arguments[0])).not.to.include(signal);
    expect(getEventListeners(signal, "abort")).to.deep.equal([]);
  });

  it("does not claim that the lock is held if it times out before the cluster has answered", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    cluster.leader.script = () => null;
    const late = await failure(client.lock("job", { timeoutMs: 100 }), "TIMEOUT");
    expect(late.message).to.match(/ within 100 ms: the queue of waiters could not be read$/);
  });

  it("removes its key after an abort during an outage, and names the outage in a TIMEOUT", async () => {
    const cluster = await fakeCluster();
    const { state } = cluster;
    const [holder, client] = [await cluster.connect(), await cluster.connectImpatient()];
    await holder.lock("job");
    const stop = new AbortController();
    const aborted = client.lock("job", { signal: stop.signal }).catch((error: unknown) => error);
    await until("it has its place", () => state.keys.size === 2);
    const endOutage = outage(cluster);
    stop.abort(new Error("enough"));
    expect(await aborted).to.equal(stop.signal.reason);
    await timedOut(client);
    const late = await failure(client.lock("other", { timeoutMs: 1_500 }), "TIMEOUT");
    expect(late.message).to.match(/^lock "other" was not free within \d+00 ms: no node could serve/);
    endOutage();
    await until("its place is gone", () => state.keys.size === 1);
  });
});

describe("a lock", () => {
  withFakeNodes();

  it("is null with wait: false if somebody holds it, and nothing is written", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const held = await client.lock("job", { wait: false });
    expect(held).not.to.equal(null);
    const { revision } = state;
    expect(await client.lock("job", { wait: false })).to.equal(null);
    expect(state.revision, "nothing was written").to.equal(revision);
    await held?.release();
    const again = await client.lock("job", { wait: false });
    expect(again?.token).to.be.greaterThan(held?.token ?? Infinity);
  });

  it("fails with UNAVAILABLE with wait: false during an outage", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connectImpatient();
    outage(cluster);
    await failure(client.lock("job", { wait: false }), "UNAVAILABLE");
  });

  it("can be released after it was lost, so that a finally block does not hide the work's own error", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const lock = await client.lock("job", { ttlSeconds: 0.1 });
    for (const lease of state.leases.keys()) state.endLease(lease);
    await until("it is known", () => lock.signal.aborted);
    const work = async (): Promise<never> => {
      try {
        throw new Error("of the work");
      } finally {
        await lock.release();
      }
    };
    expect(await work().catch((error: unknown) => error)).to.include({ message: "of the work" });
  });

  it("is held by withLock() during the work, and released whether the work returns or throws", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const order: string[] = [];
    const work = (name: string) => async (lock: Lock) => {
      order.push(`${name} begins`);
      expect(lock.signal.aborted).to.equal(false);
      await client.get("k");
      order.push(`${name} ends`);
      if (name === "a") throw new Error("of a");
      return name;
    };
    const [a, b] = await Promise.allSettled([
      client.withLock("job", work("a")),
      client.withLock("job", work("b")),
    ]);
    expect(order.slice(0, 2).join(), "one at a time").to.be.oneOf(["a begins,a ends", "b begins,b ends"]);
    expect(a).to.have.nested.property("reason.message", "of a");
    expect(b).to.have.property("value", "b");
    expect(state.keys.size).to.equal(0);
  });
});

describe("an election", () => {
  withFakeNodes();

  it("has one leader at a time, with growing tokens, and leader() returns the current one", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const [anna, bert] = [client.election("boss"), client.election("boss")];
    expect(await bert.leader()).to.equal(null);
    const first = await anna.campaign("anna");
    const second = bert.campaign("bert");
    expect((await bert.leader())?.text()).to.equal("anna");

    await anna.proclaim("anna, elsewhere");
    const leader = await bert.leader();
    expect(leader?.text()).to.equal("anna, elsewhere");
    expect([leader?.key, leader?.createRevision]).to.deep.equal([first.key, first.token]);
    await failure(anna.campaign("twice"), "INVALID_ARGUMENT");

    await anna.resign();
    const { signal, token } = await second;
    expect(token).to.be.greaterThan(first.token);
    expect(signal.aborted).to.equal(false);
    expect((await anna.leader())?.text()).to.equal("bert");
    await failure(anna.proclaim("late"), "LEASE_NOT_FOUND");

    // Resigning a second time does no harm.
    await anna.resign();
    await bert.resign();
    await anna.campaign("anna again");
    expect((await bert.leader())?.text()).to.equal("anna again");
  });

  it("is observed without a gap and in its order, over broken connections and a compaction", async () => {
    const { state, leader, connect } = await fakeCluster();
    const [client, observer] = [await connect(), await connect()];
    const seen: string[] = [];
    const tokens: number[] = [];
    const observe = async (): Promise<void> => {
      for await (const kv of observer.election("boss").observe()) {
        seen.push(kv.text());
        tokens.push(kv.createRevision);
        if (seen.length === 5) break;
      }
    };
    const observing = observe();
    const [anna, bert] = [client.election("boss"), client.election("boss")];
    await anna.campaign("anna");
    await until("she is seen", () => seen.length === 1);
    const second = bert.campaign("bert");
    await anna.proclaim("anna 2");
    await until("that is seen", () => seen.length === 2);
    leader.cut();
    await anna.resign();
    await second;
    await until("he is seen", () => seen.length === 3);
    // The observer's pending events are compacted while it is disconnected, so it resumes with the current leader.
    state.watchers = [];
    await bert.proclaim("bert 2");
    await bert.proclaim("bert 3");
    state.compact(state.revision);
    leader.cut();
    await until("that is seen", () => seen.length === 4);
    await bert.resign();
    await anna.campaign("anna 3");
    await observing;
    expect(seen).to.deep.equal(["anna", "anna 2", "bert", "bert 3", "anna 3"]);
    expect(tokens).to.deep.equal(tokens.toSorted((a, b) => a - b));
    await until("the node serves no watch", () => state.watchers.length === 0);
  });
});
