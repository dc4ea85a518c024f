import { skipFor } from "@raftkv/kit";
import { expect } from "chai";
import { LOG_FORMAT } from "@raftkv/fsm";
import type { RunningNode } from "@raftkv/node";
import { ROOT_LOGIN } from "./asking.js";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { connectWith, etcdPuts, expiringKeys, jobs, leases, logins, streams } from "./mixed/load.js";
import { MixedCluster } from "./mixed/mixed-cluster.js";
import { useCommand, useLibrary } from "./mixed/programs.js";
import { LAST_RELEASE } from "./releases.js";

/** Enables authentication, and makes each build's client use all the features of log format 6. */
async function useStreamsAndUsers(cluster: MixedCluster, builds: Record<string, Build>): Promise<void> {
  const root = await cluster.connect(TODAY);
  await root.auth.addUser(ROOT_LOGIN.user, ROOT_LOGIN.password);
  await root.auth.grant(ROOT_LOGIN.user, "root");
  await root.auth.enable();
  cluster.run("etcd's API", etcdPuts(cluster.nodes, root));
  for (const [name, build] of Object.entries(builds)) {
    const client = await cluster.connect(build);
    const connect = (login: object) => connectWith(build, cluster.nodes, login);
    cluster.run(`${name} keys that expire`, expiringKeys(client, `expiring/${name}/`));
    cluster.run(`${name} streams`, await streams(client, `streams/${name}/`));
    cluster.run(`${name} logins`, logins(client, `${name}-`, connect));
  }
}

describe(`${LAST_RELEASE.version}, built from git's history, beside today's build`, function () {
  let released: Build;

  before(async function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE));
    released = await releasedBuild(LAST_RELEASE);
  });

  for (const [title, clients, nodes] of [
    ["a node of today serves the released", () => released, () => TODAY],
    ["a released node serves today's", () => TODAY, () => released],
  ] as const) {
    describe(title, () => {
      let node: RunningNode;
      before(async () => {
        node = await (await nodes().load("@raftkv/node")).startNode();
      });
      after(() => node.close());

      it("client library", () => useLibrary(clients(), node.endpoint));
      it("command", () => useCommand(clients(), node.endpoint));
    });
  }

  describe("a cluster of three", () => {
    let cluster: MixedCluster;
    before(async () => {
      cluster = await MixedCluster.start(released);
    });
    after(() => cluster.close());

    it("is upgraded node by node under load, loses nothing, and raises its log format last (R23, F1, F3, F6, F10)", async () => {
      const builds = { released, today: TODAY };
      const old = LAST_RELEASE.logFormat;
      await cluster.reachFormat(old);
      for (const [name, build] of Object.entries(builds)) {
        const client = await cluster.connect(build);
        cluster.write(client, `${name}/`);
        cluster.run(`${name} leases`, await leases(client, `leases/${name}/`));
      }
      await useStreamsAndUsers(cluster, builds);
      for (const [name, build] of Object.entries(builds))
        cluster.run(`${name} jobs`, jobs(await cluster.connect(build), name));
      await cluster.expectServing(old);

      // A current node receives a snapshot from a leader that runs the release.
      await cluster.kill("n1");
      await cluster.returnBySnapshot("n1", TODAY);
      expect(["n2", "n3"].some((name) => cluster.hasSentFiles(name))).to.equal(true);
      await cluster.expectServing(old);
      await cluster.expectSameState();

      // The current node leads the released nodes, and sends a snapshot to one of them.
      await cluster.lead("n1");
      await cluster.stop("n2");
      await cluster.returnBySnapshot("n2", released);
      expect(cluster.hasSentFiles("n1")).to.equal(true);
      await cluster.expectServing(old);
      await cluster.expectSameState();

      // The last released node follows two current nodes, then leads them, and is killed as leader.
      await cluster.stop("n2");
      await cluster.start("n2", TODAY);
      await cluster.expectServing(old);
      await cluster.lead("n3");
      await cluster.expectServing(old);
      await cluster.expectConsole("n1", ["answered", "answered", "answered"]);
      await cluster.expectSameState();
      await cluster.kill("n3");
      // Both running nodes support the new format, but it must stay off because n3 could return without an upgrade.
      await cluster.expectServing(old);

      await cluster.start("n3", TODAY);
      await cluster.reachFormat(LOG_FORMAT);
      await cluster.expectServing(LOG_FORMAT);
      await cluster.expectCompared();
      await cluster.expectKept();
    });
  });
});
