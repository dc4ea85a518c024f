import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PATIENCE_MS, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { untilEqual } from "../../support/equal-replicas.js";
import { compare, connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { NodeStatus } from "@raftkv/node";
import { getRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask } from "../../support/http.js";
import { RawClient } from "../../support/raw-client.js";
import { flipIn, generationOf, groupDirectory, storeFiles } from "./damage.js";

describe("a damaged store in a cluster of three (R26, S12)", () => {
  let nodes: LocalNodes;
  let client: Client;

  before(async () => {
    nodes = await startCluster({
      settings: {
        logKeepEntries: "1",
        logKeepBytes: "1KiB",
        checkpointIntervalMs: "3600000",
      },
    });
    client = await nodes.connect();
  });

  after(() => nodes.close());

  /**
   * Puts a key and checkpoints all nodes, so that its value is only in the stores' tables. Returns the nodes' names,
   * the leader's first. On running nodes, `nodes.start()` just waits for the cluster to settle.
   */
  async function settled(key: string): Promise<readonly [string, string, string]> {
    await nodes.start();
    await client.put(key, `the value of ${key}`);
    for (const filler of ["a", "b", "c"]) await client.put(filler, filler.repeat(1_000));
    await nodes.start();
    for (const endpoint of nodes.endpoints) await ask(endpoint, "/v1/admin/checkpoint", "POST");
    const { name } = await nodes.start();
    const [second = "", third = ""] = nodes.names.filter((other) => other !== name);
    return [name, second, third];
  }

  const generation = (name: string): number => generationOf(nodes, name);
  const status = async (name: string): Promise<NodeStatus> => nodes.status(name);

  /**
   * Downloads snapshots, which read the whole store, until the node notices the damage in store generation `damaged`.
   * The bit is flipped before each attempt, because a running merge may have copied the intact value.
   */
  async function untilNoticed(name: string, key: string, damaged: number): Promise<void> {
    const look = async (): Promise<true | null> => {
      if (generation(name) !== damaged || (await status(name)).healing !== null) return true;
      flipIn(nodes, name, `the value of ${key}`);
      await ask(nodes.endpoint(name), "/v1/snapshot?consistency=serializable").catch(() => null);
      return null;
    };
    await until(`${name} notices the damage`, look);
  }

  async function untilHealing(name: string): Promise<void> {
    await until(`${name} heals`, async () => (await status(name)).healing);
  }

  async function untilHealed(key: string): Promise<void> {
    const { revision } = await client.put("last", key);
    await untilEqual(nodes, revision);
    expect((await client.get(key))?.text()).to.equal(`the value of ${key}`);
    expect([...nodes.failures.keys()]).to.deep.equal([]);
    for (const name of nodes.names)
      expect(existsSync(join(groupDirectory(nodes, name), "damaged.json")), name).to.equal(false);
  }

  it("is replaced when a watch meets the damage, and the watch goes on without a gap", async () => {
    const { revision } = await client.put("watched", "first");
    const [leader] = await settled("watched");
    const before = generation(leader);
    flipIn(nodes, leader, "the value of watched");
    const watcher = await connect({ endpoints: [nodes.endpoint(leader)], timeoutMs: PATIENCE_MS });
    const seen: string[] = [];
    try {
      for await (const event of watcher.watch("watched", { fromRevision: revision })) {
        if (event.kind === "put" && seen.push(event.kv.text()) === 2) break;
      }
    } finally {
      await watcher.close();
    }
    expect(seen).to.deep.equal(["first", "the value of watched"]);
    // The watch may have gone to another node, or been served from memory.
    await untilNoticed(leader, "watched", before);
    await untilHealed("watched");
    expect(generation(leader)).to.not.equal(before);
  });

  it("does not give a wrong answer to the write that meets it at the leader", async () => {
    const [leader] = await settled("compared");
    const before = generation(leader);
    flipIn(nodes, leader, "the value of compared");
    const holds = compare({ prefix: "compared" }).value.equals("the value of compared");
    const { succeeded } = await client.txn().if(holds).then(put("once", "1")).commit();
    expect(succeeded).to.equal(true);
    expect((await client.get("once"))?.version).to.equal(1);
    await untilNoticed(leader, "compared", before);
    await untilHealed("compared");
    expect(generation(leader)).to.not.equal(before);
  });

  it("is never copied to another member: a sender that finds its own damage heals too", async () => {
    const [leader, follower] = await settled("sent");
    const before = generation(leader);
    await nodes.stop(follower);
    flipIn(nodes, follower, "revision", /checkpoint$/);
    flipIn(nodes, leader, "the value of sent");
    await nodes.launch(follower);
    const isWhole = async (): Promise<true | null> => ((await status(follower)).keys === 0 ? null : true);
    await until("the follower is whole", isWhole);
    // It may have asked the third member first.
    await untilNoticed(leader, "sent", before);
    await untilHealed("sent");
    expect(generation(leader)).to.not.equal(before);
  });

  // `whole` is stopped so that it misses a write, which then exists only on the two members whose stores get damaged.
  it("loses nothing when two members heal at once, and the only intact one has the shorter log", async () => {
    const [first, second, whole] = await settled("shared");
    await nodes.stop(whole);
    await client.put("on two", "acknowledged");
    await nodes.kill(second);
    for (const manifest of storeFiles(nodes, second, /MANIFEST/)) rmSync(manifest);
    await untilNoticed(first, "shared", generation(first));
    const kept = [generation(first), generation(second)];
    await nodes.stop(first);
    // Flipping again repairs the value ("uhe" is the damaged "the"), so only damaged.json keeps the store closed.
    expect(flipIn(nodes, first, "uhe value of shared")).to.be.above(0);
    await Promise.all([nodes.launch(first), nodes.launch(second)]);
    await Promise.all([untilHealing(first), untilHealing(second)]);
    await until("both know a leader", async () =>
      (await nodes.statuses()).every(({ leader }) => leader !== null),
    );

    // While the intact member is down, the two report that they are healing, serve nothing, and keep their files.
    const endpoint = nodes.endpoint(first);
    expect(await ask(endpoint, "/health")).to.have.property("status", 200);
    expect((await ask(endpoint, "/health")).text).to.contain('"status":"healing"');
    expect((await ask(endpoint, "/ready")).text).to.contain("heals from a snapshot");
    expect((await ask(nodes.endpoint(second), "/metrics")).text).to.match(/^raftkv_store_healing\S* 1$/m);
    const reader = await RawClient.greeted(endpoint);
    const replies = await reader.ask([getRequest(1, 0, Buffer.from("a"), false)]);
    reader.close();
    expect(JSON.stringify([...replies.values()]))
      .to.contain("UNAVAILABLE")
      .and.to.contain("heals from a snapshot");
    expect([generation(first), generation(second)]).to.deep.equal(kept);
    for (const name of [first, second]) expect(storeFiles(nodes, name, /\.ldb$/), name).to.not.have.length(0);

    await nodes.launch(whole);
    await untilHealed("shared");
    expect((await client.get("on two"))?.text()).to.equal("acknowledged");
    expect((await ask(endpoint, "/metrics")).text).to.match(/^raftkv_store_healed_total\S* 1$/m);
  });

  it("is replaced by the leader's snapshot when the log is behind as well", async () => {
    const [, follower] = await settled("behind");
    await nodes.stop(follower);
    flipIn(nodes, follower, "raftkv", /checkpoint$/);
    const others = [...nodes.running.keys()].map((name) => nodes.endpoint(name));
    const itsLast = Math.max(...(await nodes.statuses()).map(({ lastIndex }) => lastIndex));
    for (const key of ["more", "and more"]) await client.put(key, "x".repeat(2_000));
    // A follower applies a little later, and a leader keeps its log for a member until that has been silent for a while.
    const look = async (): Promise<true | null> => {
      for (const endpoint of others) await ask(endpoint, "/v1/admin/checkpoint", "POST");
      const firsts = await Promise.all(
        others.map((endpoint) => metricOf(endpoint, "raftkv_raft_first_index")),
      );
      return Math.min(...firsts) > itsLast + 1 ? true : null;
    };
    await until("the others have compacted what it lacks", look);
    await nodes.launch(follower);
    await untilHealed("behind");
  });

  // This one comes last, since it ruins a node.
  it("is fatal if maxHealings is 0", async () => {
    const [, follower] = await settled("kept");
    await nodes.stop(follower);
    flipIn(nodes, follower, "raftkv", /checkpoint$/);
    await nodes.launch(follower, { ...nodes.option(follower), maxHealings: 0 });
    const { cause } = await until("it ends", () => nodes.failures.get(follower) ?? null);
    expect(cause).to.include({ code: "STORE_CORRUPT" });
  });
});
