import { expect } from "chai";
import { MEMBERS_MAX } from "@raftkv/protocol";
import { ForeignMembers, foreignWarning } from "../../../dist/peer/formation/foreign-members.js";
import { withSetClock } from "../../support/set-clock.js";

// A foreign member is a node of another cluster that this node lists as a member, or that lists this node. `met`
// records a sighting of one, and returns whether it is new.

const foreign = (name: string, clusterId = "two") => ({ name, clusterId, peer: `${name}:1` });

describe("ForeignMembers (R33)", () => {
  it("lists sightings by name for 25 seconds", () =>
    withSetClock(async (pass) => {
      const members = new ForeignMembers();
      expect(["b", "a", "b", "c"].map((name) => members.met(foreign(name)))).to.deep.equal([
        true,
        true,
        false,
        true,
      ]);
      members.forget("c");
      pass(25_000);
      expect(members.all).to.deep.equal([foreign("a"), foreign("b")]);
      expect(foreignWarning(members.all)).to.include("a at a:1");
      pass(1);
      expect(foreignWarning(members.all)).to.equal(null);
    }));

  it("reports a node of a replaced cluster only if a later probe still meets it", () =>
    withSetClock(async (pass) => {
      const members = new ForeignMembers();
      for (const name of ["lives", "stops"]) expect(members.met(foreign(name), true)).to.equal(false);
      pass(10_000);
      expect(members.met(foreign("lives"), true)).to.equal(true);
      pass(10_000);
      expect(members.all).to.deep.equal([foreign("lives")]);
    }));

  it("takes no more names than a cluster has, but still updates the known ones", () => {
    const members = new ForeignMembers();
    for (let count = 0; count <= MEMBERS_MAX; count += 1)
      expect(members.met(foreign(`n${count}`))).to.equal(count < MEMBERS_MAX);
    expect(members.met(foreign("n0", "three"))).to.equal(true);
  });
});
