import { codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

async function setLimit(cluster: SimulatedCluster, name: string, keep: string): Promise<unknown> {
  return until(`${name} sets the limit to ${keep}`, async () => {
    const { status, text } = await cluster.post(name, `/v1/admin/history?keep=${keep}`);
    return status === 200 && (JSON.parse(text) as object);
  });
}

/** Replaces a key, and returns a function that tells whether the replaced version has been compacted. */
async function replaceKey(cluster: SimulatedCluster): Promise<() => Promise<boolean>> {
  const client = await cluster.connect();
  const { revision } = await client.put("key", "old");
  await client.put("key", "new");
  return async () => (await codeOf(client.get("key", { revision }))) === "COMPACTED";
}

describe("the cluster-wide history limit (POST /v1/admin/history)", () => {
  it("overrides the nodes' settings under every leader and after restarts, until it is unset @long", () =>
    simulate({ settings: { historyKeepMs: 100 } }, async (cluster, leader) => {
      const [follower = ""] = cluster.others(leader.name);
      expect(await setLimit(cluster, follower, "forever")).to.include({ keepMs: 0, source: "cluster" });
      const isCompacted = await replaceKey(cluster);
      await cluster.stop(leader.name);
      await pause(1_000);
      for (const name of cluster.running) await cluster.stop(name);
      await cluster.start();
      await pause(1_000);
      expect(await isCompacted()).to.equal(false);
      expect(await setLimit(cluster, follower, "unset")).to.include({ keepMs: 100, source: "node" });
      await until("the nodes' limit applies again", isCompacted);
    }));

  it("reaches a member that catches up from a snapshot", () =>
    simulate({ settings: { logKeepEntries: 0, logKeepActiveBytes: 0 } }, async (cluster, leader) => {
      const [follower = ""] = cluster.others(leader.name);
      await cluster.stop(follower);
      await setLimit(cluster, leader.name, "300ms");
      await until("the history is compacted", await replaceKey(cluster));
      await pause(5_000);
      for (const name of cluster.running) await cluster.post(name, "/v1/admin/checkpoint");
      await cluster.start(follower);
      expect(await cluster.metric(follower, "raftkv_snapshots_received_total")).to.be.at.least(1);
      expect((await cluster.status(follower)).history).to.include({ keepMs: 300, source: "cluster" });
    }));

  it("is recommended in a single warning, if there is none and history is most of the store @long", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      for (let count = 0; count < 40; count++) await client.put("key", "x".repeat(500_000));
      await pause(135_000);
      const warnings = cluster.world.lines.filter(({ text }) => text.includes("raftkv admin history 1h"));
      expect(warnings).to.have.length(1);
    }));

  it("is refused while a member is too old for it (F10), and if it is malformed", () =>
    simulate({ partsOf: { n2: { logFormat: 6 } } }, async (cluster) => {
      const { status, text } = await cluster.post("n1", "/v1/admin/history?keep=1h");
      expect([status, text.includes("NOT_UPGRADED")]).to.deep.equal([409, true]);
      for (const query of ["", "?keep=-1", "?keep=400d"])
        expect((await cluster.post("n1", `/v1/admin/history${query}`)).status, query).to.equal(400);
    }));
});
