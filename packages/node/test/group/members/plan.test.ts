// Unless a test says otherwise, the voters are a, b and c, and a leads. Each letter in an option such as `down: "bc"`
// is a member, whose server id is that letter in upper case. To "bind" is to record the server id of an added member.
import { expect } from "chai";
import { MEMBERS_MAX } from "@raftkv/protocol";
import { planOf, removalOf } from "../../../dist/group/members/plan.js";
import { idOf, viewWith } from "./views.js";

type Request = Parameters<typeof planOf>[0];
const add = (name: string, more = {}): Request => ({
  kind: "add",
  name,
  peer: `${name}:1`,
  witness: false,
  learnerOnly: false,
  ...more,
});
const bind = (peer = "d:1"): Request => ({ kind: "bind", name: "d", id: idOf("d"), peer, client: "d:2" });
const promote = (name: string, force = false): Request => ({ kind: "promote", name, force });
const update = (name: string, peer: string): Request => ({ kind: "update", name, peer });
const remove = (name: string, more = {}): Request => ({
  kind: "remove",
  name,
  force: false,
  serverId: null,
  ...more,
});
const replace = (name: string, serverId: string | null = idOf(name)): Request => ({
  kind: "replace",
  name,
  serverId,
});

/** Returns the kind of the plan, or the code of its refusal. */
function outcome(request: Request, ...view: Parameters<typeof viewWith>): string {
  const plan = planOf(request, viewWith(...view));
  return plan.kind === "refused" ? plan.refusal.code : plan.kind;
}

function changeOf(request: Request, ...view: Parameters<typeof viewWith>) {
  const plan = planOf(request, viewWith(...view));
  if (plan.kind !== "change") throw new Error(`no change: ${JSON.stringify(plan)}`);
  const { directory, members } = plan.change;
  return {
    steps: members,
    removed: directory?.removed,
    entry: directory?.members.find(({ name }) => name === request.name),
  };
}

describe("planOf", () => {
  it("refuses to change a member that does not exist", () => {
    for (const request of [promote("x"), update("x", "x:1"), remove("x"), replace("x")])
      expect(outcome(request)).to.equal("MEMBER_NOT_FOUND");
  });

  it("adds a member without a server, to be promoted unless it is only a learner", () => {
    expect(changeOf(add("d")).entry).to.include({ id: null, peer: "d:1", willVote: true });
    expect(changeOf(add("d", { learnerOnly: true })).entry).to.include({ willVote: false });
  });

  it("treats an addition as a retry only if it describes the existing member", () => {
    expect(outcome(add("b"))).to.equal("done");
    expect(outcome(add("d"), { learners: "d", willVote: "d" })).to.equal("done");
    expect(outcome(add("d", { learnerOnly: true }), { learners: "d" })).to.equal("done");
    for (const request of [
      add("d"),
      add("b", { peer: "x:1" }),
      add("b", { witness: true }),
      add("x", { peer: "b:1" }),
    ])
      expect(outcome(request, { learners: "d" })).to.equal("MEMBER_EXISTS");
  });

  it("names the role of the existing member when it refuses an addition", () => {
    const view = viewWith({ voters: "abw", witnesses: "w", learners: "lp", willVote: "p" });
    const messages = ["b", "w", "l", "p"].map((name) => {
      const plan = planOf(add(name, { peer: "x:1" }), view);
      return plan.kind === "refused" ? plan.refusal.message : plan.kind;
    });
    expect(messages).to.deep.equal([
      "b is a member already, at b:1",
      "w is a member already, at w:1, a witness",
      "l is a member already, at l:1, a learner until it is promoted",
      "p is a member already, at p:1",
    ]);
  });

  it("says so when it refuses to remove the last voter", () => {
    const plan = planOf(remove("a"), viewWith({ voters: "a" }));
    expect(plan).to.have.nested.property("refusal.message", "the last voter cannot be removed");
  });

  it("adds members up to the limit", () => {
    expect(outcome(add("x"), { unstarted: "d".repeat(MEMBERS_MAX - 4) })).to.equal("change");
    expect(outcome(add("x"), { unstarted: "d".repeat(MEMBERS_MAX - 3) })).to.equal("TOO_LARGE");
  });

  it("makes a learner of the server that answers, if it understands the log", () => {
    const { entry, steps } = changeOf(bind(), { unstarted: "d" });
    expect(steps).to.deep.equal([{ kind: "addLearner", id: "D", witness: false }]);
    expect(entry).to.include({ id: "D", client: "d:2" });
    expect(outcome(bind(), { unstarted: "d" }, { understands: () => false })).to.equal("UNAVAILABLE");
  });

  it("binds no unknown or bound member, no removed server and no former address (R25)", () => {
    for (const roles of [{}, { learners: "d" }, { unstarted: "d", removed: "d" }])
      expect(outcome(bind(), roles)).to.equal("done");
    expect(outcome(bind("old:1"), { unstarted: "d" })).to.equal("done");
  });

  it("promotes only a live learner within the allowed lag (R22)", () => {
    const roles = { learners: "d", willVote: "d" };
    expect(changeOf(promote("d"), roles, { lagOf: () => 10 }).entry).to.include({ willVote: false });
    for (const fault of [{ lagOf: () => 11 }, { progressOf: () => null }, { isAlive: () => false }])
      expect(outcome(promote("d"), roles, fault)).to.equal("MEMBER_LAGS");
    expect(outcome(promote("d"), { unstarted: "d" })).to.equal("MEMBER_LAGS");
    expect(outcome(promote("b"))).to.equal("done");
  });

  it("keeps a live majority unless it is forced", () => {
    expect(outcome(promote("d"), { learners: "d", down: "b" })).to.equal("change");
    expect(outcome(promote("d"), { learners: "d", down: "bc" })).to.equal("QUORUM_AT_RISK");
    expect(outcome(promote("d", true), { learners: "d", down: "bc" })).to.equal("change");
    expect(outcome(remove("b"), { down: "c" })).to.equal("QUORUM_AT_RISK");
    expect(outcome(remove("b", { force: true }), { down: "c" })).to.equal("change");
    expect(outcome(remove("d"), { learners: "d", down: "bc" })).to.equal("change");
  });

  it("keeps the witnesses fewer than half of the voters even if it is forced (R24)", () => {
    expect(outcome(remove("b", { force: true }), { witnesses: "c" })).to.equal("QUORUM_AT_RISK");
    expect(outcome(replace("b"), { witnesses: "c", down: "b" })).to.equal("QUORUM_AT_RISK");
    expect(outcome(remove("a", { force: true }), { voters: "a" })).to.equal("QUORUM_AT_RISK");
    expect(outcome(remove("d"), { voters: "abcd", witnesses: "c" })).to.equal("change");
  });

  it("gives a member the address of another only if it runs there already", () => {
    const moved = { runsAt: () => "c:1" };
    expect(outcome(update("b", "b:1"))).to.equal("done");
    expect(changeOf(update("b", "x:1")).entry).to.include({ peer: "x:1" });
    expect(outcome(update("b", "c:1"))).to.equal("MEMBER_EXISTS");
    expect(outcome(update("b", "c:1"), {}, moved)).to.equal("change");
    expect(outcome(update("d", "c:1"), { unstarted: "d" }, moved)).to.equal("MEMBER_EXISTS");
  });

  it("removes a member and remembers its server, if it had one", () => {
    expect(changeOf(remove("b", { serverId: "B" }))).to.deep.equal({
      steps: [{ kind: "remove", id: "B" }],
      removed: ["B"],
      entry: undefined,
    });
    expect(changeOf(remove("d"), { unstarted: "d" })).to.deep.equal({
      steps: [],
      removed: [],
      entry: undefined,
    });
    expect(outcome(remove("a"))).to.equal("handOver");
  });

  it("spares a member whose server is not the one that the request names", () => {
    for (const request of [remove("b", { serverId: "X" }), replace("b", "X")]) {
      expect(outcome(request, { removed: "xy" })).to.equal("done");
      expect(outcome(request, { removed: "y" })).to.equal("MEMBER_NOT_FOUND");
    }
    expect(outcome(replace("b", null))).to.equal("done");
  });

  it("leaves a replaced member vacant, with the vote that it had or was promised (R30)", () => {
    expect(changeOf(replace("b"), { down: "bc" }).entry).to.include({ id: null, willVote: true });
    expect(changeOf(replace("b"), { down: "b" }).removed).to.deep.equal(["B"]);
    expect(changeOf(replace("d"), { learners: "d", down: "d" }).entry).to.include({ willVote: false });
    expect(changeOf(replace("d"), { learners: "d", down: "d", willVote: "d" }).entry).to.include({
      willVote: true,
    });
  });

  it("replaces no server that is both alive and connected", () => {
    expect(outcome(replace("b"), { willVote: "b" })).to.equal("MEMBER_EXISTS");
    expect(outcome(replace("d"), { learners: "d" })).to.equal("MEMBER_EXISTS");
    expect(outcome(replace("d"), { learners: "d", willVote: "d" })).to.equal("done");
    expect(outcome(replace("b"), {}, { reaches: () => false })).to.equal("change");
    expect(outcome(replace("b"), { down: "b" }, { reaches: () => true })).to.equal("change");
  });

  it("replaces no voter while another member waits for its vote", () => {
    expect(outcome(replace("b"), { down: "b", learners: "d", willVote: "d" })).to.equal("MEMBER_LAGS");
    expect(outcome(replace("b"), { down: "b", learners: "d", willVote: "c" })).to.equal("change");
  });
});

describe("removalOf", () => {
  it("moves the leader from the members to the removed servers", () => {
    const { directory } = removalOf(idOf("a"), viewWith({ removed: "x" }));
    expect(directory?.members.map(({ name }) => name)).to.deep.equal(["b", "c"]);
    expect(directory?.removed).to.deep.equal(["X", "A"]);
  });
});
