import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import type { Client } from "@raftkv/client";
import { LOG_FORMAT } from "@raftkv/fsm";
import { httpGet, skipFor, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const [, RELEASE] = RELEASES;
const REPLACE_AFTER_MS = 1_000;
const REMOVED_EXIT = 77;

describe(`n1 and n2 with --auto, beside an n3 of ${RELEASE.version} (R30, F10)`, function () {
  let nodes: NodeProcesses;
  let client: Client;

  before(async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    nodes = await startCluster({
      processes: true,
      auto: true,
      builds: { n3: (await releasedBuild(RELEASE)).executable },
      settings: { replaceAfterMs: REPLACE_AFTER_MS, heartbeatMs: 100, electionTimeoutMs: 1_000 },
    });
    client = await nodes.connect();
    await client.put("key", "value");
  });

  async function idOf(name: string): Promise<string | null | undefined> {
    return (await client.members.list()).find((member) => member.name === name)?.serverId;
  }

  /** Restarts the node with an empty directory, and returns its old server id. The old directory is kept beside it. */
  async function wipe(name: string): Promise<string> {
    const { serverId } = await nodes.status(name);
    await nodes.kill(name);
    renameSync(nodes.dataDir(name), `${nodes.dataDir(name)}.${serverId}`);
    nodes.spawn(name);
    return serverId;
  }

  /** Waits until all three members vote, and checks that they have the same keys. */
  async function expectWhole(): Promise<void> {
    const isWhole = async (): Promise<true | null> => {
      const ids = (await nodes.statuses()).map(({ serverId }) => `voter ${serverId}`);
      const listed = (await client.members.list()).map(({ role, serverId }) => `${role} ${serverId}`);
      return listed.sort().join() === ids.sort().join() || null;
    };
    await nodes.reach("three voters", isWhole);
    const statuses = await nodes.converged();
    expect(statuses.map(({ keys }) => keys)).to.deep.equal([1, 1, 1]);
    expect(new Set(statuses.map(({ hash }) => hash)).size).to.equal(1);
  }

  it("replaces n2 while n3 follows, and n2's old disk then ends with 77", async () => {
    await client.members.transferLeadership({ to: "n1" });
    const old = await wipe("n2");
    await expectWhole();

    const directory = nodes.dataDir("n2");
    await nodes.stop("n2");
    renameSync(directory, `${directory}.new`);
    renameSync(`${directory}.${old}`, directory);
    nodes.spawn("n2");
    await until("the old n2 exits", () => nodes.hasEnded("n2"));
    expect((await nodes.ended("n2")).code).to.equal(REMOVED_EXIT);
    expect(existsSync(join(directory, "wal")), "the old log").to.equal(true);

    rmSync(directory, { recursive: true });
    renameSync(`${directory}.new`, directory);
    await nodes.start("n2");
    await expectWhole();
  });

  it("refuses an empty n1 while n3 leads, and replaces it once n2 leads", async () => {
    await client.members.transferLeadership({ to: "n3" });
    // n3 must reach n2 before n1 goes, or it loses its majority, and n2 takes over and rightly replaces n1.
    await nodes.converged();
    const { term } = await nodes.status("n3");
    const old = await wipe("n1");
    await until("n1 reports that it is refused", async () => {
      expect((await nodes.status("n2")).term, "the term in which n3 leads").to.equal(term);
      const { body, ok } = await httpGet(nodes.endpoint("n1"), "/health");
      return !ok && body.includes('"refused"');
    });
    expect(await idOf("n1")).to.equal(old);
    await client.members.transferLeadership({ to: "n2" });
    await expectWhole();
  });

  it("leaves an empty n3 to be replaced by hand", async () => {
    await client.members.transferLeadership({ to: "n2" });
    const old = await wipe("n3");
    await until("n3 answers", () => nodes.look("n3"));
    await pause(2 * REPLACE_AFTER_MS);
    expect(await idOf("n3")).to.equal(old);

    await nodes.kill("n3");
    rmSync(nodes.dataDir("n3"), { recursive: true });
    await client.members.remove("n3");
    // The log format rises as soon as the last member of 0.2.0 is gone, so its successor must run this build.
    await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
    await client.members.add("n3", { peer: nodes.peerEndpoint("n3") });
    nodes.builds.delete("n3");
    nodes.spawn("n3");
    await expectWhole();
  });
});
