import { once } from "node:events";
import { rmSync } from "node:fs";
import { statfs as fileSystemSpace } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { connect } from "@raftkv/client";
import { PATIENCE_MS } from "@raftkv/kit";
import { TestNodes } from "@raftkv/node";
import { startCluster } from "../../dist/testing/test-cluster.js";
import { FailingDisk } from "../support/failing-disk.js";

/** Far longer than a test may take, so no test passes by waiting for it. */
const NEVER_MS = 3_600_000;

const failureOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error: unknown) => error);

describe("a test cluster with a failing node", () => {
  let nodes: TestNodes;

  afterEach(() => nodes.close());

  /** Returns a function that makes all further syncs of these nodes fail. */
  function breakable(...names: string[]): () => void {
    const disk = new FailingDisk();
    for (const name of names) nodes.parts.set(name, { fileSystem: disk.fileSystem });
    return () => (disk.failure = new Error("EIO: i/o error, fdatasync"));
  }

  for (const count of [1, 2]) {
    it(`rejects its start at once with NODE_FAILED if one of ${count} nodes fails`, async () => {
      nodes = await TestNodes.create(count);
      const breakDisk = breakable("n1");
      // A node first calls `statfs` after its log is open, so `startNode` itself does not fail.
      const statfs = (path: string) => {
        breakDisk();
        return fileSystemSpace(path);
      };
      nodes.parts.set("n1", { ...nodes.parts.get("n1"), statfs });
      const error = await failureOf(startCluster(nodes, NEVER_MS));
      expect(error).to.include({ code: "NODE_FAILED", node: "n1" });
      expect((error as Error).message).to.match(/^node n1 of the test cluster failed: .*EIO/);
      expect((error as Error).cause).to.include({ code: "WAL_POISONED" });
    });
  }

  it("rejects leader() at once if a node restarts with a damaged directory", async () => {
    nodes = await TestNodes.create(1);
    const cluster = await startCluster(nodes, NEVER_MS);
    await cluster.stop("n1");
    for (const part of ["wal", "groups"]) rmSync(join(nodes.option("n1").dataDir, part), { recursive: true });
    await cluster.restart("n1");
    const error = await failureOf(cluster.leader());
    expect((error as Error).cause).to.include({ code: "DAMAGED" });
  });

  it("only warns while a majority serves, rejects leader() without one, and recovers on restart", async () => {
    nodes = await TestNodes.create(3);
    const breakDisk = breakable("n3");
    const cluster = await startCluster(nodes, NEVER_MS);
    const client = await connect({ endpoints: [...cluster.endpoints], timeoutMs: PATIENCE_MS });
    const warned = once(process, "warning");
    breakDisk();
    try {
      await client.put("k", "v");
    } finally {
      await client.close();
    }
    const [warning] = (await warned) as [Error];
    expect(warning).to.include({ code: "NODE_FAILED" });
    expect(warning.message).to.match(/^node n3 .*EIO/);
    expect(await cluster.leader()).not.to.equal("n3");
    await cluster.kill("n1");
    expect(await failureOf(cluster.leader())).to.include({ code: "NODE_FAILED", node: "n3" });
    nodes.parts.delete("n3");
    await cluster.restart("n3");
    expect(await cluster.leader()).to.be.oneOf(["n2", "n3"]);
  });
});
