import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { LOG_FORMAT } from "@raftkv/fsm";
import {
  PATIENCE_MS,
  PATIENTLY,
  closeWithTest,
  codeOf,
  skipFor,
  skipWithout,
  temporaryDirectory,
  until,
} from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { PAUSE_MS } from "./mixed/load.js";
import { RELEASES } from "./releases.js";

const [, , RELEASE] = RELEASES;

describe(`a cluster that is upgraded from ${RELEASE.version} under load, and then has stamps`, function () {
  let released: Build;
  let nodes: NodeProcesses;
  let client: Client;

  /** Returns the checkpoint's format, and the name and inode of each database. */
  const storeOf = (name: string): [format: string, databases: string] => {
    const folder = join(nodes.dataDir(name), "groups", "1");
    const databases = readdirSync(folder).filter((file) => file.startsWith("store-"));
    return [
      readFileSync(join(folder, "checkpoint"), "latin1").split(" ")[1] ?? "",
      databases.map((file) => `${file} ${statSync(join(folder, file)).ino}`).join(),
    ];
  };
  const replace = async (name: string, build: Build): Promise<void> => {
    await nodes.stop(name);
    nodes.spawn(name, build.executable);
    await nodes.ready(name);
  };
  const run = async (build: Build, ...args: string[]): Promise<string> => {
    const { exitCode, stderr, stdout } = await build.command(args, {
      env: { RAFTKV_ENDPOINTS: nodes.endpoints.join() },
    });
    return exitCode === 0 ? stdout : `failed: ${stderr}`;
  };
  /** Restores a file with the command of `build`, and returns a client of today's node on the result. */
  const restored = async (build: Build, file: string): Promise<Client> => {
    const [listenClient = "", listenPeer = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const [dataDir, initialCluster] = [join(temporaryDirectory(), "n1"), `n1=${listenPeer}`];
    const place = ["--name", "n1", "--data-dir", dataDir, "--initial-cluster", initialCluster];
    expect(await run(build, "snapshot", "restore", file, ...place, "--control")).to.not.match(/^failed/);
    const raw = { name: "n1", dataDir, listenClient, listenPeer, initialCluster, logLevel: "silent" };
    closeWithTest(await startNode(parseNodeOptions(raw, {})));
    const reader = await (
      await TODAY.load("@raftkv/client")
    ).connect({ endpoints: [listenClient], timeoutMs: PATIENCE_MS });
    closeWithTest(reader);
    return reader;
  };

  before(async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    released = await releasedBuild(RELEASE);
    nodes = await planCluster({ processes: true });
    for (const name of nodes.names) nodes.spawn(name, released.executable);
    await nodes.leader(({ logFormat }) => logFormat === RELEASE.logFormat);
    client = await nodes.connect({ clientName: "shop" });
  });
  after(() => nodes?.close());

  it("copies no store, can go back until the last member is upgraded, and then undoes an older change (S16)", async () => {
    const writer = new PutLoad([await nodes.connect()], { prefix: "load/" }).watch().start(PAUSE_MS.usual);
    await client.put("order", "paid");
    const { revision } = await client.delete("order");
    const before = nodes.names.map(storeOf);
    expect(await codeOf(client.history("order"))).to.equal("NOT_UPGRADED");
    for (const [name, build] of [
      ["n1", TODAY],
      ["n1", released],
      ["n1", TODAY],
      ["n2", TODAY],
    ] as const)
      await replace(name, build);
    await until("n1 leads", async () => {
      if ((await nodes.status("n1")).role === "leader") return true;
      await client.members.transferLeadership({ to: "n1" }).catch(() => null);
      return false;
    });
    expect((await client.history("order")).entries.map(({ time }) => time)).to.deep.equal([null, null]);
    expect([await codeOf(client.undo(revision)), await codeOf(client.revisionAt(new Date()))]).to.deep.equal([
      "NOT_UPGRADED",
      "NOT_UPGRADED",
    ]);
    expect(nodes.names.map(storeOf)).to.deep.equal(before);

    await replace("n3", TODAY);
    await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
    expect(await client.undo(revision)).to.include({ restored: 1 });
    await writer.stop();
    expect(await writer.faults()).to.deep.equal([]);
    await nodes.converged();
    expect(nodes.names.map(storeOf)).to.deep.equal(before.map(([, databases]) => ["7", databases]));
  });

  it("is backed up, inspected and restored by the released command, without the stamps (S17)", async () => {
    const file = join(temporaryDirectory(), "old.snap");
    expect(await run(released, "snapshot", "save", file, PATIENTLY)).to.not.match(/^failed/);
    const { hash } = JSON.parse(await run(released, "snapshot", "inspect", file, "--json")) as {
      hash: string;
    };
    expect(await run(TODAY, "admin", "hash", "--json", PATIENTLY)).to.contain(hash);
    const reader = await restored(released, file);
    await reader.put("order", "sent");
    expect((await reader.history("order")).entries.map(({ time }) => time !== null)).to.deep.equal([
      true,
      false,
      false,
      false,
    ]);
  });

  it("keeps times and authors in today's backup, which the release refuses as newer (S17)", async () => {
    const file = join(temporaryDirectory(), "new.snap");
    expect(await run(TODAY, "snapshot", "save", file, PATIENTLY)).to.not.match(/^failed/);
    expect(await run(released, "snapshot", "inspect", file)).to.contain("UNKNOWN_FORMAT");
    const [kept, original] = await Promise.all(
      [await restored(TODAY, file), client].map((one) => one.history("order")),
    );
    expect(kept).to.deep.equal(original);
    expect(kept?.entries[0]?.author?.client).to.equal("shop");
  });

  it("is backed up by etcdctl, in a file that the release reads (S17)", async function () {
    skipWithout(this, "etcdctl");
    const file = join(temporaryDirectory(), "etcd.snap");
    const { status, stderr } = spawnSync(
      "etcdctl",
      ["--endpoints", nodes.endpoint("n2"), "snapshot", "save", file],
      { encoding: "utf8" },
    );
    expect(status, stderr).to.equal(0);
    expect(await run(released, "snapshot", "inspect", file)).to.not.match(/^failed/);
  });

  it("is refused by a released node as newer, not as damaged, even after a kill (S16)", async () => {
    await client.put("order", "again");
    await nodes.converged();
    await nodes.kill("n3");
    nodes.spawn("n3", released.executable);
    expect((await nodes.ended("n3")).stderr).to.contain("written by a newer version");
  });
});
