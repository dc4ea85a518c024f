// `standStill` suspends the process. The code after it runs before any timer.
import { clock } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { delay, setTimeout } from "@raftkv/base/timers";
import { expect } from "chai";
import { giveUpAfter } from "../dist/base/give-up.js";
import { fakeCluster } from "./support/fake-cluster.js";
import { FakeNode, refusal } from "./support/fake-node.js";
import { holdBack } from "./support/held-requests.js";
import { connected, failure, slowLink, withFakeNodes } from "./support/help.js";

/** A renewal is due after 1 s, and the lease counts as lost after 2.7 s. */
const TTL = { ttlSeconds: 3 };

describe("the deadlines of a client whose process stands still", () => {
  withFakeNodes();

  it("can be canceled until the sockets have been read", async () => {
    const expired: string[] = [];
    giveUpAfter(10, () => expired.push("kept"));
    const cancel = giveUpAfter(10, () => expired.push("canceled"));
    setTimeout(cancel, 20);
    clock.standStill(30);
    await delay(5);
    expect(expired).to.deep.equal(["kept"]);
  });

  it("let connect() finish its first handshake", async () => {
    const { connect, leader } = await fakeCluster();
    const connecting = connect({ timeoutMs: 500, connectTimeoutMs: 500 });
    clock.standStill(1_000);
    await (await connecting).get("k");
    expect(leader.dialled).to.equal(1);
  });

  it("give the other endpoints as long as the first one took (R25)", async () => {
    const { leader } = await fakeCluster();
    const foreign = await FakeNode.start({ name: "n2", clusterId: "cluster-b" });
    const endpoints = [leader.address, await slowLink(foreign.address, 64)];
    const connecting = connected({ endpoints, headStartMs: 1 });
    clock.standStill(1_000);
    await failure(connecting, "MIXED_CLUSTERS");
  });

  it("end a range whose next page no node has reached", async () => {
    const { connect, leader, state } = await fakeCluster();
    for (const key of ["k0", "k1"]) state.put(key, "v");
    const serve = state.script();
    leader.script = (request, node, origin) => {
      if (request.op !== Op.range || request.revision === 0) return serve(request, node, origin);
      clock.standStill(600);
      return refusal(request, "FUTURE_REVISION", { retryable: false });
    };
    const client = await connect();
    await failure(client.getRange({ prefix: "k" }, { pageSize: 1, timeoutMs: 1_000 }), "FUTURE_REVISION");
  });

  it("cover both a slow grant and the renewal that follows it", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const grants = holdBack(cluster, Op.leaseGrant);
    const startMs = clock.nowMs;
    const granting = client.lease({ ...TTL, timeoutMs: 3_000 });
    await grants.arrived(1);
    holdBack(cluster, Op.leaseKeepAlive);
    clock.standStill(startMs + 2_950 - clock.nowMs);
    grants.serve(1);
    await Promise.allSettled([granting]);
    expect(clock.nowMs - startMs).to.be.closeTo(3_000, 5);
  });
});

describe("the leases and the session of a client whose process stands still", () => {
  withFakeNodes();

  async function lockWithHeldRenewal() {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const lock = await client.lock("job", TTL);
    const renewals = holdBack(cluster, Op.leaseKeepAlive);
    clock.standStill(1_100);
    await renewals.arrived(1);
    renewals.stop();
    // After a stall that begins in a timer of `until`, the sockets would be read first.
    await client.get("k");
    return { client, lock, renewals, state: cluster.state };
  }

  it("count as over after their TTL, before a timer has said so", async () => {
    const client = await (await fakeCluster()).connect();
    const lock = await client.lock("job", TTL);
    const registration = await client.register("instance", "address", TTL);
    expect(registration.registered).to.equal(true);
    clock.standStill(3_000);
    expect([lock.remainingMs, registration.registered]).to.deep.equal([0, false]);
  });

  it("let a leader whose TTL has passed campaign again at once", async () => {
    const { connect, state } = await fakeCluster();
    const election = (await connect()).election("chair", TTL);
    await election.campaign("first");
    clock.standStill(3_000);
    for (const lease of state.leases.keys()) state.endLease(lease);
    await election.campaign("second");
    expect(state.keys.size).to.equal(1);
  });

  it("keep a lock whose renewal was answered meanwhile", async () => {
    const { client, lock, renewals } = await lockWithHeldRenewal();
    renewals.serve(1);
    clock.standStill(2_000);
    await client.get("k");
    expect(lock.signal.aborted).to.equal(false);
  });

  it("report a lock as lost at its release if its last renewal never arrived (C23)", async () => {
    const { lock, state } = await lockWithHeldRenewal();
    clock.standStill(2_000);
    for (const lease of state.leases.keys()) state.endLease(lease);
    await lock.release();
    expect(lock.signal.aborted).to.equal(true);
  });

  it("report a lock as lost at a release after its TTL, even if the cluster still has it (C23)", async () => {
    const lock = await (await (await fakeCluster()).connect()).lock("job", TTL);
    clock.standStill(3_000);
    await lock.release();
    expect(lock.signal.aborted).to.equal(true);
  });

  it("report no loss of a lock that expires only during its release (C23)", async () => {
    const cluster = await fakeCluster();
    const lock = await (await cluster.connect()).lock("job", TTL);
    const releasing = lock.release();
    clock.standStill(4_000);
    for (const lease of cluster.state.leases.keys()) cluster.state.endLease(lease);
    await releasing;
    expect(lock.signal.aborted).to.equal(false);
  });

  for (const op of ["leaseKeepAlive", "sessionKeepAlive"] as const)
    it(`send an overdue ${op} before the next timer can block`, async () => {
      const { connect, leader } = await fakeCluster();
      const client = await connect({
        sessions: op === "sessionKeepAlive",
        sessionTtlMs: 4_000,
        timeoutMs: 1_000,
      });
      await (op === "leaseKeepAlive" ? client.lease(TTL) : client.put("k", "v"));
      // An idle client would let its session lapse (C36).
      await client.watch("other").started;
      // A keep-alive that is still queued then has passed its deadline, and is never sent.
      const blocked = delay(1_050).then(() => (clock.nowMs += 5_000));
      clock.standStill(1_100);
      await blocked;
      await client.get("k");
      expect(leader.requests.slice(-2).map((request) => request.op)).to.deep.equal([Op[op], Op.get]);
    });

  it("count a session's TTL from the request that opened it (C1)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect({ sessionTtlMs: 4_000 });
    const openings = holdBack(cluster, Op.sessionOpen);
    const put = client.put("k", "v");
    await openings.arrived(1);
    openings.serve(1);
    clock.standStill(5_000);
    await put;
    expect(cluster.leader.requests.map(({ op }) => op)).to.deep.equal([
      Op.sessionOpen,
      Op.sessionKeepAlive,
      Op.put,
    ]);
  });
});
