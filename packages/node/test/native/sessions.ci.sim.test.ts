// A session makes retries safe: the cluster remembers each write's result under its request id, the first argument of a
// request. With `answeredBelow`, the client confirms the results of all lower ids. A transaction may name a predecessor
// as its last argument, which is a request that must be applied first.
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import {
  EVERYTHING,
  Op,
  REPLY_ERROR,
  getRequest,
  leaseGrantRequest,
  putRequest,
  sessionCloseRequest,
  sessionKeepAliveRequest,
  sessionOpenRequest,
  txnRequest,
} from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import { RawClient } from "../support/raw-client.js";
import { askSettled } from "../support/simulated.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const key = bytes("k");
const TTL_MS = 600_000;

/** Runs a test with a client of the leader. */
function withClient(
  test: (client: RawClient, cluster: SimulatedCluster, leader: string) => Promise<void>,
): Promise<void> {
  return simulate({}, async (cluster, { name }) =>
    test(await RawClient.greeted(cluster.endpoint(name)), cluster, name),
  );
}

async function openSession(client: RawClient, ttlMs = TTL_MS): Promise<number> {
  const opened = await client.one(sessionOpenRequest(1, 0, ttlMs));
  return opened.op === Op.sessionOpen ? opened.session : expect.fail(JSON.stringify(opened));
}

describe("sessions (F3)", () => {
  it("answer a retry with the first result, even under a new leader, and apply the write once", () =>
    withClient(async (client, cluster, leader) => {
      const session = await openSession(client);
      const write = putRequest(2, 0, key, bytes("v"), 0, true);
      const first = await client.one(write, { session, answeredBelow: 2 });
      expect(first).to.deep.include({ op: Op.put, previous: null });
      await cluster.stop(leader);
      const retry = await askSettled(cluster, write, { session, answeredBelow: 2 });
      expect(retry).to.deep.equal(first);
      const read = await askSettled(cluster, getRequest(9, 0, key, true), { session, answeredBelow: 2 });
      expect(read.op === Op.get && read.version, "put once").to.equal(1);
    }));

  it("forget confirmed results, and answer a retry of one with OUTCOME_UNKNOWN (C1)", () =>
    withClient(async (client) => {
      const session = await openSession(client);
      const write = putRequest(2, 0, key, bytes("v"));
      await client.one(write, { session, answeredBelow: 2 });
      await client.one(putRequest(3, 0, key, bytes("w")), { session, answeredBelow: 3 });
      const reply = await client.one(write, { session, answeredBelow: 3 });
      expect(reply).to.deep.include({ op: REPLY_ERROR, code: "OUTCOME_UNKNOWN", retryable: false });
    }));

  it("refuse a transaction with OUT_OF_ORDER until its predecessor has been applied (F3)", () =>
    withClient(async (client) => {
      const place = { session: await openSession(client), answeredBelow: 2 };
      const put = { kind: "put", key, value: bytes("2"), lease: 0, wantPrevious: false } as const;
      const second = txnRequest(3, 0, { compares: [], then: [put], else: [] }, 2);
      expect(await client.one(second, place)).to.deep.include({ op: REPLY_ERROR, code: "OUT_OF_ORDER" });
      await client.one(putRequest(2, 0, key, bytes("1")), place);
      expect(await client.one(second, place)).to.deep.include({ op: Op.txn, succeeded: true });
      expect(await client.one(txnRequest(4, 0, { compares: [], then: [put], else: [] }, 3))).to.deep.include({
        op: REPLY_ERROR,
        code: "INVALID_ARGUMENT",
      });
    }));

  it("accept a read-only transaction as a predecessor (F3)", () =>
    withClient(async (client) => {
      const place = { session: await openSession(client), answeredBelow: 2 };
      const get = { kind: "get", ...EVERYTHING, range: singleKey(key) } as const;
      const put = { kind: "put", key, value: bytes("2"), lease: 0, wantPrevious: false } as const;
      for (const request of [
        txnRequest(2, 0, { compares: [], then: [get], else: [] }),
        txnRequest(3, 0, { compares: [], then: [put], else: [] }, 2),
      ])
        expect(await client.one(request, place)).to.deep.include({ op: Op.txn, succeeded: true });
    }));

  it("answer PREDECESSOR_FAILED after a refused predecessor, even once that result is confirmed (F3)", () =>
    withClient(async (client) => {
      const session = await openSession(client);
      const put = { kind: "put", key, value: bytes("2"), lease: 0, wantPrevious: false } as const;
      const first = txnRequest(2, 0, { compares: [], then: [{ ...put, lease: 999_999 }], else: [] });
      const second = txnRequest(3, 0, { compares: [], then: [put], else: [] }, 2);
      const failed = { op: REPLY_ERROR, code: "PREDECESSOR_FAILED", retryable: false };
      expect(await client.one(first, { session, answeredBelow: 2 })).to.include({ code: "LEASE_NOT_FOUND" });
      expect(await client.one(second, { session, answeredBelow: 2 })).to.deep.include(failed);
      expect(await client.one(second, { session, answeredBelow: 3 })).to.deep.include(failed);
    }));

  it("end when closed or not renewed, and later writes get SESSION_EXPIRED", () =>
    withClient(async (client, cluster, leader) => {
      const closed = await openSession(client);
      const place = { session: closed, answeredBelow: 2 };
      expect(await client.one(sessionKeepAliveRequest(2, 0), place)).to.deep.include({
        op: Op.sessionKeepAlive,
        ttlMs: TTL_MS,
      });
      expect(await cluster.metric(leader, "raftkv_sessions")).to.equal(1);
      expect(await client.one(sessionCloseRequest(3, 0), place)).to.deep.include({ op: Op.sessionClose });
      const expired = { op: REPLY_ERROR, code: "SESSION_EXPIRED", retryable: true };
      expect(await client.one(putRequest(4, 0, key, bytes("v")), place)).to.deep.include(expired);
      const short = await openSession(client, 100);
      await until("it expires", async () => (await cluster.metric(leader, "raftkv_sessions")) === 0);
      const late = await client.one(leaseGrantRequest(5, 0, 1_000), { session: short, answeredBelow: 2 });
      expect(late).to.deep.include(expired);
      expect(await client.one(sessionCloseRequest(6, 0))).to.deep.include({ code: "INVALID_ARGUMENT" });
      expect(await cluster.metric(leader, "raftkv_leases")).to.equal(0);
    }));

  it("do not expire while there is no leader to renew them (F5)", () =>
    withClient(async (client, cluster, leader) => {
      const ttlMs = 1_500;
      const session = await openSession(client, ttlMs);
      await cluster.settled();
      const [follower = ""] = cluster.others(leader);
      await cluster.stop(follower);
      await cluster.stop(leader);
      await pause(2 * ttlMs);
      await cluster.start(follower);
      const reply = await askSettled(cluster, sessionKeepAliveRequest(2, 0), { session, answeredBelow: 2 });
      expect(reply).to.deep.include({ op: Op.sessionKeepAlive, ttlMs });
    }));
});
