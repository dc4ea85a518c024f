import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import {
  Op,
  REPLY_ERROR,
  getRequest,
  leaderLeasesSetRequest,
  leaderLeasesShowRequest,
  leaderTransferRequest,
  putRequest,
} from "@raftkv/protocol";
import type { LeaderLeases } from "@raftkv/protocol";
import { expect } from "chai";
import { ask, askSettled, outrunStopped } from "../support/simulated.js";

const KEY = Buffer.from("k");
const VALUE = Buffer.from("v");
const [PUT, GET] = [putRequest(1, 0, KEY, VALUE), getRequest(1, 0, KEY, true)];
const SETTINGS = { electionTimeoutMs: 500, marginPercent: 20 };
const LEASE_MS = 0.8 * SETTINGS.electionTimeoutMs;

const setLeases = (cluster: SimulatedCluster, marginPercent: number | null) =>
  askSettled(cluster, leaderLeasesSetRequest(1, 0, marginPercent));
const leaseReads = (cluster: SimulatedCluster, name: string) =>
  cluster.metric(name, "raftkv_lease_reads_total");

async function leases(cluster: SimulatedCluster): Promise<LeaderLeases> {
  const reply = await askSettled(cluster, leaderLeasesShowRequest(1, 0));
  return reply.op === Op.leaderLeasesShow ? reply.leases : expect.fail(JSON.stringify(reply));
}

const leaseBegins = (cluster: SimulatedCluster) =>
  until("the leader has a lease", async () => (await leases(cluster)).remainingMs > 0);

async function switchOn(cluster: SimulatedCluster): Promise<void> {
  await askSettled(cluster, PUT);
  expect(await setLeases(cluster, SETTINGS.marginPercent)).to.include({ op: Op.leaderLeasesSet });
  await leaseBegins(cluster);
}

describe("leader leases (R19)", () => {
  it("are off by default, and serve reads only while they are switched on", () =>
    simulate({}, async (cluster, { name }) => {
      expect(await leases(cluster)).to.deep.equal({ settings: null, remainingMs: 0 });
      await ask(cluster, name, GET);
      expect(await leaseReads(cluster, name)).to.equal(0);

      await switchOn(cluster);
      const before = await leaseReads(cluster, name);
      expect(await ask(cluster, name, GET)).to.deep.include({ value: VALUE });
      expect(await leaseReads(cluster, name)).to.equal(before + 1);
      expect((await leases(cluster)).settings).to.deep.equal(SETTINGS);
      const leader = await cluster.status(name);
      expect(leader.leaderLeases).to.deep.equal(SETTINGS);
      expect(leader.leaseRemainingMs).to.be.within(1, LEASE_MS);
      expect(await cluster.metric(name, "raftkv_leader_lease_seconds")).to.be.within(0.001, LEASE_MS / 1_000);
      for (const other of cluster.others(name))
        expect((await cluster.status(other)).leaseRemainingMs).to.equal(0);

      expect(await setLeases(cluster, null)).to.deep.include({ leases: { settings: null, remainingMs: 0 } });
      const off = await leaseReads(cluster, name);
      expect(await ask(cluster, name, GET)).to.deep.include({ value: VALUE });
      expect(await leaseReads(cluster, name)).to.equal(off);
    }));

  it("let the leader serve reads without any follower, until its lease ends", () =>
    simulate({}, async (cluster, { name }) => {
      await switchOn(cluster);
      for (const other of cluster.others(name)) cluster.kill(other);
      const before = await leaseReads(cluster, name);
      expect(await ask(cluster, name, GET)).to.deep.include({ value: VALUE });
      expect(await leaseReads(cluster, name)).to.equal(before + 1);
      await pause(LEASE_MS);
      expect(await ask(cluster, name, GET)).to.include({ code: "UNAVAILABLE" });
    }));

  it("keep their settings across restarts, log compaction and snapshots (R8, R21)", () =>
    simulate({ settings: { checkpointEntries: 50, logKeepEntries: 10 } }, async (cluster, { name }) => {
      const [away = ""] = cluster.others(name);
      await switchOn(cluster);
      await cluster.stop(away);
      await outrunStopped(cluster);
      await cluster.start(away);
      await until(
        "it got a snapshot",
        async () => (await cluster.metric(away, "raftkv_snapshots_received_total")) > 0,
      );
      expect((await cluster.status(away)).leaderLeases).to.deep.equal(SETTINGS);
      for (const each of cluster.names) await cluster.stop(each);
      await cluster.start();
      await leaseBegins(cluster);
      for (const { leaderLeases } of await cluster.statuses()) expect(leaderLeases).to.deep.equal(SETTINGS);
    }));

  it("are refused if the margin is too large", () =>
    simulate({}, async (cluster) => {
      await switchOn(cluster);
      expect(await setLeases(cluster, 90)).to.include({
        code: "LEASES_REFUSED",
        message:
          "with a margin of 90 % a lease ends 50 ms after a heartbeat, and the next one comes after 50 ms: take a smaller margin, or a longer election timeout",
      });
      expect(await setLeases(cluster, 91)).to.include({ op: REPLY_ERROR, code: "INVALID_ARGUMENT" });
      expect((await leases(cluster)).settings).to.deep.equal(SETTINGS);
    }));

  it("end at once on a leadership transfer, and the next leader gets its own", () =>
    simulate({}, async (cluster, { name }) => {
      const [next = ""] = cluster.others(name);
      await switchOn(cluster);
      // The old leader does not learn of the election, so only the transfer itself can end its lease.
      const mends = cluster.others(name).map((other) => cluster.cut(other, name));
      const transfer = ask(cluster, name, leaderTransferRequest(1, 0, next));
      await pause(LEASE_MS / 4);
      expect(await cluster.status(name)).to.include({ role: "leader", leaseRemainingMs: 0 });
      for (const mend of mends) mend();
      await transfer;
      await leaseBegins(cluster);
      await ask(cluster, next, putRequest(1, 0, KEY, Buffer.from("later")));
      expect(await ask(cluster, next, GET)).to.deep.include({ value: Buffer.from("later") });
    }));
});
