// The exit codes are 2 for wrong usage, 69 for a resource that is not available yet, 75 for a directory in use, and 76
// for a damaged directory.
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { failure, until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { exitCodeOf, freePorts, startNode } from "@raftkv/node";
import { REPLY_ERROR, getRequest, putRequest } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";

describe("a node's identity and data directory (R25)", () => {
  let nodes: LocalNodes;

  it("a node creates no directory without --init or --join", async () => {
    nodes = await planCluster({ nodes: 1 });
    const options = { ...nodes.option("n1"), start: "resume" as const };
    const error = await failure(startNode(options));
    expect(error.code).to.equal("NO_DATA");
    expect(exitCodeOf(error)).to.equal(2);
    expect(error.message).to.contain("--init").and.to.contain("--join");
    expect(existsSync(options.dataDir), "nothing was written").to.equal(false);
  });

  it("a node resumes its existing identity despite --init, and refuses another name", async () => {
    nodes = await startCluster({ nodes: 1 });
    const { serverId, clusterId } = await nodes.leader();
    await nodes.stop("n1");
    const error = await failure(startNode({ ...nodes.option("n1"), name: "other" }));
    expect(exitCodeOf(error)).to.equal(2);
    expect(error.message).to.contain("n1");
    await nodes.launch("n1");
    expect(await nodes.leader()).to.deep.include({ serverId, clusterId });
  });

  it("a mistyped address can be corrected until the cluster has formed", async () => {
    nodes = await planCluster({ nodes: 2 });
    const options = nodes.option("n1");
    const [port = 0] = await freePorts(1);
    const initialCluster = options.initialCluster.map((member) =>
      member.name === "n2" ? { ...member, port } : member,
    );
    const mistyped = await startNode({ ...options, initialCluster });
    await mistyped.close();
    await nodes.start();
  });

  it("nodes with different member lists form a cluster only once the lists agree", async () => {
    nodes = await planCluster();
    const options = nodes.option("n1");
    const initialCluster = options.initialCluster.filter(({ name }) => name !== "n3");
    await nodes.launch("n1", { ...options, initialCluster });
    await nodes.launch("n2");
    await nodes.launch("n3");
    await until("n2 and n3 have met", async () => {
      const status = await nodes.status("n2");
      return status.members.some(({ name, serverId }) => name === "n3" && serverId !== null);
    });
    await nodes.stop("n1");
    expect((await nodes.statuses()).map(({ role }) => role)).to.deep.equal(["forming", "forming"]);
    await nodes.start("n1");
  });

  it("a directory without node.json but with data is damaged, not new", async () => {
    nodes = await startCluster({ nodes: 1 });
    await nodes.stop("n1");
    const { dataDir } = nodes.option("n1");
    rmSync(join(dataDir, "node.json"));
    expect(exitCodeOf(await failure(startNode(nodes.option("n1"))))).to.equal(76);
    rmSync(join(dataDir, "groups"), { recursive: true });
    expect(
      exitCodeOf(await failure(startNode(nodes.option("n1")))),
      "the log still knows the group",
    ).to.equal(76);
  });

  it("a directory without its log is damaged, since the node has lost its votes and entries", async () => {
    nodes = await startCluster({ nodes: 1 });
    await nodes.stop("n1");
    const { dataDir } = nodes.option("n1");
    rmSync(join(dataDir, "wal"), { recursive: true });
    // Remove the store too. It may never have had a checkpoint, so the check must not depend on it.
    rmSync(join(dataDir, "groups"), { recursive: true });
    for (const attempt of ["first", "second"]) {
      const node = await nodes.launch("n1");
      const error = await failure(node.ended);
      expect(exitCodeOf(error), attempt).to.equal(76);
      expect(error.message, attempt).to.contain("no log");
      await nodes.stop("n1");
    }
  });

  it("a log that ends before the store's checkpoint is damaged (S3)", async () => {
    nodes = await startCluster({ nodes: 1 });
    await nodes.stop("n1");
    const { dataDir } = nodes.option("n1");
    cpSync(join(dataDir, "wal"), join(nodes.dir, "older"), { recursive: true });
    await nodes.start("n1");
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    await client.ask([putRequest(1, 0, Buffer.from("k"), Buffer.from("v"))]);
    client.close();
    await nodes.stop("n1");
    rmSync(join(dataDir, "wal"), { recursive: true });
    cpSync(join(nodes.dir, "older"), join(dataDir, "wal"), { recursive: true });
    const error = await failure((await nodes.launch("n1")).ended);
    expect(exitCodeOf(error)).to.equal(76);
    expect(error.message).to.contain("before the store's checkpoint");
  });

  it("a node that comes back with another client address is found there", async () => {
    nodes = await startCluster({ nodes: 1 });
    await nodes.stop("n1");
    const [port = 0] = await freePorts(1);
    const address = { host: "127.0.0.1", port };
    nodes.change("n1", { listenClient: address, advertiseClient: address });
    await nodes.launch("n1");
    expect((await nodes.leader()).leaderClient).to.equal(`127.0.0.1:${port}`);
  });

  it("a node without a cluster answers a serializable get with UNAVAILABLE, not with a missing key", async () => {
    nodes = await planCluster();
    await nodes.launch("n1");
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    const replies = await client.ask([getRequest(1, 0, Buffer.from("k"), false)]);
    expect(replies.get(1)).to.deep.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
    client.close();
  });

  it("the error names node.json if it is malformed, and its format if that is newer", async () => {
    nodes = await planCluster({ nodes: 1 });
    const { dataDir } = nodes.option("n1");
    mkdirSync(dataDir, { recursive: true });
    writeFileSync(join(dataDir, "node.json"), "{");
    expect((await failure(startNode(nodes.option("n1")))).message).to.contain("node.json");
    writeFileSync(join(dataDir, "node.json"), JSON.stringify({ format: 3 }));
    expect((await failure(startNode(nodes.option("n1")))).message).to.contain("format 2");
  });

  it("a second node on the same directory fails with the first one's process id", async () => {
    nodes = await startCluster({ nodes: 1 });
    const error = await failure(startNode(nodes.option("n1")));
    expect(exitCodeOf(error)).to.equal(75);
    expect(error.message).to.contain(String(process.pid));
  });

  it("a node whose port is in use fails with that address", async () => {
    nodes = await planCluster({ nodes: 2 });
    await nodes.launch("n1");
    const taken = { ...nodes.option("n2"), listenClient: nodes.option("n1").listenClient };
    const error = await failure(startNode(taken));
    expect(exitCodeOf(error)).to.equal(69);
    expect(error.message).to.contain(nodes.endpoint("n1"));
  });

  it("a cluster forms once every member was reached, and all agree on its id", async () => {
    nodes = await planCluster();
    await nodes.launch("n1");
    await nodes.launch("n2");
    await until("n1 and n2 know each other", async () => {
      const known = (await nodes.statuses()).map(
        (status) => status.members.filter((m) => m.serverId !== null).length,
      );
      return known.every((count) => count === 2);
    });
    expect((await nodes.statuses()).map((status) => status.role)).to.deep.equal(["forming", "forming"]);
    await nodes.start("n3");
    const ids = (await nodes.statuses()).map((status) => status.clusterId);
    expect(new Set(ids).size).to.equal(1);
    expect(ids[0]).to.match(/^[0-9a-f]{32}$/);
  });

  it("a wiped member gets a new server id, which the others do not accept under its old name", async () => {
    nodes = await startCluster();
    const before = await nodes.leader();
    const victim = before.name === "n1" ? "n2" : "n1";
    await nodes.stop(victim);
    rmSync(nodes.option(victim).dataDir, { recursive: true });
    const wiped = await nodes.launch(victim);
    const rest = nodes.options.map((options) => options.name).filter((name) => name !== victim);
    for (const name of rest) {
      const record = JSON.parse(readFileSync(join(nodes.option(name).dataDir, "node.json"), "utf8")) as {
        members: { name: string; serverId: string }[];
      };
      const known = record.members.find((member) => member.name === victim)?.serverId;
      expect(known).to.equal(before.members.find((member) => member.name === victim)?.serverId);
      expect(known).not.to.equal((await wiped.status()).serverId);
    }
    expect(await wiped.status()).to.deep.include({ clusterId: null, role: "forming" });
  });
});
