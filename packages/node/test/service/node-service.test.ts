// `NodeService` is the node as protocols see it. These tests cover what it says of the leader, and when it refuses to
// save a snapshot.
import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import { NOT_SHOWN } from "../../dist/base/refusals.js";
import { NodeService } from "../../dist/service/node-service.js";

const LEADER = { name: "n2", address: "client address of n2", term: 3 };

/** The node knows the server id of n2 only. It never applies the writes that it has acknowledged. */
function serviceOver(serving: object | null): NodeService {
  const whenApplied = (_expiresAtMs: number, _onApplied: () => void, onLate: () => void) => onLate();
  return new NodeService(
    standIn({
      options: { name: "n1" },
      formation: { record: {}, serverIdOf: (name: string) => (name === "n2" ? "N2" : null) },
      forwarder: { answered: { whenApplied } },
      serving: () => serving,
      whyNot: () => "it is forming",
    }),
  );
}

function save(serving: object | null) {
  const [take, whyNot] = [async () => undefined, async () => null];
  return serviceOver(serving).save(take, whyNot);
}

describe("NodeService", () => {
  it("names the leader only if it knows the leader's server id", () => {
    const leaderAsShown = (leader: object | null) => serviceOver({ group: { leader } }).leader;
    expect(leaderAsShown(LEADER)).to.deep.equal({ ...LEADER, serverId: "N2" });
    expect(leaderAsShown({ ...LEADER, name: "n3" })).to.equal(null);
    expect(leaderAsShown(null)).to.equal(null);
  });

  it("saves no snapshot that would lack a write that it has acknowledged (C10)", async () => {
    expect(await serviceOver(null).saveSnapshot(async () => undefined)).to.equal(NOT_SHOWN);
  });

  for (const { why, serving } of [
    { why: "it is forming", serving: null },
    { why: "is a witness", serving: { group: { hasData: false }, data: null, store: null } },
    { why: "is installing a snapshot", serving: { group: { hasData: true }, data: {}, store: null } },
  ])
    it(`refuses to save a snapshot, saying "${why}"`, async () => {
      const refusal = await save(serving);
      expect(refusal?.code).to.equal("UNAVAILABLE");
      expect(refusal?.message).to.contain(why);
    });

  it("reports a finished save as a success, and one too many as OVERLOADED", async () => {
    const servingWith = (hasCapacity: boolean) => ({
      store: {},
      data: { snapshots: { save: async () => hasCapacity } },
    });
    expect(await save(servingWith(true))).to.equal(null);
    expect(await save(servingWith(false))).to.include({ code: "OVERLOADED" });
  });
});
