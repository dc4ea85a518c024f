import type { Client } from "@raftkv/client";
import { PATIENCE_MS, byTier, closeWithTest, seed, seeds, skipFor, until } from "@raftkv/kit";
import { expect } from "chai";
import { drawBacklog, runBacklog } from "./backlogs.js";
import type { Backlog } from "./backlogs.js";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const PLAIN = { dataBytes: 0, storedBytes: 0, resultBytes: 0, failsOnce: false };
/** Each of these drains on only one of the releases. */
const KNOWN: Backlog[] = [
  { jobs: 12, steps: [{}, { dataBytes: 6_000 }, { dataBytes: 12_000 }] },
  { jobs: 12, steps: [{}, { dataBytes: 6_000, storedBytes: 50 }, { dataBytes: 6_000 }] },
  { jobs: 12, steps: [{}, { dataBytes: 6_000, storedBytes: 6_000 }, {}] },
  { jobs: 1, steps: [{ storedBytes: 3_000, resultBytes: 25_000 }] },
].map(({ jobs, steps }, at) => ({
  seed: -1 - at,
  jobs,
  steps: steps.map((step) => ({ ...PLAIN, ...step })),
  attempts: 2,
  concurrency: 4,
  limits: { bytes: 10_000 },
}));

async function clientOf({ node, worker }: { node: Build; worker: Build }): Promise<Client> {
  const running = await (await node.load("@raftkv/node")).startNode();
  closeWithTest(running);
  const { connect } = await worker.load("@raftkv/client");
  const client = await connect({ endpoints: [running.endpoint], timeoutMs: PATIENCE_MS });
  closeWithTest(client);
  await until("the node knows quotas", () =>
    client.quotas.set({ prefix: "none/" }, { keys: 1 }).then(() => true),
  );
  return client;
}

for (const release of [RELEASES[7], RELEASES[8]])
  describe(`a finite backlog that drains under a quota on ${release.version} (F19)`, function () {
    let released: Build;

    before(async function () {
      skipFor(this, whyNoReleasedBuild(release));
      released = await releasedBuild(release);
    });

    async function compare(builds: { node: Build; worker: Build }, count: number): Promise<void> {
      const old = await clientOf({ node: released, worker: released });
      const upgraded = await clientOf(builds);
      const stuck: string[] = [];
      let drained = 0;
      const backlogs = [...KNOWN, ...seeds(count).map(drawBacklog)].values();
      const takeBacklogs = async (): Promise<void> => {
        for (const backlog of backlogs) {
          const { hasDrained, hasRepeatedLastAttempt } = await runBacklog(old, backlog);
          if (!hasDrained || hasRepeatedLastAttempt) continue;
          drained += 1;
          if (!(await runBacklog(upgraded, backlog)).hasDrained) stuck.push(JSON.stringify(backlog));
        }
      };
      // The nodes and workers share one thread, so more backlogs at once would only lengthen each wait.
      await Promise.all(Array.from({ length: 3 }, takeBacklogs));
      const summary = `seed ${seed()}: ${drained} of ${KNOWN.length + count} drain on ${release.version}`;
      if (byTier(false, true)) process.stderr.write(`${summary}\n`);
      expect(stuck, summary).to.deep.equal([]);
      expect(drained, summary).to.be.at.least(2);
    }

    it("drains today", () => compare({ node: TODAY, worker: TODAY }, byTier(2, 150)));
    it("drains with that release's worker on today's node @long", () =>
      compare({ node: TODAY, worker: released }, 20));
    it("drains with today's worker on that release's node @long", () =>
      compare({ node: released, worker: TODAY }, 20));
  });
