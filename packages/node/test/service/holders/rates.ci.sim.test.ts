import type { RaftKvError } from "@raftkv/client";
import { codeOf, failure } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { addTeams, as, headersOf } from "../../support/teams.js";

async function limited(cluster: SimulatedCluster, limits: object) {
  const root = await addTeams(cluster);
  await root.quotas.set({ user: "reports" }, limits);
  const keyCount = async () => (await root.getRange({ prefix: "k/" })).entries.length;
  return { keyCount, root, reports: await cluster.connect({ ...as("reports"), timeoutMs: 10_000 }) };
}

const times = <T>(count: number, act: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => act(at));

describe("a user's rate (F22)", () => {
  it("delays requests in their order, and refuses those that would wait too long, without effect", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { keyCount, reports } = await limited(cluster, { requestsPerSecond: 10 });
      const puts = times(100, (at) =>
        reports.put(`k/${at}`, "").then(
          ({ revision }) => revision,
          () => null,
        ),
      );
      const last = failure(reports.put("k/last", ""));
      await pause(2_000);
      expect(await keyCount()).to.be.within(28, 31);
      await (await cluster.connect(as("shop"))).put("other", "", { timeoutMs: 200 });
      const revisions = (await Promise.all(puts)).filter((revision) => revision !== null);
      expect(revisions).to.deep.equal(revisions.toSorted((one, other) => one - other));
      expect(await keyCount())
        .to.equal(revisions.length)
        .and.to.be.within(55, 61);
      expect((await last).message).to.match(/quota of 10 requests a second.*raftkv quota list/);
    }));

  it("does not hold one of its connections behind another that waits for the scheduler", () =>
    simulate({ nodes: 1, settings: { maxInflightBytes: "64KiB" } }, async (cluster) => {
      const { reports, root } = await limited(cluster, { requestsPerSecond: 20 });
      const other = await cluster.connect(as("reports"));
      await Promise.all([root.put("session", ""), reports.put("k/session", "")]);
      const release = cluster.holdLog("n1");
      const large = Buffer.alloc(900 * 1024);
      const calls: Promise<unknown>[] = [root.put("large", large)];
      await pause(50);
      calls.push(...times(22, () => reports.get("k/a", { consistency: "serializable" })));
      await pause(20);
      calls.push(reports.put("k/large", large), ...times(3, (at) => reports.put(`k/${at}`, "")));
      await pause(600);
      expect(await other.get("k/a", { consistency: "serializable", timeoutMs: 400 })).to.equal(null);
      release();
      await Promise.all(calls);
    }));

  it("says when to try again, which a full prefix does not", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { reports, root } = await limited(cluster, { bytesPerSecond: 100 });
      const refusals = async () => {
        const { retryAfter, status } = await cluster.request("n1", "PUT /kv/k/2", headersOf("reports"), "v");
        const { code, retryAfterMs, retryable } = (await failure(reports.put("k/2", "v"))) as RaftKvError;
        return [status, retryAfter, code, retryAfterMs, retryable];
      };
      await reports.put("k/1", "v".repeat(10_000));
      expect(await refusals()).to.deep.equal([403, "1", "QUOTA_EXCEEDED", 1_000, false]);
      await root.quotas.remove({ user: "reports" });
      await root.quotas.set({ prefix: "k/" }, { keys: 1 });
      expect(await refusals()).to.deep.equal([403, undefined, "QUOTA_EXCEEDED", null, false]);
    }));

  it("of written bytes lets a value through that exceeds it, and delays no read for that", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { keyCount, reports } = await limited(cluster, { bytesPerSecond: 1_000 });
      await reports.put("k/large", "v".repeat(3_000), { timeoutMs: 200 });
      await reports.get("k/large", { timeoutMs: 200 });
      const put = reports.put("k/small", "");
      await pause(1_500);
      expect(await keyCount()).to.equal(1);
      await put;
    }));

  it("holds back no renewal, check or release of a lock behind the requests of its connection", () =>
    simulate({ nodes: 1, settings: { maxInflightRequests: 64 } }, async (cluster) => {
      const { reports, root } = await limited(cluster, { requestsPerSecond: 1_000 });
      const [kept, taken] = [
        await reports.lock("kept", { ttlSeconds: 2 }),
        await reports.lock("taken", { ttlSeconds: 2 }),
      ];
      await root.quotas.set({ user: "reports" }, { requestsPerSecond: 1 });
      const flood = times(500, (at) => codeOf(reports.put(`k/${at}`, "", { timeoutMs: 20_000 })));
      await root.delete({ prefix: "taken" });
      await pause(5_000);
      expect([kept.signal.aborted, taken.signal.aborted]).to.deep.equal([false, true]);
      await kept.release({ timeoutMs: 200 });
      expect((await root.getRange({ prefix: "kept" })).entries).to.deep.equal([]);
      expect(await Promise.all(flood)).to.include("QUOTA_EXCEEDED");
    }));

  it("keeps the deletion of a leased key behind its put", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { keyCount, reports, root } = await limited(cluster, { requestsPerSecond: 2 });
      const lease = await reports.lease({ ttlSeconds: 60 });
      await root.put("k/1", "", { lease });
      await Promise.all([...times(4, () => reports.put("k/1", "", { lease })), reports.delete("k/1")]);
      expect(await keyCount()).to.equal(0);
    }));

  it("lets little wait once the waiting requests fill the node's limit (C7)", () =>
    simulate({ nodes: 1, settings: { maxKeptBytes: 8 << 20 } }, async (cluster) => {
      const { reports, root } = await limited(cluster, { bytesPerSecond: 1_000 });
      let refused = 0;
      const value = "v".repeat(1_000_000);
      const puts = times(32, (at) => reports.put(`k/${at}`, value).catch(() => (refused += 1)));
      await pause(2_000);
      expect(refused).to.be.within(1, 24);
      await root.quotas.remove({ user: "reports" });
      await Promise.all(puts);
    }));

  it("lets the waiting requests go when it is removed", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { keyCount, reports, root } = await limited(cluster, { requestsPerSecond: 1 });
      const puts = times(50, (at) => reports.put(`k/${at}`, ""));
      await pause(500);
      await root.quotas.remove({ user: "reports" });
      await pause(200);
      expect(await keyCount()).to.equal(50);
      await Promise.all(puts);
    }));

  it("holds for /kv at a follower, where the deletion of a lock's key passes it, as etcd's unlock needs", () =>
    simulate({}, async (cluster) => {
      const { keyCount, root } = await limited(cluster, { requestsPerSecond: 2 });
      const { key } = await root.lock("lock", { ttlSeconds: 60 });
      const [follower = ""] = cluster.others((await cluster.settled()).name);
      const ask = async (line: string) =>
        (await cluster.request(follower, line, headersOf("reports"))).status;
      const puts = times(20, (at) => ask(`PUT /kv/k/${at}`));
      await pause(500);
      void ask(`DELETE /kv/${key}`);
      await pause(300);
      expect(await root.get(key)).to.equal(null);
      const refused = (await Promise.all(puts)).filter((status) => status === 403).length;
      expect(refused)
        .to.be.within(10, 15)
        .and.to.equal(20 - (await keyCount()));
    }));
});
