import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { ConfigurationError, startNode, startTestCluster } from "@raftkv/node";
import type { TestCluster, TestClusterOptions } from "@raftkv/node";
import { ask } from "../support/http.js";

/** Gives a suite its own TMPDIR, and returns a function that lists its contents. */
function ownTemporaryDirectory(): () => string[] {
  const shared = tmpdir();
  let own = "";
  before(() => (process.env["TMPDIR"] = own = mkdtempSync(join(shared, "raftkv-tmpdir-"))));
  after(() => {
    process.env["TMPDIR"] = shared;
    rmSync(own, { recursive: true, force: true });
  });
  return () => readdirSync(own);
}

describe("startTestCluster()", () => {
  const made = ownTemporaryDirectory();
  let cluster: TestCluster;
  let client: Client;
  before(async () => {
    cluster = await startTestCluster();
    client = await connect({ endpoints: [...cluster.endpoints], timeoutMs: PATIENCE_MS });
  });
  after(async () => {
    await client.close();
    await cluster.close();
  });

  it("starts three nodes, and loses nothing when the leader is killed and restarted", async () => {
    expect(cluster.names).to.deep.equal(["n1", "n2", "n3"]);
    await client.put("a", "1");
    const leader = await cluster.leader();
    await cluster.kill(leader);
    expect(cluster.node(leader)).to.equal(null);
    await client.put("b", "2");
    expect(await cluster.leader()).not.to.equal(leader);
    await cluster.restart(leader);
    const own = await connect({ endpoints: [cluster.endpoint(leader)], timeoutMs: PATIENCE_MS });
    expect((await own.get("a"))?.text()).to.equal("1");
    expect((await own.get("b"))?.text()).to.equal("2");
    await own.close();
  });

  it("cuts the leader off, which misses the later writes until it is healed", async () => {
    const old = await cluster.leader();
    const revision = async () => (await cluster.node(old)?.status({ hash: false }))?.revision ?? 0;
    await cluster.isolate(old);
    expect(await cluster.leader()).not.to.equal(old);
    const put = await client.put("c", "3");
    expect(await revision()).to.be.below(put.revision);
    await cluster.heal();
    await until("it catches up", async () => (await revision()) >= put.revision);
  });

  it("cuts off every node that it is given, so that the leader is left alone", async () => {
    const leader = await cluster.leader();
    const [first = "", second = ""] = cluster.names.filter((name) => name !== leader);
    await cluster.isolate(first, second);
    await until(
      "it steps down",
      async () => (await cluster.node(leader)?.status({ hash: false }))?.role !== "leader",
    );
    await cluster.heal();
  });

  it("keeps what was acknowledged when all nodes are killed at once", async () => {
    await Promise.all(Array.from({ length: 100 }, (_, at) => client.put(`k/${at}`, String(at))));
    await Promise.all(cluster.names.map((name) => cluster.kill(name)));
    await Promise.all(cluster.names.map((name) => cluster.restart(name)));
    let found = 0;
    for await (const { key } of client.range({ prefix: "k/" })) if (key !== "") found += 1;
    expect(found).to.equal(100);
  });

  it("refuses a name that no node has", async () => {
    expect(() => cluster.endpoint("n4")).to.throw(RangeError, "there is no node n4: there are n1, n2, n3");
    for (const call of ["kill", "stop", "restart"] as const)
      expect(await cluster[call]("n4").catch((error: unknown) => error)).to.be.instanceOf(RangeError);
  });

  // This one comes last, since it ends the cluster.
  it("frees its ports and its directory on close(), which may be called twice", async () => {
    expect(made()).to.have.length(1);
    const node = cluster.node("n1");
    await client.close();
    await Promise.all([cluster.close(), cluster.close()]);
    await node?.ended;
    expect(cluster.node("n1")).to.equal(null);
    for (const endpoint of cluster.endpoints) {
      const error = await ask(endpoint, "/health").catch((reason: unknown) => reason);
      expect(error).to.include({ code: "ECONNREFUSED" });
    }
    expect(made()).to.deep.equal([]);
  });
});

describe("startTestCluster() rejects these options, and leaves no files behind", () => {
  const made = ownTemporaryDirectory();
  const refusals: readonly (readonly [unknown, new (...values: never[]) => Error, string])[] = [
    [{ nodes: 0 }, RangeError, "nodes is 0"],
    [{ settings: { tickMs: 5_000 } }, ConfigurationError, '--tick-ms is "5000"'],
    [{ settings: { tickMs: "x" } }, ConfigurationError, '--tick-ms is "x"'],
    [{ node: 1 }, ConfigurationError, 'is "node", but must be one of nodes, settings, timeoutMs'],
    [{ timeout: 5 }, ConfigurationError, 'is "timeout"'],
    [{ settings: { "tick-ms": 5 } }, ConfigurationError, 'is "tick-ms", but must be tickMs'],
    [{ settings: { logLevle: "info" } }, ConfigurationError, 'is "logLevle", but must be logLevel'],
    [{ timeoutMs: "8s" }, ConfigurationError, 'timeoutMs is "8s"'],
    [1, ConfigurationError, "must be an object, as in { nodes: 3 }"],
  ];

  for (const [options, kind, message] of refusals) {
    it(JSON.stringify(options), async () => {
      const error = await startTestCluster(options as TestClusterOptions).then(
        (cluster) => cluster.close(),
        (reason: unknown) => reason,
      );
      expect(error).to.be.instanceOf(kind).and.to.have.property("message").that.contains(message);
      expect(made()).to.deep.equal([]);
    });
  }
});

describe("startNode()", () => {
  it("starts a single-node cluster if it gets no options, and ends on close()", async () => {
    const node = await startNode();
    const client = await connect({ endpoints: [node.endpoint] });
    await client.put("a", "1");
    expect((await client.get("a"))?.text()).to.equal("1");
    await client.close();
    expect((await node.status()).role).to.equal("leader");
    await node.close();
    await node.ended;
  });
});
