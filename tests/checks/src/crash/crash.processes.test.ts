import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { WATCHED_ENV, watchOverChanges } from "../watches/watched.js";
import { killAll, killLeader } from "./kills.js";
import type { Verdict } from "./verdict.js";

const KEYS = byTier(400, 10_000);
const READERS = byTier(10, 100);
const PUTS = 200;

const silent = (): void => undefined;

function expectKept(verdict: Verdict): void {
  expect(verdict.missing, "acknowledged puts that a replica does not show").to.deep.equal([]);
  expect(verdict.equal, `hashes ${JSON.stringify(verdict.hashes)}`).to.equal(true);
  expect(verdict.anomaly).to.equal(null);
  expect(verdict.acknowledged).to.be.at.least(PUTS);
}

describe("real processes, killed with SIGKILL", () => {
  let nodes: NodeProcesses;
  let failed = false;

  before(async () => {
    nodes = await planCluster({ processes: true, disk: true, nodes: 3, env: WATCHED_ENV });
  });
  beforeEach(async () => {
    await nodes.start();
    await nodes.converged();
  });
  afterEach(function () {
    failed ||= this.currentTest?.isFailed() === true;
  });
  after(async () => {
    if (failed) process.stderr.write(`kept for a closer look: ${nodes.dir}\n`);
    await nodes.close({ keep: failed });
  });

  // This test must run first, because its check of the compaction floor assumes an empty cluster.
  it("watches see every event once, in order, over killed leaders and a compaction (F6) @ci", async () => {
    const verdict = await watchOverChanges(nodes, { keys: KEYS, readers: READERS });
    expect(verdict.wrong).to.deep.equal([]);
    expect(verdict.puts).to.equal(2.5 * KEYS);
    expect(verdict.events).to.equal(verdict.puts * (1 + READERS));
    expect(verdict.floor).to.be.above(KEYS);
  });

  it("nothing acknowledged is lost when the leader is killed again and again", async () => {
    const verdict = await killLeader(nodes, {
      puts: PUTS,
      kills: 2,
      startPauseMs: 100,
      log: silent,
    });
    expectKept(verdict);
    const errors = Object.values(verdict.errors).reduce((sum, count) => sum + count, 0);
    expect(errors, JSON.stringify(verdict.errors)).to.be.below(PUTS / 15);
  });

  it("nothing acknowledged is lost when all nodes are killed in the same moment", async () => {
    expectKept(await killAll(nodes, { rounds: 1, writers: 8, putsBetween: PUTS / 2, log: silent }));
  });
});
