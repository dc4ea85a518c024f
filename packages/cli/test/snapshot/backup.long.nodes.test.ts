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
import { PATIENCE_MS, metricOf, until } from "@raftkv/kit";
import { probeStatus } from "../../dist/connect/probe.js";
import { raftkv } from "../support/captured.js";
import { temporaryDirectory } from "../support/temporary.js";

async function json<T>(args: readonly string[]): Promise<T> {
  const done = await raftkv([...args, "--json"]);
  expect(done.code, done.err).to.equal(0);
  return JSON.parse(done.out.toString()) as T;
}

async function hashAt(address: string, revision: number): Promise<string | null> {
  const status = await probeStatus(address, { timeoutMs: PATIENCE_MS, hash: revision });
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

async function codeOf(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise;
    return null;
  } catch (error) {
    return (error as { readonly code?: unknown }).code;
  }
}

describe("a backup of a cluster (R23, S10)", () => {
  let nodes: LocalNodes;
  let client: Client;

  before(async () => {
    nodes = await startCluster();
    client = await nodes.connect();
  });

  const directory = temporaryDirectory();

  /** Saves a snapshot from the node `from`, and returns the file's path. */
  async function saved(from = "n1"): Promise<string> {
    const file = join(directory(), "saved");
    await json(["snapshot", "save", file, "--endpoints", nodes.endpoint(from)]);
    return file;
  }

  it("a follower's snapshot under load has every acknowledged write, and restores to the same hash", async () => {
    const stop = new AbortController();
    const acknowledged = new Map<string, number>();
    const load = Promise.all(
      Array.from({ length: 8 }, async (_, caller) => {
        for (let i = 0; !stop.signal.aborted; i += 1) {
          const key = `load/${caller}/${i % 50}`;
          await client.put(key, `${i} ${"x".repeat(200)}`);
          acknowledged.set(key, i);
        }
      }),
    );
    await until("there is load", () => (acknowledged.size > 300 ? true : null));
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("leased", "v", { lease: lease.id });
    const leader = await nodes.leader();
    const follower = nodes.options.find(({ name }) => name !== leader.name)?.name ?? "";
    const expected = new Map(acknowledged);
    const file = await saved(follower);
    const found = await json<SnapshotInspection>(["snapshot", "inspect", file]);
    expect(found).to.include({ node: follower, clusterId: leader.clusterId, attached: 1 });
    for (const { name } of nodes.options) {
      const hash = await until("it has applied that revision", () =>
        hashAt(nodes.endpoint(name), found.revision),
      );
      expect(hash, `${name} at revision ${found.revision}, under load`).to.equal(found.hash);
    }
    stop.abort();
    await load;

    const made = await planCluster();
    const restored = await restoreAll(made, file);
    expect(new Set(restored.map(({ source, stateHash }) => `${source} ${stateHash}`)).size).to.equal(1);
    const checkpoints = made.options.map(({ dataDir }) =>
      readFileSync(join(dataDir, "groups", "1", "checkpoint"), "hex"),
    );
    expect(new Set(checkpoints).size, "the same bytes").to.equal(1);
    await made.start();
    const statuses = await made.converged();
    for (const status of statuses) {
      expect(status.clusterId).to.equal(statuses[0]?.clusterId).and.not.equal(found.clusterId);
      expect(status).to.include({ revision: found.revision, hash: found.hash });
    }
    const there = await made.connect();
    await Promise.all(
      [...expected].map(async ([key, at]) => {
        expect(Number.parseInt((await there.get(key))?.text() ?? "", 10), key).to.be.at.least(at);
      }),
    );
    expect((await there.get("leased"))?.lease, "leases stay").to.equal(lease.id);
    expect((await there.put("more", "of it")).revision).to.equal(found.revision + 1);
    await there.close();
    await lease.revoke();
  });

  it("a member that joins a restored cluster gets the data as a snapshot, and has the same hash (R23)", async () => {
    const { revision } = await client.put("restored", "it");
    await client.put("gone", "before");
    await client.delete("gone");
    const file = await saved();
    const { index } = await json<SnapshotInspection>(["snapshot", "inspect", file]);
    const made = await planCluster({ nodes: 1 });
    await restoreAll(made, file);
    await made.start();
    const there = await made.connect();
    await there.put("behind", "it");
    const options = await made.prepareToJoin("n2");
    await there.members.add("n2", { peer: `127.0.0.1:${options.listenPeer.port}` });
    await made.start("n2");
    await until("n2 votes", async () => {
      const members = await there.members.list();
      return members.find(({ name }) => name === "n2")?.role === "voter" ? true : null;
    });
    await there.put("last", "of it");
    const [n1, n2] = await made.converged();
    expect(n2?.stateHash).to.be.a("string").and.equal(n1?.stateHash);
    expect(n2).to.include({ hash: n1?.hash, clusterId: n1?.clusterId });
    // The restored data was never in n1's log, so n2 can only have received it as a snapshot.
    expect(await metricOf(made.endpoint("n2"), "raftkv_snapshots_received_total")).to.equal(1);
    expect(await metricOf(made.endpoint("n2"), "raftkv_raft_first_index")).to.be.greaterThan(index);
    const own = await made.connect({ endpoints: [made.endpoint("n2")] });
    expect(await own.get("restored", { consistency: "serializable" })).to.include({ modRevision: revision });
    expect(
      (await own.get("gone", { revision: revision + 1, consistency: "serializable" }))?.text(),
      "and the history",
    ).to.equal("before");
    await own.close();
    await there.close();
  });

  it("a restored cluster rejects members and clients of the old cluster (R25)", async () => {
    const file = await saved();
    const made = await planCluster();
    await restoreAll(made, file);
    await nodes.stop("n3");
    await made.launch("n1");
    await made.launch("n2");
    // The old n3 starts at the new n3's address. The two new members must keep waiting for their third.
    const { advertiseClient, advertisePeer, initialCluster, listenClient, listenPeer } = made.option("n3");
    const place = { advertiseClient, advertisePeer, initialCluster, listenClient, listenPeer };
    await made.launch("n3", { ...nodes.option("n3"), ...place });
    const [n1] = await made.statuses();
    expect(n1).to.include({ role: "forming", clusterId: null });
    await made.stop("n3");
    await made.start("n3");
    expect((await made.statuses())[0]?.clusterId).to.be.a("string");
    const { clusterId } = await nodes.leader();
    const stranger = connect({ endpoints: made.endpoints, clusterId: clusterId ?? "" });
    expect(await codeOf(stranger)).to.equal("WRONG_CLUSTER");
    await nodes.start("n3");
  });

  it("members that were restored with different options do not form a cluster", async () => {
    const file = await saved();
    const made = await planCluster({ nodes: 2 });
    const member = (name: string): string[] => {
      const { dataDir } = made.option(name);
      const where = ["--name", name, "--data-dir", dataDir, "--initial-cluster", membersOf(made)];
      return ["snapshot", "restore", file, ...where];
    };
    const first = await json<{ readonly source: string }>(member("n1"));
    const second = await json<{ readonly source: string }>([...member("n2"), "--bump-revision", "10"]);
    expect(first.source).to.not.equal(second.source);
    await Promise.all(made.names.map((name) => made.launch(name)));
    for (const { role } of await made.statuses()) expect(role).to.equal("forming");
  });

  it("--bump-revision and --mark-compacted raise the revision and drop history, with a witness (R24)", async () => {
    const { revision } = await client.put("before", "it");
    const made = await planCluster({ witnesses: 1 });
    await restoreAll(made, await saved(), "--bump-revision", "1000000", "--mark-compacted");
    expect(readdirSync(made.option("n3").dataDir), "a witness has no data").to.deep.equal(["node.json"]);
    await made.start();
    const there = await made.connect();
    expect(await there.get("before")).to.include({ modRevision: revision });
    expect(await codeOf(there.get("before", { revision }))).to.equal("COMPACTED");
    expect((await there.put("behind", "it")).revision).to.be.greaterThan(revision + 1_000_000);
    await there.close();
    // It resumes as any cluster does.
    await made.restart();
  });

  it("saving works through a witness, is denied to web pages, and needs a majority unless serializable", async () => {
    const made = await startCluster({ witnesses: 1, settings: { requestTimeoutMs: undefined } });
    const save = (name: string, ...more: readonly string[]) => {
      const file = join(directory(), `of-${name}`);
      return raftkv(["snapshot", "save", file, "--endpoints", made.endpoint(name), ...more]);
    };
    expect(await save("n3")).to.include({ code: 0 });
    rmSync(join(directory(), "of-n3"));
    const page = await new Promise((resolve) => {
      const headers = { origin: "http://elsewhere" };
      get(`http://${made.endpoint("n1")}/v1/snapshot`, { headers, agent: false }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
    });
    expect(page).to.equal(403);
    await made.stop("n2");
    await made.stop("n3");
    const alone = await save("n1");
    expect(alone).to.include({ code: 3 });
    expect(alone.err).to.contain("no leader confirmed a read");
    expect(readdirSync(directory()), "nothing is left").to.deep.equal([]);
    const stale = await save("n1", "--consistency", "serializable");
    expect(stale.code).to.equal(0);
    expect(stale.err).to.match(/^warning: the snapshot holds no keys.*\n$/);
  });
});
