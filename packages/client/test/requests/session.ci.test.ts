// A fake node answers with its `script`, and stays silent if that returns null. `serve` applies a request as usual, so
// calling it and returning null loses only the reply. `cut` drops the node's connections.
import { put } from "@raftkv/client";
import { byTier, clock, until } from "@raftkv/kit";
import { Op, encodeMembersNotice } from "@raftkv/protocol";
import type { ClientRequest } from "@raftkv/protocol";
import { expect } from "chai";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import { Session } from "../../dist/requests/session.js";
import { fakeCluster } from "../support/fake-cluster.js";
import { refusal } from "../support/fake-node.js";
import type { FakeNode } from "../support/fake-node.js";
import { failure, withFakeNodes } from "../support/help.js";

/** The first id that the fake cluster gives out. */
const SESSION_ID = 101;

/** Returns the operation code of each request. */
function ops(requests: readonly { readonly op: number }[]): number[] {
  return requests.map(({ op }) => op);
}

/** Returns a cluster of three with names for its followers. `electSuccessor` leaves the first leader untold. */
async function threeNodes() {
  const cluster = await fakeCluster(3);
  const [, successor, third] = cluster.nodes as [FakeNode, FakeNode, FakeNode];
  return {
    ...cluster,
    successor,
    electSuccessor: () => cluster.state.lead(successor, third),
    untilFollowerIsConnected: () =>
      until("a second node is connected", () => successor.connected + third.connected > 0),
  };
}

/** Resolves once the client has sent the requests that were made before. */
const requestsAreSent = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe("sessions (F3)", () => {
  withFakeNodes();

  it("the first write opens a session, and reads need none", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    await client.get("k");
    expect(ops(leader.requests)).to.deep.equal([Op.get]);
    await Promise.all([client.put("a", "1"), client.put("b", "2"), client.delete("c")]);
    await client.put("k", "v");
    expect(ops(leader.requests)).to.deep.equal([Op.get, Op.sessionOpen, Op.put, Op.put, Op.delete, Op.put]);
    const sessions = leader.frames.map(({ session }) => session?.session ?? null);
    expect(sessions).to.deep.equal([null, null, SESSION_ID, SESSION_ID]);
  });

  it("a write keeps its session beside reads in its frame, and after a refusal", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    await failure(client.put("k", "v", { lease: 999 }), "LEASE_NOT_FOUND");
    await Promise.all([client.get("k"), client.put("k", "v"), client.get("k")]);
    expect(leader.frames.map(({ session }) => session?.session ?? null)).to.deep.equal([
      null,
      SESSION_ID,
      SESSION_ID,
    ]);
  });

  it("a write whose answer was lost is sent again, and carried out once", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    leader.script = (request, node, origin) => {
      const reply = serve(request, node, origin);
      if (request.op !== Op.put) return reply;
      leader.script = serve;
      node.cut();
      return null;
    };
    expect(await client.put("k", "1")).to.deep.equal({ revision: 2 });
    expect(state.revision).to.equal(2);
    const [, first, second] = leader.requests.filter(({ op }) => op === Op.put);
    expect(second?.requestId).to.equal(first?.requestId);
  });

  it("a write whose answer was lost is applied once even if it is resent to a new leader", async () => {
    const { leader, state, connect, electSuccessor } = await threeNodes();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    leader.script = (request, node, origin) => {
      const reply = serve(request, node, origin);
      if (request.op !== Op.put) return reply;
      electSuccessor();
      void node.stop();
      return null;
    };
    expect(await client.put("k", "1")).to.deep.equal({ revision: 2 });
    expect(state.revision).to.equal(2);
  });

  it("requests leave a frozen leader as soon as another node announces a new one", async () => {
    const { leader, connect, electSuccessor, untilFollowerIsConnected } = await threeNodes();
    const client = await connect();
    await client.put("k", "0");
    await untilFollowerIsConnected();
    leader.freeze();
    const put = client.put("k", "1");
    const get = client.get("k");
    await requestsAreSent();
    electSuccessor();
    expect(await put).to.deep.equal({ revision: 2 });
    await get;
  });

  it("requests leave a frozen leader even if it is the client's only configured endpoint", async () => {
    const { leader, successor, connect, electSuccessor } = await threeNodes();
    const client = await connect({ endpoints: [leader.address] });
    await client.put("k", "0");
    leader.sendToAll(encodeMembersNotice([{ name: successor.name, client: successor.address }]));
    await until("a second node is connected", () => successor.connected > 0);
    leader.freeze();
    const [put, get] = [client.put("k", "1"), client.get("k")];
    await requestsAreSent();
    electSuccessor();
    expect(await put).to.deep.equal({ revision: 2 });
    await get;
    await client.get("k");
  });

  it("without sessions the write at the frozen leader is not sent again (C1)", async () => {
    const { leader, connect, electSuccessor, untilFollowerIsConnected } = await threeNodes();
    const client = await connect({ silenceTimeoutMs: 400, sessions: false });
    await client.put("k", "0");
    await untilFollowerIsConnected();
    leader.freeze();
    const put = failure(client.put("k", "1"), "OUTCOME_UNKNOWN");
    await requestsAreSent();
    electSuccessor();
    await client.put("other", "1");
    await put;
  });

  it("a write is resent after OUTCOME_UNKNOWN until the node returns its result", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    const serve = state.script();
    let unknown = 2;
    leader.script = (request, node, origin) => {
      const reply = serve(request, node, origin);
      if (request.op !== Op.put || unknown === 0) return reply;
      unknown -= 1;
      return refusal(request, "OUTCOME_UNKNOWN", { retryable: false });
    };
    expect(await client.put("k", "1")).to.deep.equal({ revision: 1 });
    expect(state.done.length).to.equal(1);
  });

  it("a write that waits for a retry after OUTCOME_UNKNOWN does not block other requests", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    let isTold = false;
    leader.script = (request, node, origin) => {
      if (request.op !== Op.put) return serve(request, node, origin);
      isTold = true;
      return refusal(request, "OUTCOME_UNKNOWN", { retryable: false, retryAfterMs: 10_000 });
    };
    const put = failure(client.put("k", "1", { timeoutMs: 1_000 }), "OUTCOME_UNKNOWN");
    await until("it is told", () => isTold);
    await client.delete("other", { timeoutMs: 5_000 });
    await put;
  });

  it("a write whose answer was lost ends with OUTCOME_UNKNOWN if all its retries are refused", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    leader.script = (request, node, origin) => {
      if (request.op !== Op.put) return serve(request, node, origin);
      leader.script = (again) => refusal(again, "OVERLOADED", { retryAfterMs: 10_000 });
      node.cut();
      return null;
    };
    const error = await failure(client.put("k", "1", { timeoutMs: 400 }), "OUTCOME_UNKNOWN");
    expect(error.cause).to.include({ code: "OVERLOADED" });
  });

  it("a write that is refused with OVERLOADED is resent with a new request id", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    leader.script = (request, node, origin) => {
      if (request.op !== Op.leaseGrant) return serve(request, node, origin);
      leader.script = serve;
      return refusal(request, "OVERLOADED", { retryAfterMs: 5 });
    };
    await client.lease({ ttlSeconds: 10 });
    const grants = leader.requests.filter(({ op }) => op === Op.leaseGrant);
    expect(new Set(grants.map(({ requestId }) => requestId)).size).to.equal(2);
  });

  it("a refused keep-alive does not make the cluster forget the result of an unanswered write (F3)", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect({ sessionTtlMs: 400 });
    await client.put("k", "0");
    const serve = state.script();
    let isRefused = false;
    leader.script = (request, node, origin) => {
      if (request.op === Op.sessionKeepAlive) {
        isRefused = true;
        return refusal(request, "OVERLOADED", { retryAfterMs: 5 });
      }
      const reply = serve(request, node, origin);
      return request.op === Op.put ? null : reply;
    };
    const put = client.put("k", "1");
    await until("it was refused", () => isRefused);
    leader.script = serve;
    leader.cut();
    expect(await put).to.deep.equal({ revision: 2 });
    expect(state.done.length).to.equal(2);
  });

  it("a write whose only attempt is refused with SESSION_EXPIRED is resent in a new session", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    state.expireSessions();
    const puts = await Promise.all([client.put("k", "1"), client.put("k", "2"), client.put("k", "3")]);
    expect(puts.map(({ revision }) => revision)).to.deep.equal([2, 3, 4]);
    expect(leader.requests.filter(({ op }) => op === Op.sessionOpen).length).to.equal(2);
    const numbers = leader.requests.filter(({ op }) => op === Op.put).map(({ requestId }) => requestId);
    // After the first put, each of the three was sent once in each session.
    expect(new Set(numbers).size, "no number is used in two sessions").to.equal(1 + 3 * 2);
  });

  it("a write whose answer was lost ends with OUTCOME_UNKNOWN if the session has expired", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    leader.script = (request, node, origin) => {
      if (request.op !== Op.put) return serve(request, node, origin);
      leader.script = serve;
      state.expireSessions();
      node.cut();
      return null;
    };
    const error = await failure(client.put("k", "1"), "OUTCOME_UNKNOWN");
    expect(error.cause).to.include({ code: "SESSION_EXPIRED" });
    expect(state.revision).to.equal(1);
    await client.put("k", "2");
    expect(state.revision).to.equal(2);
  });

  for (const isGone of [true, false]) {
    it(`a session unconfirmed for its TTL is checked before a write (${isGone ? "expired" : "alive"})`, async () => {
      const { leader, state, connect } = await fakeCluster();
      const client = await connect({ sessionTtlMs: 200 });
      const appender = client.appender();
      await appender.append([put("k", "0")]);
      clock.standStill(250);
      // As after a laptop's sleep, the connection is dead too, and the client has not noticed yet.
      leader.cut();
      if (isGone) state.expireSessions();
      await Promise.all([client.put("k", "1"), appender.append([put("k", "2")])]);
      expect(state.revision).to.equal(3);
      const opened = leader.requests.filter(({ op }) => op === Op.sessionOpen);
      expect(opened.length).to.equal(isGone ? 2 : 1);
    });
  }

  it("answeredBelow never passes a write that is still unanswered", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    await client.put("k", "0");
    const serve = state.script();
    const isSlow = (request: ClientRequest): boolean =>
      request.op === Op.put && Buffer.from(request.key).toString() === "slow";
    leader.script = (request, node, origin) => (isSlow(request) ? null : serve(request, node, origin));
    const slow = client.put("slow", "1");
    for (let i = 0; i < 5; i += 1) await client.put("k", String(i));
    const slowRequest = leader.requests.find(isSlow);
    const claimed = leader.frames.map(({ session }) => session?.answeredBelow ?? 0);
    expect(Math.max(...claimed)).to.equal(slowRequest?.requestId);
    leader.script = serve;
    leader.cut();
    await slow;
    await client.put("k", "last");
    expect(leader.frames.at(-1)?.session?.answeredBelow).to.be.greaterThan(slowRequest!.requestId);
  });

  it("the session of a lease's holder is kept alive, and is closed with the client", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect({ sessionTtlMs: 100 });
    await client.lease({ ttlSeconds: 60 });
    await until("it is kept alive", () => leader.requests.some(({ op }) => op === Op.sessionKeepAlive));
    expect(state.sessions.size).to.equal(1);
    await client.close();
    await until("it is gone", () => state.sessions.size === 0);
  });

  it("heardAt is the latest start of an answered write (dueAt - timeoutMs), not the time of the answer", () => {
    const session = new Session(1, 60_000, 100);
    function heardAtAfterAnswerTo(startedAt: number): number {
      session.heard({ dueAt: startedAt + 3_000, timeoutMs: 3_000 } as PendingRequest);
      return session.heardAt;
    }
    expect(heardAtAfterAnswerTo(2_000)).to.equal(2_000);
    expect(heardAtAfterAnswerTo(1_000)).to.equal(2_000);
    expect(heardAtAfterAnswerTo(3_000)).to.equal(3_000);
  });

  it("a write fails with the node's error if no session can be opened", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    leader.script = (request) => refusal(request, "INVALID_ARGUMENT", { retryable: false });
    await failure(client.put("k", "v"), "INVALID_ARGUMENT");
    leader.script = (request) => refusal(request, "NO_SPACE", { retryAfterMs: 10_000 });
    await failure(client.put("k", "v", { timeoutMs: 50 }), "NO_SPACE");
  });

  it("request ids stay within 16,384 of answeredBelow, the span that the cluster remembers", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    await Promise.all(Array.from({ length: byTier(20_000, 50_000) }, (_, i) => client.put(`k${i}`, "")));
    for (const { session, requests } of leader.frames) {
      if (session === null) continue;
      const highest = Math.max(...requests.map(({ requestId }) => requestId));
      expect(highest - session.answeredBelow).to.be.below(16_384);
    }
  });
});
