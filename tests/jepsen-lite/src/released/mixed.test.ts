import type { RunningNode } from "@raftkv/node";
import { expect } from "chai";
import { metricOf } from "../harness/metric.js";
import { until } from "../harness/until.js";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { MixedCluster, NAMES } from "./mixed/cluster.js";
import type { Name } from "./mixed/cluster.js";
import { useCommand, useLibrary } from "./mixed/programs.js";
import { Writer } from "./mixed/writer.js";
import { statusOf } from "./stored/contents.js";

const PATIENT = { limitMs: 60_000, everyMs: 50 };

/** The log is cut early, so that a member that is away for a moment needs a snapshot; replicas are compared all the time. */
const SETTINGS = {
  logLevel: "silent",
  walSegmentBytes: "64KiB",
  checkpointEntries: 200,
  logKeepEntries: 50,
  hashCheckIntervalMs: 1_000,
  hashCheckPercent: 100,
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
    let cluster: MixedCluster;
    const writers: Writer[] = [];

    before(async () => {
      cluster = await MixedCluster.prepare(SETTINGS);
    });
    after(async () => {
      for (const writer of writers) await writer.close();
      await cluster.close();
    });

    /** Waits as `until` does, but gives up at once when a client or a node has failed. */
    async function reach(what: string, holds: () => Promise<boolean>): Promise<void> {
      const look = async (): Promise<{ failure: unknown } | null> => {
        const ofNodes = (await cluster.statuses()).map(
          (status) => status.failure?.message ?? status.hashAlarm,
        );
        const failure = [...writers.map((writer) => writer.failure), ...ofNodes].find((one) => one !== null);
        return failure !== undefined || (await holds()) ? { failure } : null;
      };
      const { failure } = await until(what, look, PATIENT);
      if (failure !== undefined) throw new Error(`a failure, before ${what}`, { cause: failure });
    }

    /** Both clients get further, and all nodes that run have the same contents. */
    async function expectServing(): Promise<void> {
      const before = writers.map(({ puts }) => puts);
      await reach("both clients write", async () =>
        writers.every(({ puts }, at) => puts > (before[at] ?? 0) + 10),
      );
      const revision = Math.max(...(await cluster.statuses()).map((status) => status.revision));
      let hashes: (string | null)[] = [];
      await reach(`all have revision ${revision}`, async () => {
        const asked = cluster.running.map((name) =>
          statusOf(cluster.endpoint(name), `?hash=true&revision=${revision}`),
        );
        hashes = (await Promise.all(asked)).map(({ hash }) => hash);
        return !hashes.includes(null);
      });
      expect(new Set(hashes), `hashes at revision ${revision}`).to.have.length(1);
    }

    async function lead(name: Name): Promise<void> {
      await reach(`${name} leads`, async () => {
        if ((await statusOf(cluster.endpoint(name))).role === "leader") return true;
        await writers[0]?.client.members.transferLeadership({ to: name, timeoutMs: 5_000 });
        return false;
      });
    }

    /** Starts a node when no log reaches back to it any more. */
    async function returnBySnapshot(name: Name, build: Build): Promise<void> {
      const lastIndex = Math.max(...(await cluster.statuses()).map((status) => status.lastIndex));
      await reach(`the logs begin behind ${lastIndex}`, async () => {
        const firsts = cluster.running.map((other) =>
          metricOf(cluster.endpoint(other), "raftkv_raft_first_index"),
        );
        return Math.min(...(await Promise.all(firsts))) > lastIndex + 1;
      });
      await cluster.start(name, build);
      await reach(`${name} has installed a snapshot`, async () => {
        return (await metricOf(cluster.endpoint(name), "raftkv_snapshots_received_total")) > 0;
      });
    }

    /** The leader has its replicas hash themselves, and each finds its own hash to be that of a majority. */
    async function expectCompared(): Promise<void> {
      const from = Math.max(...(await cluster.statuses()).map((status) => status.lastIndex));
      await reach("the replicas are compared", async () => {
        return (await cluster.statuses()).every(({ hashComparedIndex }) => hashComparedIndex > from);
      });
    }

    it("is upgraded node by node under the writes of both clients, and loses nothing (R23, F1, F3, F6)", async () => {
      for (const name of NAMES) await cluster.start(name, released);
      writers.push(await Writer.start(released, cluster.endpoints, "released/"));
      writers.push(await Writer.start(TODAY, cluster.endpoints, "today/"));
      await expectServing();

      // A node of today gets its snapshot from a released leader.
      await cluster.end("n1", "kill");
      await returnBySnapshot("n1", TODAY);
      await expectServing();

      // It leads the released ones, and sends a snapshot to one of them.
      await lead("n1");
      await cluster.end("n2", "close");
      await returnBySnapshot("n2", released);
      await expectServing();
      await expectCompared();

      // The last released node leads two of today, and is killed while it does.
      await cluster.end("n2", "close");
      await cluster.start("n2", TODAY);
      await lead("n3");
      await expectServing();
      await cluster.end("n3", "kill");
      await cluster.start("n3", TODAY);
      await expectServing();

      for (const writer of writers) await writer.stop();
      await reach("the watches have seen all", async () => writers.every(({ hasSeenAll }) => hasSeenAll));
      for (const writer of writers) await writer.expectKept();
      let hashes: (string | null)[] = [];
      await reach("all hash their state at one index", async () => {
        const all = await Promise.all(NAMES.map((name) => statusOf(cluster.endpoint(name), "?hash=true")));
        hashes = all.map(({ stateHash }) => stateHash);
        return new Set(all.map(({ stateHashIndex }) => stateHashIndex)).size === 1 && !hashes.includes(null);
      });
      expect(new Set(hashes), "hashes of keys, sessions, leases and settings").to.have.length(1);
    });
  });
});
