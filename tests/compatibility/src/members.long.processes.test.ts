import { rmSync } from "node:fs";
import { PATIENTLY, skipFor, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { LAST_RELEASE } from "./releases.js";

const SETTINGS = { auto: true, replaceAfterMs: 500 };

/** n1 always runs the release, and n2 this build, so that the release's log format stays active. */
async function startMixed(released: Build) {
  const list = (): string => nodes.names.map((name) => `${name}=${nodes.peerEndpoint(name)}`).join();
  const nodes: NodeProcesses = await planCluster({
    processes: true,
    init: false,
    settings: SETTINGS,
    builds: { n1: released.executable, n3: released.executable },
    envOf: () => ({ RAFTKV_INITIAL_CLUSTER: list() }),
  });
  const written: string[] = [];
  const succeeds = (build: Build, ...words: string[]) =>
    until(words.join(" "), async () => {
      const endpoints = ["--endpoints", nodes.endpoints.join()];
      const { exitCode, stderr, stdout } = await build.command([...words, ...endpoints, PATIENTLY]);
      if (exitCode !== 0) throw new Error(stdout + stderr);
      return true;
    });
  const write = (): Promise<boolean> => {
    written.push(`key${written.length}`);
    return succeeds(TODAY, "kv", "put", written.at(-1) ?? "", "value");
  };
  /** Waits as the guides do. All members must then vote, each at the address that it listens on. */
  const expectWhole = async (): Promise<void> => {
    await succeeds(TODAY, "health", "--ignore-backup");
    const client = await nodes.connect();
    const members = await client.members.list();
    await client.close();
    expect(members.map(({ name, peer, role }) => `${name}=${peer} ${role}`)).to.have.members(
      nodes.names.map((name) => `${name}=${nodes.peerEndpoint(name)} voter`),
    );
    await write();
  };
  await nodes.start();
  await expectWhole();
  return {
    async lead(name: string): Promise<void> {
      const client = await nodes.connect();
      await until(`${name} leads`, () => client.members.transferLeadership({ to: name }).then(() => true));
      await client.close();
    },
    async move(name: string, command: Build): Promise<void> {
      await nodes.stop(name);
      await nodes.move(name);
      await write();
      await succeeds(command, "member", "update", name, "--peer", nodes.peerEndpoint(name));
      await nodes.launch(name);
      await expectWhole();
    },
    async replace(name: string, build: Build): Promise<void> {
      const { serverId } = await nodes.status(name);
      await nodes.kill(name);
      rmSync(nodes.dataDir(name), { recursive: true });
      await write();
      nodes.builds.set(name, build.executable);
      await nodes.launch(name);
      await expectWhole();
      expect((await nodes.status(name)).serverId).not.to.equal(serverId);
    },
    async expectKept(): Promise<void> {
      const statuses = await nodes.converged();
      expect(new Set(statuses.map(({ hash }) => hash)).size).to.equal(1);
      expect(statuses.map(({ keys }) => keys)).to.deep.equal(nodes.names.map(() => written.length));
    },
  };
}

describe(`a cluster that mixes ${LAST_RELEASE.version} with today's build (R41)`, () => {
  let released: Build;

  before(async function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE));
    released = await releasedBuild(LAST_RELEASE);
  });

  for (const [whose, leader] of [
    ["a released", "n1"],
    ["today's", "n2"],
  ] as const)
    it(`moves a member of each build, and replaces it by the other build, under ${whose} leader`, async () => {
      const cluster = await startMixed(released);
      for (const [build, other] of [
        [released, TODAY],
        [TODAY, released],
      ] as const) {
        await cluster.lead(leader);
        await cluster.move("n3", build);
        await cluster.lead(leader);
        await cluster.replace("n3", other);
      }
      await cluster.lead(leader);
      await cluster.move(leader, TODAY);
      await cluster.expectKept();
    });
});
