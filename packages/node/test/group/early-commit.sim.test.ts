import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, getRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask } from "../support/simulated.js";

const KEY = Buffer.from("k");
const PUT = putRequest(1, 0, KEY, Buffer.from("v"));
const GET = getRequest(1, 0, KEY, true);
/** An idle log writes a seal after a while. This setting postpones that, so the only writes are those of the put. */
const UNSEALED = { settings: { walSealAfterMs: 60_000 } };
/** In this time every disk finishes its writes, and several heartbeats are answered. */
const SETTLE_MS = 300;

const heldWrites = (cluster: SimulatedCluster, name: string) =>
  cluster.machine(name).disk.heldLogWrites?.length;

/**
 * Blocks a member's log syncs until the returned function is called. Its writes still finish, so a node that
 * acknowledged before the sync would be caught.
 */
function blockSyncs(cluster: SimulatedCluster, name: string): () => void {
  cluster.machine(name).disk.holdsOnlySyncs = true;
  return cluster.holdLog(name);
}

/** Blocks the syncs of two of the three members, and checks that a put commits only once `released` has synced it. */
async function expectCommitToWait(cluster: SimulatedCluster, held: string, released: string): Promise<void> {
  const { name: leader, revision } = await cluster.leader();
  await pause(SETTLE_MS);
  blockSyncs(cluster, held);
  const release = blockSyncs(cluster, released);
  let isAnswered = false;
  const answer = ask(cluster, leader, PUT).finally(() => (isAnswered = true));
  await pause(SETTLE_MS);
  const [third = ""] = cluster.others(held).filter((name) => name !== released);
  expect((await cluster.status(third)).lastIndex).to.equal((await cluster.status(leader)).commitIndex + 1);
  expect(await cluster.metric(third, "raftkv_wal_queued_appends"), "the third member has synced").to.equal(0);
  expect(await ask(cluster, leader, GET)).to.deep.include({ op: Op.get, value: null, revision });
  expect([isAnswered, heldWrites(cluster, released)]).to.deep.equal([false, 1]);
  release();
  expect(await answer).to.include({ op: Op.put, revision: revision + 1 });
  expect(heldWrites(cluster, held)).to.equal(1);
}

describe("committing a write on three nodes (§10.2.1, C8)", () => {
  it("does not wait for the leader's sync if both followers have synced", () =>
    simulate(UNSEALED, async (cluster, { name, revision }) => {
      await pause(SETTLE_MS);
      blockSyncs(cluster, name);
      expect(await ask(cluster, name, PUT)).to.include({ op: Op.put, revision: revision + 1 });
      expect(await ask(cluster, name, GET)).to.deep.include({ op: Op.get, value: Buffer.from("v") });
      expect(heldWrites(cluster, name)).to.equal(1);
    }));

  it("waits for a follower's sync if only the leader has synced", () =>
    simulate(UNSEALED, (cluster, { name }) => {
      const [first = "", second = ""] = cluster.others(name);
      return expectCommitToWait(cluster, first, second);
    }));

  it("waits for the leader's sync if only one follower has synced", () =>
    simulate(UNSEALED, (cluster, { name }) =>
      expectCommitToWait(cluster, cluster.others(name)[0] ?? "", name),
    ));
});
