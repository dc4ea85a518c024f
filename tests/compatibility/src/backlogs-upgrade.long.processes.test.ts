import { LOG_FORMAT } from "@raftkv/fsm";
import { codeOf, skipFor, until } from "@raftkv/kit";
import { expect } from "chai";
import { drains } from "./backlogs.js";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { MixedCluster } from "./mixed/mixed-cluster.js";
import { RELEASES } from "./releases.js";

const RELEASE = RELEASES[8];

describe(`a cluster of ${RELEASE.version} whose growing jobs wait at a quota`, function () {
  it("is upgraded node by node under load with equal hashes, and then drains them (F1, F10, F19)", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const cluster = await MixedCluster.start(released);
    try {
      await cluster.reachFormat(RELEASE.logFormat);
      const failedAttempts: unknown[] = [];
      const teams = await Promise.all(
        [released, TODAY].map(async (build, at) => {
          const client = await cluster.connect(build);
          const prefix = `team-${at}/`;
          await client.quotas.set({ prefix }, { bytes: 10_000 });
          cluster.write(client, `load-${at}/`);
          const lock = await client.lock(`lock-${at}`, { ttlSeconds: 30 });
          const queue = client.namespace(prefix).queue<string>("pages");
          for (let job = 0; job < 8; job += 1) await queue.add("");
          queue.work(
            ({ data }, tx) => {
              if (data.length < 12_000) tx.enqueue(queue.job(data + "x".repeat(6_000)));
            },
            { onError: (error, job) => job !== null && failedAttempts.push(error) },
          );
          return { client, lock, prefix, queue };
        }),
      );
      for (const name of cluster.nodes.names) {
        for (const { client, prefix, queue } of teams) {
          expect(await drains(queue, () => 0)).to.equal(false);
          expect(await codeOf(client.put(prefix, "x".repeat(30_000)))).to.equal("QUOTA_EXCEEDED");
        }
        await cluster.expectServing(RELEASE.logFormat);
        await cluster.expectSameState();
        await cluster.stop(name);
        await cluster.start(name, TODAY);
        await cluster.lead(name);
      }
      await cluster.reachFormat(LOG_FORMAT);
      for (const { client, lock, prefix, queue } of teams) {
        await until("the backlog has drained", () => drains(queue, () => 0));
        await client.put(`${prefix}flag`, "on");
        expect(lock.signal.reason).to.equal(undefined);
      }
      expect(failedAttempts).to.deep.equal([]);
      await cluster.expectCompared();
      await cluster.expectKept();
    } finally {
      await cluster.close();
    }
  });
});
