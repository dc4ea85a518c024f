import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { getRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask } from "../support/simulated.js";

const KEY = Buffer.from("k");
const PUT = putRequest(1, 0, KEY, Buffer.from("v"));
const GET = getRequest(1, 0, KEY, true);
/** No log is sealed during a test, so the only writes are those of the put. */
const UNSEALED = { settings: { walSealAfterMs: 60_000 } };
/** In this time every disk finishes its writes, and several heartbeats are answered. */
const WHILE_MS = 300;

const heldWrites = (cluster: SimulatedCluster, name: string) =>
  cluster.machine(name).disk.heldLogWrites?.length;

/** The write itself finishes, so a node that acknowledged before the sync would be caught. */
function holdSyncs(cluster: SimulatedCluster, name: string): () => void {
  cluster.machine(name).disk.holdsOnlySyncs = true;
  return cluster.holdLog(name);
}

/** Holds the logs of two members, and shows that a put is committed only when `released` has synced it. */
async function expectHeldUp(cluster: SimulatedCluster, held: string, released: string): Promise<void> {
  const { name: leader, revision } = await cluster.leader();
  await pause(WHILE_MS);
  holdSyncs(cluster, held);
  const release = holdSyncs(cluster, released);
  let isAnswered = false;
  const answer = ask(cluster, leader, PUT).finally(() => (isAnswered = true));
  await pause(WHILE_MS);
  const [third = ""] = cluster.others(held).filter((name) => name !== released);
  expect((await cluster.status(third)).lastIndex).to.equal((await cluster.status(leader)).commitIndex + 1);
  expect(await cluster.metric(third, "raftkv_wal_queued_appends"), "the third member has synced").to.equal(0);
  expect(await ask(cluster, leader, GET)).to.deep.include({ op: 2, value: null, revision });
  expect([isAnswered, heldWrites(cluster, released)]).to.deep.equal([false, 1]);
  release();
  expect(await answer).to.include({ op: 1, revision: revision + 1 });
  expect(heldWrites(cluster, held)).to.equal(1);
}

describe("the syncs that count for a commit (§10.2.1, C8)", () => {
  it("need not include the leader's: a write that both followers have is answered", () =>
    simulate(UNSEALED, async (cluster, { name, revision }) => {
      await pause(WHILE_MS);
      holdSyncs(cluster, name);
      expect(await ask(cluster, name, PUT)).to.include({ op: 1, revision: revision + 1 });
      expect(await ask(cluster, name, GET)).to.deep.include({ op: 2, value: Buffer.from("v") });
      expect(heldWrites(cluster, name)).to.equal(1);
    }));

  it("must include a follower's: the leader's alone commits nothing", () =>
    simulate(UNSEALED, (cluster, { name }) => {
      const [first = "", second = ""] = cluster.others(name);
      return expectHeldUp(cluster, first, second);
    }));

  it("include the leader's once it is done, and not before", () =>
    simulate(UNSEALED, (cluster, { name }) => expectHeldUp(cluster, cluster.others(name)[0] ?? "", name)));
});
