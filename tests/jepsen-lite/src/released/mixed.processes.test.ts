import { LIGHT_NODES } from "../harness/light-nodes.js";
import { metricOf } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { NodeStatus, RunningNode } from "@raftkv/node";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { useCommand, useLibrary } from "./mixed/programs.js";
import { PAUSE_MS, Writer } from "./mixed/writer.js";
import { statusOf } from "./stored/contents.js";

/** The log is cut early, so that a member that is away for a moment needs a snapshot; replicas are compared all the time. */
const SETTINGS = {
  ...LIGHT_NODES,
  RAFTKV_WAL_SEGMENT_BYTES: "16KiB",
  RAFTKV_CHECKPOINT_ENTRIES: "50",
  RAFTKV_LOG_KEEP_ENTRIES: "20",
  RAFTKV_HASH_CHECK_INTERVAL_MS: "1000",
  RAFTKV_HASH_CHECK_PERCENT: "100",
};

describe("the released commit, built from git's history, beside today's build", function () {
  this.timeout(300_000);
  let released: Build;

  before(async function () {
    const obstacle = whyNoReleasedBuild();
    if (obstacle !== null) {
      process.stderr.write(`skipped: ${obstacle}\n`);
      this.skip();
    }
    released = await releasedBuild();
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
    let cluster: NodeProcesses;
    const writers: Writer[] = [];
    /** The nodes that must run: one that ends by itself fails the test. */
    const up = new Set<string>();

    before(async () => {
      // Every build gets the same settings, as from a unit file that nobody touches.
      cluster = await planCluster({ ...AS_DEPLOYED, nodes: 3, env: SETTINGS });
    });
    after(async () => {
      for (const writer of writers) await writer.close();
      await cluster.close();
    });

    const statuses = (): Promise<NodeStatus[]> =>
      Promise.all(cluster.runningNames.map((name) => cluster.status(name)));

    async function start(name: string, build: Build): Promise<void> {
      cluster.spawn(name, build.executable);
      up.add(name);
      for (const writer of writers) writer.pauseMs = PAUSE_MS.whileStarting;
      await cluster.ready(name);
      for (const writer of writers) writer.pauseMs = PAUSE_MS.usual;
    }

    async function kill(name: string): Promise<void> {
      up.delete(name);
      await cluster.kill(name);
    }

    async function terminate(name: string): Promise<void> {
      up.delete(name);
      const { code, stderr } = await cluster.stop(name);
      expect(code, stderr).to.equal(0);
    }

    /** Waits for a condition, but gives up at once when a client or a node has failed. */
    async function reach(what: string, holds: () => Promise<boolean>): Promise<void> {
      const look = async (): Promise<{ failure: unknown } | null> => {
        const ofNodes = (await statuses()).map((status) => status.failure?.message ?? status.hashAlarm);
        const failure = [...writers.map((writer) => writer.failure), ...ofNodes].find((one) => one !== null);
        return failure !== undefined || (await holds()) ? { failure } : null;
      };
      const { failure } = await cluster.reach(what, look, [...up]);
      if (failure !== undefined) throw new Error(`a failure, before ${what}`, { cause: failure });
    }

    /** Both clients get further, and all nodes that run have the same contents. */
    async function expectServing(): Promise<void> {
      const before = writers.map(({ puts }) => puts);
      await reach("both clients write", async () =>
        writers.every(({ puts }, at) => puts > (before[at] ?? 0) + 10),
      );
      const revision = Math.max(...(await statuses()).map((status) => status.revision));
      let hashes: (string | null)[] = [];
      await reach(`all have revision ${revision}`, async () => {
        const asked = cluster.runningNames.map((name) =>
          statusOf(cluster.endpoint(name), `?hash=true&revision=${revision}`),
        );
        hashes = (await Promise.all(asked)).map(({ hash }) => hash);
        return !hashes.includes(null);
      });
      expect(new Set(hashes), `hashes at revision ${revision}`).to.have.length(1);
    }

    async function lead(name: string): Promise<void> {
      await reach(`${name} leads`, async () => {
        if ((await statusOf(cluster.endpoint(name))).role === "leader") return true;
        await writers[0]?.client.members.transferLeadership({ to: name, timeoutMs: 5_000 });
        return false;
      });
    }

    /** Starts a node when no log reaches back to it any more. */
    async function returnBySnapshot(name: string, build: Build): Promise<void> {
      const lastIndex = Math.max(...(await statuses()).map((status) => status.lastIndex));
      await reach(`the logs begin behind ${lastIndex}`, async () => {
        const firsts = cluster.runningNames.map((other) =>
          metricOf(cluster.endpoint(other), "raftkv_raft_first_index"),
        );
        return Math.min(...(await Promise.all(firsts))) > lastIndex + 1;
      });
      await start(name, build);
      await reach(`${name} has installed a snapshot`, async () => {
        return (await metricOf(cluster.endpoint(name), "raftkv_snapshots_received_total")) > 0;
      });
    }

    /** The leader has its replicas hash themselves, and each finds its own hash to be that of a majority. */
    async function expectCompared(): Promise<void> {
      const from = Math.max(...(await statuses()).map((status) => status.lastIndex));
      await reach("the replicas are compared", async () => {
        return (await statuses()).every(({ hashComparedIndex }) => hashComparedIndex > from);
      });
    }

    it("is upgraded node by node under the writes of both clients, and loses nothing (R23, F1, F3, F6)", async () => {
      await Promise.all(cluster.names.map((name) => start(name, released)));
      writers.push(await Writer.start(released, cluster.endpoints, "released/"));
      writers.push(await Writer.start(TODAY, cluster.endpoints, "today/"));
      await expectServing();

      // A node of today gets its snapshot from a released leader.
      await kill("n1");
      await returnBySnapshot("n1", TODAY);
      await expectServing();

      // It leads the released ones, and sends a snapshot to one of them.
      await lead("n1");
      await terminate("n2");
      await returnBySnapshot("n2", released);
      await expectServing();
      await expectCompared();

      // The last released node leads two of today, and is killed while it does.
      await terminate("n2");
      await start("n2", TODAY);
      await lead("n3");
      await expectServing();
      await kill("n3");
      await start("n3", TODAY);
      await expectServing();

      for (const writer of writers) await writer.stop();
      await reach("the watches have seen all", async () => writers.every(({ hasSeenAll }) => hasSeenAll));
      for (const writer of writers) await writer.expectKept();
      let hashes: (string | null)[] = [];
      await reach("all hash their state at one index", async () => {
        const all = await Promise.all(
          cluster.names.map((name) => statusOf(cluster.endpoint(name), "?hash=true")),
        );
        hashes = all.map(({ stateHash }) => stateHash);
        return new Set(all.map(({ stateHashIndex }) => stateHashIndex)).size === 1 && !hashes.includes(null);
      });
      expect(new Set(hashes), "hashes of keys, sessions, leases and settings").to.have.length(1);
    });
  });
});
