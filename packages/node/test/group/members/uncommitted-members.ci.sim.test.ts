import type { Client } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { PEER_PORT, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

/** Nothing commits while the followers' log writes are blocked, so a short deadline is as good as a long one. */
const SHORT = { timeoutMs: 300 };
const UNDECIDED = ["TIMEOUT", "UNAVAILABLE", "OUTCOME_UNKNOWN"];

const freePeer = (cluster: SimulatedCluster): string => `${cluster.newMachine("spare").address}:${PEER_PORT}`;

/**
 * Keeps a change uncommitted in the leader's log, and checks that `members.list` gives no result meanwhile. Then lets
 * the change commit, and returns the listed names.
 */
async function listedOnceCommitted(
  cluster: SimulatedCluster,
  change: (members: Client["members"]) => Promise<unknown>,
): Promise<string[]> {
  const client = await cluster.connect();
  await client.put("k", "v");
  const { name, lastIndex } = await cluster.settled();
  const release = cluster.holdLog(...cluster.others(name));
  const changed = codeOf(change(client.members));
  await until(
    "the change is in the leader's log",
    async () => (await cluster.status(name)).lastIndex > lastIndex,
  );
  for (const code of await Promise.all([1, 2].map(() => codeOf(client.members.list(SHORT)))))
    expect(code, "a list").to.be.oneOf(UNDECIDED);
  const waiting = [1, 2].map(async () => (await client.members.list()).map((member) => member.name));
  release();
  expect(await changed).to.equal("none");
  const [one = [], other] = await Promise.all(waiting);
  expect(other).to.deep.equal(one);
  return one;
}

describe("an uncommitted membership change, which may still be truncated (R21, C8)", () => {
  it("makes members.list wait until an added member is committed", () =>
    simulate({}, async (cluster) => {
      const listed = await listedOnceCommitted(cluster, (members) =>
        members.add("n4", { peer: freePeer(cluster) }),
      );
      expect(listed).to.have.members([...cluster.names, "n4"]);
    }));

  it("makes members.list wait until a removal is committed", () =>
    simulate({}, async (cluster, { name }) => {
      const [leaving = ""] = cluster.others(name);
      const listed = await listedOnceCommitted(cluster, (members) => members.remove(leaving));
      expect(listed).to.have.members(cluster.others(leaving));
    }));

  for (const kind of ["add", "update"] as const) {
    it(`does not make a retry of the same ${kind} succeed`, () =>
      simulate({}, async (cluster, { name: leader }) => {
        const client = await cluster.connect();
        await client.put("k", "v");
        const { lastIndex } = await cluster.settled();
        const [name, peer] = [kind === "add" ? "n4" : (cluster.others(leader)[0] ?? ""), freePeer(cluster)];
        const change = (options = {}) => client.members[kind](name, { peer, ...options });
        const release = cluster.holdLog(...cluster.others(leader));
        expect(await codeOf(change(SHORT))).not.to.equal("none");
        expect((await cluster.status(leader)).lastIndex).to.be.above(lastIndex);
        expect(await codeOf(change({ timeoutMs: 1_000 })), "asked again").not.to.equal("none");
        release();
        expect((await change()).find((member) => member.name === name)?.peer).to.equal(peer);
      }));
  }
});
