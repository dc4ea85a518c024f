import { randomBytes } from "node:crypto";
import { expect } from "chai";
import type { GrpcClient } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { bytes, etcdOf, failureOf, simulatedClient } from "../support/served.js";

/** Empties the disks, starts only n1, and returns a client of it. */
async function startFirstAnew(cluster: SimulatedCluster): Promise<GrpcClient> {
  for (const name of cluster.names) cluster.wipe(name);
  cluster.launch("n1");
  await until("n1 listens", () => cluster.running.includes("n1"));
  return simulatedClient(cluster, "n1");
}

describe("etcd's API at a node whose cluster has not formed", () => {
  it("delays a call until the cluster has formed", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV } = etcdOf(cluster);
      const put = failureOf((await startFirstAnew(cluster)).call(KV.Put, { key: bytes("early") }));
      await pause(1_000);
      cluster.launch("n2");
      expect(await put).to.equal("0: it succeeded");
    }));

  it("fails calls after the wait, and avoids the no-leader text for a watch, which clientv3 would end", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV, Watch } = etcdOf(cluster);
      const client = await startFirstAnew(cluster);
      expect(await failureOf(client.call(KV.Put, { key: bytes("early") }))).to.equal(
        "14: etcdserver: no leader",
      );
      const watch = client.open(Watch.Watch);
      watch.send({ create_request: { key: bytes("early") } });
      expect(await failureOf(watch.next())).to.match(/^14: raftkv: .*formed/);
    }));
});

describe("etcd's Status at a member that has just restarted (S3)", () => {
  it("shows no older revision than before", () =>
    simulate({}, async (cluster, { name }) => {
      const { Maintenance } = etcdOf(cluster);
      const [follower = ""] = cluster.others(name);
      const { revision } = await (await cluster.connect()).put("k", "v");
      await cluster.settled();
      cluster.kill(follower);
      // A new leader tells the commit index only after an append has shown that the logs match.
      await cluster.stop(name);
      await cluster.start(name);
      const mend = cluster.cut((await cluster.leader()).name, follower, "bulk");
      cluster.launch(follower);
      await until("it follows", async () => (await cluster.status(follower)).leader !== null);
      const status = simulatedClient(cluster, follower).call(Maintenance.Status, {});
      await pause(200);
      mend();
      expect((await status).header?.revision).to.equal(revision);
    }));

  it("fails, as a serializable save does, if the replay does not come in time", () =>
    simulate({}, async (cluster, { name }) => {
      const { Maintenance } = etcdOf(cluster);
      const [follower = ""] = cluster.others(name);
      await (await cluster.connect()).put("k", "v");
      await cluster.settled();
      cluster.kill(follower);
      await cluster.stop(name);
      await cluster.start(name);
      cluster.cut((await cluster.leader()).name, follower, "bulk");
      cluster.launch(follower);
      await until("it follows", async () => (await cluster.status(follower)).leader !== null);
      const [status, save] = await Promise.all([
        failureOf(simulatedClient(cluster, follower).call(Maintenance.Status, {})),
        cluster.page(follower, "/v1/snapshot?consistency=serializable"),
      ]);
      expect(status).to.match(/^14: .*has not caught up/);
      expect(save.status).to.equal(503);
      expect(save.text).to.include("has not caught up");
    }));

  it("fails at once, as a serializable save does, while only a leader could begin the replay", () =>
    simulate({}, async (cluster) => {
      const { Maintenance } = etcdOf(cluster);
      const { revision } = await (await cluster.connect()).put("k", "v");
      await cluster.settled();
      for (const name of cluster.names) cluster.kill(name);
      cluster.launch("n1");
      await until("n1 listens", () => cluster.running.includes("n1"));
      const status = () => simulatedClient(cluster, "n1").call(Maintenance.Status, {});
      const save = () => cluster.page("n1", "/v1/snapshot?consistency=serializable");
      expect(await failureOf(status())).to.equal("14: etcdserver: no leader");
      expect(await save()).to.include({ status: 503 });
      expect((await save()).text).to.include("raftkv recover");

      // Once it has replayed, it needs no leader for either.
      await cluster.start("n2");
      await cluster.leader();
      expect((await status()).header?.revision).to.equal(revision);
      cluster.kill("n2");
      await until("n1 has no leader", async () => (await cluster.status("n1")).leader === null);
      expect((await status()).header?.revision).to.equal(revision);
      expect(await save()).to.include({ status: 200 });
    }));

  it("shows no older revision while the member waits for a snapshot", () =>
    simulate(
      {
        settings: {
          checkpointEntries: 20,
          logKeepEntries: 5,
          logKeepBytes: 1,
          snapshotBytesPerSecond: "64KiB",
        },
      },
      async (cluster, { name }) => {
        const [follower = ""] = cluster.others(name);
        const client = await cluster.connect();
        const { revision } = await client.put("k", "v");
        await cluster.settled();
        cluster.kill(follower);
        for (let at = 0; at < 100; at += 1) await client.put(`missed/${at}`, randomBytes(16_384));
        await pause(120_000);
        // A new leader does not know how far the follower's log matches, so it cannot begin the replay.
        await cluster.stop(name);
        await cluster.start(name);
        cluster.launch(follower);
        await until("a snapshot comes", async () =>
          (await cluster.page(follower, "/ready")).text.includes("receiving a snapshot"),
        );
        expect((await cluster.status(follower)).revision).to.be.below(revision);
        const status = simulatedClient(cluster, follower).call(etcdOf(cluster).Maintenance.Status, {});
        expect(await failureOf(status)).to.match(/^14: .*has not caught up/);
      },
    ));

  it("answers without a leader after a clean stop, which leaves nothing to replay", () =>
    simulate({}, async (cluster, { name }) => {
      const [follower = "", other = ""] = cluster.others(name);
      const { revision } = await (await cluster.connect()).put("k", "v");
      await cluster.settled();
      await cluster.stop(follower);
      for (const rest of [name, other]) cluster.kill(rest);
      cluster.launch(follower);
      await until("it listens", () => cluster.running.includes(follower));
      const status = await simulatedClient(cluster, follower).call(etcdOf(cluster).Maintenance.Status, {});
      expect([status.header?.revision, status.leader]).to.deep.equal([revision, 0]);
    }));
});

describe("a node that restarts (C30)", () => {
  const RANGE = JSON.stringify({ key: btoa("k"), serializable: true });
  const ask = (cluster: SimulatedCluster, line: string, body?: string) =>
    cluster.request("n1", line, {}, body).catch(() => ({ status: 503, text: "" }));

  for (const nodes of [1, 3])
    it(`shows its own write and its members in every answer, as one of ${nodes}`, () =>
      simulate({ nodes }, async (cluster) => {
        const client = await cluster.connect({ endpoints: [cluster.endpoint("n1")] });
        const { revision } = await client.put("k", "v");
        for (const name of cluster.names) cluster.kill(name);
        for (const name of cluster.names) cluster.launch(name);
        const firstAnswer = async (line: string, body?: string): Promise<string> => {
          for (; ; await pause(0.1)) {
            const { status, text } = await ask(cluster, line, body);
            if (status !== 503) return text;
          }
        };
        const [range, members, status, page, native] = await Promise.all([
          firstAnswer("POST /v3/kv/range", RANGE),
          firstAnswer("POST /v3/cluster/member/list", "{}"),
          firstAnswer("POST /v3/maintenance/status", "{}"),
          firstAnswer("GET /kv/k?consistency=serializable"),
          client.get("k", { consistency: "serializable" }),
        ]);
        expect(JSON.parse(range).kvs).to.have.length(1);
        expect(JSON.parse(members).members).to.have.length(nodes);
        expect(JSON.parse(status).header.revision).to.equal(`${revision}`);
        expect([page, native?.text()]).to.deep.equal(["v", "v"]);
      }));

  it("serves serializable reads without a majority, before and after the restart", () =>
    simulate({}, async (cluster) => {
      const client = await cluster.connect();
      await client.put("k", "v");
      await cluster.settled();
      for (const name of cluster.others("n1")) cluster.kill(name);
      const expectValues = async (): Promise<void> => {
        const [native, grpc, json, page] = await Promise.all([
          client.get("k", { consistency: "serializable" }),
          simulatedClient(cluster, "n1").call(etcdOf(cluster).KV.Range, {
            key: bytes("k"),
            serializable: true,
          }),
          ask(cluster, "POST /v3/kv/range", RANGE),
          ask(cluster, "GET /kv/k?consistency=serializable"),
        ]);
        expect([native?.text(), grpc.kvs.length, JSON.parse(json.text).count, page.text]).to.deep.equal([
          "v",
          1,
          "1",
          "v",
        ]);
      };
      await until("n1 has no leader", async () => (await cluster.status("n1")).leader === null);
      await expectValues();
      await cluster.post("n1", "/v1/admin/checkpoint");
      cluster.kill("n1");
      cluster.launch("n1");
      await until(
        "n1 has opened its store",
        async () => cluster.running.includes("n1") && (await cluster.status("n1")).keys === 1,
      );
      await expectValues();
    }));
});
