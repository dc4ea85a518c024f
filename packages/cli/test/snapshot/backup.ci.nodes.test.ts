import { readFileSync, readdirSync, rmSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { expect } from "chai";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { SnapshotInspection } from "@raftkv/node";
import { formatHostPort } from "@raftkv/node";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import { PATIENCE_MS, codeOf, directoryForEachTest, metricOf, until } from "@raftkv/kit";
import { statusAlong } from "@raftkv/launcher";
import { raftkv } from "../support/captured.js";

async function json<T>(args: readonly string[]): Promise<T> {
  const done = await raftkv([...args, "--json"]);
  expect(done.code, done.err).to.equal(0);
  return JSON.parse(done.out.toString()) as T;
}

async function hashAt(address: string, revision: number): Promise<string | null> {
  const status = await statusAlong({ address }, revision, { timeoutMs: PATIENCE_MS });
  return status.ok ? status.value.hash : null;
}

function membersOf({ options }: LocalNodes): string {
  const members = options.map(
    ({ advertisePeer, name, witness }) =>
      `${name}=${formatHostPort(advertisePeer)}${witness ? "/witness" : ""}`,
  );
  return members.join();
}

/** Restores each member with a separate command, as on separate machines. */
async function restoreAll(nodes: LocalNodes, file: string, ...more: readonly string[]) {
  const restored: { readonly source: string; readonly stateHash: string }[] = [];
  for (const { dataDir, name } of nodes.options) {
    const member = ["--name", name, "--data-dir", dataDir, "--initial-cluster", membersOf(nodes)];
    restored.push(await json(["snapshot", "restore", file, ...member, "--control", ...more]));
  }
  return restored;
}

/** Lets eight callers overwrite 50 keys each with a rising count. `acknowledged` has each key's last count. */
function startLoad(client: Client) {
  const stopping = new AbortController();
  const acknowledged = new Map<string, number>();
  const write = async (caller: number): Promise<void> => {
    for (let count = 0; !stopping.signal.aborted; count += 1) {
      const key = `load/${caller}/${count % 50}`;
      await client.put(key, `${count} ${"x".repeat(200)}`);
      acknowledged.set(key, count);
    }
  };
  const writing = Promise.all(Array.from({ length: 8 }, (_, caller) => write(caller)));
  const stop = async (): Promise<void> => {
    stopping.abort();
    await writing;
  };
  return { acknowledged, stop };
}

describe("a backup of a cluster (R23, S10)", () => {
  let nodes: LocalNodes;
  let client: Client;

  before(async () => {
    nodes = await startCluster();
    client = await nodes.connect();
  });

  const directory = directoryForEachTest();

  /** Saves a snapshot from the node `from`, and returns the file's path. */
  async function saveSnapshot(from = "n1"): Promise<string> {
    const file = join(directory(), "saved");
    await json(["snapshot", "save", file, "--endpoints", nodes.endpoint(from)]);
    return file;
  }

  it("a follower's snapshot under load has every acknowledged write, and restores to the same hash @long", async () => {
    const load = startLoad(client);
    await until("there is load", () => load.acknowledged.size > 300);
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("leased", "v", { lease: lease.id });
    const leader = await nodes.leader();
    const follower = nodes.options.find(({ name }) => name !== leader.name)?.name ?? "";
    const countsBeforeSave = new Map(load.acknowledged);
    const file = await saveSnapshot(follower);
    const snapshot = await json<SnapshotInspection>(["snapshot", "inspect", file]);
    expect(snapshot).to.include({ node: follower, clusterId: leader.clusterId, attached: 1 });
    for (const { name } of nodes.options) {
      const hash = await until("it has applied that revision", () =>
        hashAt(nodes.endpoint(name), snapshot.revision),
      );
      expect(hash, `${name} at revision ${snapshot.revision}, under load`).to.equal(snapshot.hash);
    }
    await load.stop();

    const restored = await planCluster();
    const results = await restoreAll(restored, file, "--bump-revision", "0");
    expect(new Set(results.map(({ source, stateHash }) => `${source} ${stateHash}`)).size).to.equal(1);
    const checkpoints = restored.options.map(({ dataDir }) =>
      readFileSync(join(dataDir, "groups", "1", "checkpoint"), "hex"),
    );
    expect(new Set(checkpoints).size, "the same bytes").to.equal(1);
    await restored.start();
    const statuses = await restored.converged();
    for (const status of statuses) {
      expect(status.clusterId).to.equal(statuses[0]?.clusterId).and.not.equal(snapshot.clusterId);
      expect(status).to.include({ revision: snapshot.revision, hash: snapshot.hash });
    }
    const restoredClient = await restored.connect();
    await Promise.all(
      [...countsBeforeSave].map(async ([key, count]) => {
        expect(Number.parseInt((await restoredClient.get(key))?.text() ?? "", 10), key).to.be.at.least(count);
      }),
    );
    expect((await restoredClient.get("leased"))?.lease, "leases stay").to.equal(lease.id);
    expect((await restoredClient.put("more", "of it")).revision).to.equal(snapshot.revision + 1);
    await restoredClient.close();
    await lease.revoke();
  });

  it("a member that joins a restored cluster gets the data as a snapshot, and has the same hash (R23)", async () => {
    const { revision } = await client.put("restored", "it");
    await client.put("gone", "before");
    await client.delete("gone");
    const file = await saveSnapshot();
    const { index } = await json<SnapshotInspection>(["snapshot", "inspect", file]);
    const restored = await planCluster({ nodes: 1 });
    await restoreAll(restored, file);
    await restored.start();
    const restoredClient = await restored.connect();
    await restoredClient.put("behind", "it");
    const options = await restored.prepareToJoin("n2");
    await restoredClient.members.add("n2", { peer: `127.0.0.1:${options.listenPeer.port}` });
    await restored.start("n2");
    await until("n2 votes", async () => {
      const members = await restoredClient.members.list();
      return members.find(({ name }) => name === "n2")?.role === "voter" ? true : null;
    });
    await restoredClient.put("last", "of it");
    const [n1, n2] = await restored.converged();
    expect(n2?.stateHash).to.be.a("string").and.equal(n1?.stateHash);
    expect(n2).to.include({ hash: n1?.hash, clusterId: n1?.clusterId });
    // The restored data was never in n1's log, so n2 can only have received it as a snapshot.
    expect(await metricOf(restored.endpoint("n2"), "raftkv_snapshots_received_total")).to.equal(1);
    expect(await metricOf(restored.endpoint("n2"), "raftkv_raft_first_index")).to.be.greaterThan(index);
    const n2Client = await restored.connect({ endpoints: [restored.endpoint("n2")] });
    expect(await n2Client.get("restored", { consistency: "serializable" })).to.include({
      modRevision: revision,
    });
    expect(
      (await n2Client.get("gone", { revision: revision + 1, consistency: "serializable" }))?.text(),
      "and the history",
    ).to.equal("before");
    await n2Client.close();
    await restoredClient.close();
  });

  it("a restored cluster rejects members and clients of the old cluster (R25)", async () => {
    const file = await saveSnapshot();
    const restored = await planCluster();
    await restoreAll(restored, file);
    await nodes.stop("n3");
    await restored.launch("n1");
    await restored.launch("n2");
    // The old n3 starts at the new n3's address. The two new members must keep waiting for their third.
    const { advertiseClient, advertisePeer, initialCluster, listenClient, listenPeer } =
      restored.option("n3");
    const place = { advertiseClient, advertisePeer, initialCluster, listenClient, listenPeer };
    await restored.launch("n3", { ...nodes.option("n3"), ...place });
    const [n1] = await restored.statuses();
    expect(n1).to.include({ role: "forming", clusterId: null });
    await restored.stop("n3");
    await restored.start("n3");
    expect((await restored.statuses())[0]?.clusterId).to.be.a("string");
    const { clusterId } = await nodes.leader();
    const stranger = connect({ endpoints: restored.endpoints, clusterId: clusterId ?? "" });
    expect(await codeOf(stranger)).to.equal("WRONG_CLUSTER");
    await nodes.start("n3");
  });

  it("members that were restored with different options do not form a cluster", async () => {
    const file = await saveSnapshot();
    const restored = await planCluster({ nodes: 2 });
    const member = (name: string): string[] => {
      const { dataDir } = restored.option(name);
      const where = ["--name", name, "--data-dir", dataDir, "--initial-cluster", membersOf(restored)];
      return ["snapshot", "restore", file, ...where];
    };
    const first = await json<{ readonly source: string }>(member("n1"));
    const second = await json<{ readonly source: string }>([...member("n2"), "--bump-revision", "10"]);
    expect(first.source).to.not.equal(second.source);
    await Promise.all(restored.names.map((name) => restored.launch(name)));
    for (const { role } of await restored.statuses()) expect(role).to.equal("forming");
  });

  it("--bump-revision and --mark-compacted raise the revision and drop history, with a witness (R24)", async () => {
    const { revision } = await client.put("before", "it");
    const restored = await planCluster({ witnesses: 1 });
    await restoreAll(restored, await saveSnapshot(), "--bump-revision", "1000000", "--mark-compacted");
    expect(readdirSync(restored.option("n3").dataDir), "a witness has no data").to.deep.equal(["node.json"]);
    await restored.start();
    const restoredClient = await restored.connect();
    expect(await restoredClient.get("before")).to.include({ modRevision: revision });
    expect(await codeOf(restoredClient.get("before", { revision }))).to.equal("COMPACTED");
    expect((await restoredClient.put("behind", "it")).revision).to.be.greaterThan(revision + 1_000_000);
    await restoredClient.close();
    // It resumes as any cluster does.
    await restored.restart();
  });

  it("saving works through a witness, is denied to web pages, and needs a majority unless serializable", async () => {
    const cluster = await startCluster({ witnesses: 1, settings: { requestTimeoutMs: undefined } });
    const save = (name: string, ...more: readonly string[]) => {
      const file = join(directory(), `of-${name}`);
      return raftkv(["snapshot", "save", file, "--endpoints", cluster.endpoint(name), ...more]);
    };
    expect(await save("n3")).to.include({ code: 0 });
    rmSync(join(directory(), "of-n3"));
    const page = await new Promise((resolve) => {
      const headers = { origin: "http://elsewhere" };
      get(`http://${cluster.endpoint("n1")}/v1/snapshot`, { headers, agent: false }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
    });
    expect(page).to.equal(403);
    await cluster.stop("n2");
    await cluster.stop("n3");
    const alone = await save("n1");
    expect(alone).to.include({ code: 3 });
    expect(alone.err).to.contain("no leader confirmed a read");
    expect(readdirSync(directory()), "nothing is left").to.deep.equal([]);
    const stale = await save("n1", "--consistency", "serializable");
    expect(stale.code).to.equal(0);
    expect(stale.err).to.match(/^warning: the snapshot holds no keys.*\n$/);
  });
});
