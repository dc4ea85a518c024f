import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, getRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { exitCodeOf } from "../../dist/base/errors.js";
import { clusterIdOf } from "../../dist/data-dir/identity.js";
import { ask, putMany, segmentsOf } from "../support/simulated.js";

const KEY = Buffer.from("k");
/** n1 and n2 have data, and n3 is the witness. */
const WITH_WITNESS = { witnesses: 1 };
const SHORT_LOG = {
  walSegmentBytes: "16KiB",
  checkpointEntries: 50,
  checkpointIntervalMs: 100,
  logKeepEntries: 0,
  logKeepBytes: 0,
};

const other = (name: string): string => (name === "n1" ? "n2" : "n1");

/** Waits until `name` leads, and shows that it takes a write and reads it. */
async function expectToServe(cluster: SimulatedCluster, name: string, text: string): Promise<void> {
  const value = Buffer.from(text);
  await until(`${name} leads`, async () => (await cluster.leader()).name === name);
  expect(await ask(cluster, name, putRequest(1, 0, KEY, value))).to.include({ op: Op.put });
  expect(await ask(cluster, name, getRequest(1, 0, KEY, true))).to.deep.include({ value });
}

describe("a witness (R24)", () => {
  it("stores only the log, refuses reads, and redirects writes to the leader", () =>
    simulate(WITH_WITNESS, async (cluster, { name }) => {
      await expectToServe(cluster, name, "v");
      const { lastIndex } = await cluster.settled();
      expect(await cluster.status("n3", { hash: true })).to.include({
        witness: true,
        lastIndex,
        revision: 0,
        hash: null,
      });
      expect(cluster.files("n3")).to.include("wal").and.not.include("groups");
      for (const linearizable of [true, false])
        expect(await ask(cluster, "n3", getRequest(1, 0, KEY, linearizable))).to.include({
          code: "UNAVAILABLE",
        });
      const refused = await ask(cluster, "n3", putRequest(1, 0, KEY, Buffer.from("w")));
      expect(refused).to.nested.include({ code: "NOT_LEADER", "leader.name": name });
    }));

  it("lets either data member serve while the other is down", () =>
    simulate(WITH_WITNESS, async (cluster) => {
      for (const gone of ["n1", "n2"]) {
        await cluster.stop(gone);
        await expectToServe(cluster, other(gone), `without ${gone}`);
        await cluster.start(gone);
      }
    }));

  it("wins the election if only it has the newest entry, replicates that entry, and hands over", () =>
    simulate(WITH_WITNESS, async (cluster, { name: leader }) => {
      const behind = other(leader);
      await cluster.stop(behind);
      await expectToServe(cluster, leader, "newest");
      await cluster.stop(leader);
      // The witness restarts, so that it must read the entries from its disk rather than from memory.
      await cluster.stop("n3");
      await cluster.start("n3", behind);
      await until(`${behind} leads`, async () => (await cluster.leader()).name === behind);
      expect(await ask(cluster, behind, getRequest(1, 0, KEY, true))).to.deep.include({
        value: Buffer.from("newest"),
      });
      await expectToServe(cluster, behind, "and on");
    }));

  it("stays a witness without --witness, and a data member refuses to start with that flag", () =>
    simulate(WITH_WITNESS, async (cluster) => {
      await cluster.stop("n3");
      cluster.configure("n3", { witness: false, init: false, initialCluster: undefined });
      await cluster.start("n3");
      expect((await cluster.status("n3")).witness).to.equal(true);
      await cluster.stop("n2");
      cluster.configure("n2", { witness: true, init: false, initialCluster: undefined });
      const failure = await cluster.failureOf("n2");
      expect(exitCodeOf(failure)).to.equal(2);
      expect(failure.message).to.contain("--witness");
    }));

  it("compacts its log only once every data member has the entries", () =>
    simulate({ ...WITH_WITNESS, settings: SHORT_LOG }, async (cluster, { name: leader }) => {
      await cluster.stop(other(leader));
      const needed = segmentsOf(cluster, "n3").at(-1);
      for (let round = 0; round < 30; round += 1) await putMany(cluster, 10, 1_000);
      await pause(10 * SHORT_LOG.checkpointIntervalMs);
      expect(segmentsOf(cluster, "n3")).to.have.length.above(10).and.include(needed);
      await cluster.start();
      await until("its log is short", async () => {
        // Without another entry there is no next checkpoint.
        await putMany(cluster, 1);
        return segmentsOf(cluster, "n3").length < 5;
      });
      await cluster.stop("n3");
      await cluster.start("n3");
      await expectToServe(cluster, leader, "it starts again on what is left");
    }));
});

describe("clusterIdOf (R25)", () => {
  it("depends on which members are witnesses (R24)", () => {
    const member = (name: string, witness: boolean) => ({
      name,
      serverId: `${name}${name}`,
      peer: "",
      client: null,
      witness,
    });
    const data = clusterIdOf({ members: [member("n1", false), member("n2", false)], restored: null });
    expect(clusterIdOf({ members: [member("n1", false), member("n2", true)], restored: null })).not.to.equal(
      data,
    );
  });
});
