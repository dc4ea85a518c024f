// A member can relay a client's connection to the leader. Most tests force that by advertising a useless address.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { addBalancer, deadAddress, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster, Socket } from "@raftkv/kit/sim";
import { expect } from "chai";
import { numbered, numbers, seqs } from "../support/real-cluster.js";

/** Restarts every node with this advertised client address, and returns the leader's name. */
async function advertise(cluster: SimulatedCluster, advertiseClient: string): Promise<string> {
  for (const name of cluster.names) {
    cluster.kill(name);
    cluster.configure(name, { advertiseClient });
  }
  await cluster.start();
  const withData = async (): Promise<string | null> => {
    const { name, witness } = await cluster.settled();
    return witness ? null : name;
  };
  return until("a member with data leads", withData);
}

/** Returns the open sockets over which members relay clients, at both ends. */
function relays(cluster: SimulatedCluster): Socket[] {
  return [...cluster.world.network.sockets].filter(({ destroyed, lane }) => lane === "relay" && !destroyed);
}

async function textOf(client: Client, key: string): Promise<string | undefined> {
  return (await client.get(key))?.text();
}

describe("a client that cannot reach the leader (C13)", () => {
  for (const isSilent of [false, true])
    it(`writes through a follower within a second if the advertised address ${isSilent ? "is silent" : "refuses"}`, () =>
      simulate({ settings: { clientSilenceMs: 2_000 } }, async (cluster) => {
        const [follower] = cluster.others(await advertise(cluster, deadAddress(cluster, isSilent)));
        const client = await cluster.connect({ endpoints: [cluster.endpoint(follower!)] });
        await client.put("k", "v", { timeoutMs: isSilent ? 1_000 : 300 });
        const sockets = relays(cluster);
        await pause(5_000);
        expect(await textOf(client, "k")).to.equal("v");
        expect(relays(cluster), "an idle relay stays").to.have.members(sockets).and.have.length(2);
        await client.close();
        await until("the relay ends with its client", () => relays(cluster).length === 0);
      }));

  it("does not take a follower for the leader because all nodes advertise the client's one address", () =>
    simulate({}, async (cluster) => {
      let leader = "";
      const address = addBalancer(cluster, (names) => names.find((name) => name !== leader));
      leader = await advertise(cluster, address);
      const client = await cluster.connect({ endpoints: [address] });
      expect(await client.put("k", "v", { timeoutMs: 300 })).to.deep.equal({ revision: 2 });
    }));

  it("logs in, reads, watches, locks and moves the leadership through a witness", () =>
    simulate({ witnesses: 1 }, async (cluster) => {
      const leader = await advertise(cluster, deadAddress(cluster, true));
      const root = { endpoints: [cluster.endpoint("n3")], user: "root", password: "of root" };
      const client = await cluster.connect(root);
      await client.auth.addUser("root", "of root");
      await client.auth.grant("root", "root");
      await client.auth.enable();
      const events = client.watch("k", { fromRevision: 1 })[Symbol.asyncIterator]();
      const lock = await client.lock("lock");
      await client.members.transferLeadership({ to: leader === "n1" ? "n2" : "n1" });
      await client.put("k", "v");
      expect((await events.next()).done).to.equal(false);
      expect(await textOf(await cluster.connect(root), "k")).to.equal("v");
      await lock.release();
      const stranger = await cluster.connect({ endpoints: root.endpoints });
      expect(await stranger.put("k", "w").catch((error) => error.code)).to.equal("UNAUTHENTICATED");
    }));

  it("writes each record once behind a round-robin balancer while leaders are killed @long", () =>
    simulate({}, async (cluster) => {
      await advertise(cluster, deadAddress(cluster, true));
      const client = await cluster.connect({ endpoints: [addBalancer(cluster)], timeoutMs: 30_000 });
      const stream = client.stream("records");
      const following = seqs(stream, { follow: true, end: { seq: 120 } });
      const writer = stream.writer({ maxBatchRecords: 3, batchTimeoutMs: 100_000 });
      for (const round of numbers(0, 4)) {
        const { name } = await cluster.settled();
        await writer.append(numbered(30 * round, 30 * round + 30));
        // The delay varies, so that the leader dies at different stages of the writes.
        await pause(round);
        cluster.kill(name);
        await writer.flush();
        await cluster.start(name);
      }
      for (const found of [await following, await seqs(stream)]) expect(found).to.deep.equal(numbers(0, 120));
    }));

  it("asks a balancer for another node when its own node is cut off from the cluster", () =>
    simulate({}, async (cluster) => {
      const [lonely] = cluster.others(await advertise(cluster, deadAddress(cluster, true)));
      for (const other of cluster.others(lonely!)) cluster.cut(other, lonely!);
      await until("it knows of no leader", async () => (await cluster.status(lonely!)).leader === null);
      const address = addBalancer(cluster, (names, count) => (count === 0 ? lonely : names[count % 3]));
      const client = await cluster.connect({ endpoints: [address] });
      await client.put("k", "v");
      expect(await textOf(client, "k")).to.equal("v");
    }));

  it("goes direct again when the link returns, and keeps its watch", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const client = await cluster.connect();
      const events = client.watch("k", { fromRevision: 1 })[Symbol.asyncIterator]();
      await client.put("k", "direct");
      await events.next();
      expect(relays(cluster)).to.have.length(0);
      const mend = cluster.cut("driver", leader);
      await client.put("k", "relayed");
      await events.next();
      expect(relays(cluster)).to.have.length(2);
      mend();
      await until("the relay has ended", () => relays(cluster).length === 0);
      expect(await client.put("k", "direct again")).to.deep.equal({ revision: 4 });
      expect((await events.next()).done).to.equal(false);
    }));

  it("keeps its watches when the relay breaks", () =>
    simulate({}, async (cluster) => {
      const leader = await advertise(cluster, deadAddress(cluster, false));
      // With a single endpoint, the watches would stay at that node.
      const client = await cluster.connect({
        endpoints: cluster.others(leader).map((name) => cluster.endpoint(name)),
      });
      await client.put("k", "opens the relay");
      const watches = ["a", "b"].map((key) => client.watch(key, { fromRevision: 1 })[Symbol.asyncIterator]());
      for (const round of ["before", "after"]) {
        for (const key of ["a", "b"]) await client.put(key, round);
        let arrived = 0;
        for (const watch of watches) void watch.next().then(({ done }) => (arrived += Number(!done)));
        await until(`both watches have the put ${round} the break`, () => arrived === 2);
        expect(relays(cluster)).to.have.length(2);
        for (const socket of relays(cluster)) socket.destroy();
      }
    }));

  it("says why, if its node does not reach the leader either", () =>
    simulate({}, async (cluster) => {
      const leader = await advertise(cluster, deadAddress(cluster, false));
      const [follower] = cluster.others(leader);
      cluster.cut(follower!, leader, "control");
      await until("it knows of no leader", async () => (await cluster.status(follower!)).leader === null);
      const client = await cluster.connect({ endpoints: [cluster.endpoint(follower!)] });
      const error = await client.put("k", "v", { timeoutMs: 1_000 }).catch((failure) => failure);
      expect(error.code).to.equal("UNAVAILABLE");
      expect(error.message).to.contain(`as a relay: node ${follower} knows of no leader`);
    }));

  it("is relayed beside 39 others, and the relay buffers little for it when it stops reading (C7) @long", () =>
    simulate({ settings: { clientSilenceMs: 3_000 } }, async (cluster) => {
      const [follower] = cluster.others(await advertise(cluster, deadAddress(cluster, false)));
      const options = { endpoints: [cluster.endpoint(follower!)], silenceTimeoutMs: 600_000 };
      const crowd = await Promise.all(numbers(0, 40).map(() => cluster.connect(options)));
      await Promise.all(crowd.map((client) => client.increment("count")));
      const [client, ...others] = crowd as [Client];
      expect(await textOf(client, "count")).to.equal("40");
      await Promise.all(others.map((other: Client) => other.close()));
      await client.put("k", Buffer.alloc(100_000));
      cluster.world.network.windowBytes = 64 * 1024;
      const sockets = [...cluster.world.network.sockets].filter(({ destroyed }) => !destroyed);
      for (const socket of sockets) if (socket.owner === cluster.driver) socket.pause();
      for (const _ of numbers(0, 40)) {
        client.put("k", Buffer.alloc(100_000), { previous: true }).catch(() => undefined);
        await pause(20);
      }
      // The 40 replies would take 4 MB, and the follower may buffer only a few of them.
      const ofFollower = sockets.filter(({ owner }) => owner.machine.name === follower);
      expect(Math.max(...ofFollower.map(({ writableLength }) => writableLength))).to.be.within(1, 500_000);
      await until("the relay is dropped", () => relays(cluster).length === 0);
    }));
});
