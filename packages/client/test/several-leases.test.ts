import type { Client, Lease } from "@raftkv/client";
import { clock, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeCluster } from "./support/fake-cluster.js";
import { refusal } from "./support/fake-node.js";
import { holdBack } from "./support/held-requests.js";
import { withFakeNodes } from "./support/help.js";

const TTL_MS = 3_000;
const REPLY_DELAY_MS = 50;

// The cluster may start a lease's TTL long before its reply arrives, so the client must count from the request.
describe("Lease.remainingMs", () => {
  withFakeNodes();

  /** Delays the response to the next request of a kind. Returns the time by which the request had arrived. */
  async function answerLate(cluster: FakeCluster, op: number): Promise<number> {
    const held = holdBack(cluster, op);
    await held.arrived(1);
    const arrivedAt = clock.nowMs;
    clock.standStill(REPLY_DELAY_MS);
    held.serve(1);
    return arrivedAt;
  }

  /**
   * Returns when the client expects the lease to end. The clock is read first, so a pause between the two readings
   * makes the sum smaller, never larger.
   */
  const endOf = (lease: Lease): number => clock.nowMs + lease.remainingMs;
  const grant = (client: Client): Promise<Lease> => client.lease({ ttlSeconds: TTL_MS / 1_000 });

  it("counts from the request of the grant, not from its reply", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const [arrivedAt, lease] = await Promise.all([answerLate(cluster, Op.leaseGrant), grant(client)]);
    expect(endOf(lease)).to.be.at.most(arrivedAt + TTL_MS);
  });

  it("counts from the request of a grant with a polyfilled signal, which has no throwIfAborted", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const signal = Object.assign(new EventTarget(), { aborted: false }) as AbortSignal;
    const granted = client.lease({ ttlSeconds: TTL_MS / 1_000, signal });
    const [arrivedAt, lease] = await Promise.all([answerLate(cluster, Op.leaseGrant), granted]);
    expect(endOf(lease)).to.be.at.most(arrivedAt + TTL_MS);
  });

  it("counts from the request of attachLease()", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const first = await grant(client);
    first.stop();
    const late = answerLate(cluster, Op.leaseKeepAlive);
    const lease = await client.attachLease(first.id);
    expect(endOf(lease)).to.be.at.most((await late) + TTL_MS);
  });

  it("counts from the request of a keep-alive", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const lease = await grant(client);
    const before = endOf(lease);
    const arrivedAt = await answerLate(cluster, Op.leaseKeepAlive);
    await until("the answer is there", () => endOf(lease) > before + TTL_MS / 10);
    expect(endOf(lease)).to.be.at.most(arrivedAt + TTL_MS);
  });
});

describe("leases that are kept alive in one request", () => {
  withFakeNodes();

  /** Grants three leases whose renewals are due in the same turn of the event loop. */
  async function three({ connect }: FakeCluster): Promise<Lease[]> {
    const client = await connect();
    return Promise.all([1, 2, 3].map(() => client.lease({ ttlSeconds: TTL_MS / 1_000 })));
  }

  for (const gone of [0, 2]) {
    it(`get separate results: if lease ${gone + 1} of three has ended, only that one is lost`, async () => {
      const cluster = await fakeCluster();
      const leases = await three(cluster);
      cluster.state.endLease(leases[gone]!.id);
      await until("one is lost", () => leases.some(({ signal }) => signal.aborted));
      expect(
        cluster.leader.requests.find((request) => request.op === Op.leaseKeepAlive)?.leases,
      ).to.have.length(3);
      expect(leases.map(({ signal }) => signal.aborted)).to.deep.equal(leases.map((_, at) => at === gone));
    });
  }

  it("are all tried again when that request fails", async () => {
    const cluster = await fakeCluster();
    const leases = await three(cluster);
    const serve = cluster.state.script();
    const refused = new Set<number>();
    const kept = new Set<number>();
    cluster.leader.script = (request, node, origin) => {
      if (request.op !== Op.leaseKeepAlive) return serve(request, node, origin);
      const isFirst = request.leases.some((lease) => !refused.has(lease));
      for (const lease of request.leases) (isFirst ? refused : kept).add(lease);
      return isFirst
        ? refusal(request, "INVALID_ARGUMENT", { retryable: false })
        : serve(request, node, origin);
    };
    await until(
      "all are kept, or one is lost",
      () => kept.size === 3 || leases.some(({ signal }) => signal.aborted),
    );
    expect([...kept]).to.have.members(leases.map(({ id }) => id));
  });
});
