// A client treats a lease as lost somewhat before its TTL ends. `marginPercent` says how much earlier.
import { Lease } from "@raftkv/client";
import type { Client, RaftKvError } from "@raftkv/client";
import { clock, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { setTimeout } from "@raftkv/base/timers";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { failure, withFakeNodes } from "./support/help.js";

const TTL_SECONDS = 2;

type Take = (client: Client) => Promise<{ readonly signal: AbortSignal }>;
const wide = { ttlSeconds: TTL_SECONDS, marginPercent: 40 };

/** Each kind of lease holder, with the fraction of the TTL within which it must be notified of the loss. */
const HOLDERS: readonly (readonly [string, number, Take])[] = [
  ["a lease", 0.95, (client) => client.lease({ ttlSeconds: TTL_SECONDS })],
  ["a lock", 0.95, (client) => client.lock("a", { ttlSeconds: TTL_SECONDS })],
  ["a lease with a wide margin", 0.65, (client) => client.lease(wide)],
  ["a lock with a wide margin", 0.65, (client) => client.lock("b", wide)],
  ["a leadership with a wide margin", 0.65, (client) => client.election("c", wide).campaign()],
  [
    "an attached lease with a wide margin",
    0.65,
    async (client) => {
      const lease = await client.lease(wide);
      lease.stop();
      return client.attachLease(lease.id, { marginPercent: 40 });
    },
  ],
];

describe("the marginPercent of a lease", () => {
  withFakeNodes();

  it("aborts the signal of each kind of holder before the TTL ends if keep-alives get no reply", async () => {
    const { state, leader, connect } = await fakeCluster();
    const client = await connect();
    const serve = state.script();
    leader.script = (request, node, origin) => {
      // Only the first keep-alive is answered. `attachLease` sends it, before any renewal is due.
      const isFirst = leader.requests.filter(({ op }) => op === Op.leaseKeepAlive).length === 1;
      return request.op === Op.leaseKeepAlive && !isFirst ? null : serve(request, node, origin);
    };
    const outcomes: Promise<readonly [string, string | undefined]>[] = [];
    for (const [what, share, take] of HOLDERS.toReversed()) {
      const { signal } = await take(client);
      // Timers fire in order however late they are, so this does not depend on the machine's speed.
      outcomes.push(
        new Promise((resolve) => {
          const look = (): void => resolve([what, (signal.reason as RaftKvError | undefined)?.code]);
          setTimeout(look, share * TTL_SECONDS * 1000);
        }),
      );
    }
    const expected = HOLDERS.toReversed().map(([what]) => [what, "LEASE_NOT_FOUND"]);
    expect(await Promise.all(outcomes)).to.deep.equal(expected);
  });

  it("leaves time for keep-alives at its maximum of 50", async () => {
    const { leader, connect } = await fakeCluster();
    const lock = await (await connect()).lock("job", { ttlSeconds: 5, marginPercent: 50 });
    await until(
      "it was kept alive twice",
      () => leader.requests.filter(({ op }) => op === Op.leaseKeepAlive).length > 1,
    );
    expect(lock.signal.aborted).to.equal(false);
    expect(lock.remainingMs).to.be.within(1, 5_000);
  });

  // The first row stands for a lock with a TTL of 10 s whose renewal has timed out after the default 5 s.
  for (const [marginPercent, spentPercent] of [
    [10, 84],
    [30, 62],
    [50, 45],
  ] as const) {
    it(`allows another renewal at ${marginPercent} % when ${spentPercent} % of the TTL has passed`, async () => {
      const ttlMs = 1_000;
      const sentAt = clock.nowMs - (ttlMs * spentPercent) / 100;
      // Timers fire in order however late they are, so this does not depend on the machine's speed.
      const first = await new Promise((resolve) => {
        const keeper = {
          renew: () => resolve("tried again"),
          keepUp: () => {},
          revoke: async () => ({ deleted: 0 }),
          forget: () => {},
          dispatcher: { hedge: null },
        };
        const granted = { lease: 1, ttlMs, sentAt, marginPercent };
        new Lease(keeper, granted, () => resolve("lost")).notRenewed();
      });
      expect(first).to.equal("tried again");
    });
  }

  it("is refused before a lease is granted if it is out of range", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    for (const marginPercent of [0, 51, Number.NaN]) {
      await failure(client.lease({ ttlSeconds: 1, marginPercent }), "INVALID_ARGUMENT");
      await failure(client.lock("job", { marginPercent }), "INVALID_ARGUMENT");
    }
    expect(state.leases.size).to.equal(0);
  });
});
