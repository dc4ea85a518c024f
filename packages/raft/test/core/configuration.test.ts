import { expect } from "chai";
import {
  configurationEntryBytes,
  decodeConfiguration,
  encodeConfiguration,
  serverId,
} from "../../dist/core/index.js";
import type { Configuration, MembershipChange } from "../../dist/core/index.js";
import { applyChange, withoutOutgoing } from "../../dist/core/membership-change.js";
import { configurationOf } from "./support/cluster.js";

const LEASE = { electionTimeoutMicros: 1_000_000, marginPercent: 25 };

const change = (
  members: MembershipChange["members"],
  joint: MembershipChange["joint"] = "auto",
): MembershipChange => ({
  members,
  joint,
});

describe("encodeConfiguration and decodeConfiguration", () => {
  it("round-trip a configuration, whose entry size is the 32-byte header plus the UTF-8 body", () => {
    const all: Configuration = {
      ...configurationOf(["a", "ß", "漢"], { outgoing: ["a", "😀"], learners: ["l"], witnesses: ["ß"] }),
      lease: LEASE,
    };
    for (const configuration of [all, { ...configurationOf(["a"]), lease: null }]) {
      const body = encodeConfiguration(configuration);
      expect(decodeConfiguration(body)).to.deep.equal(configuration);
      expect(configurationEntryBytes(configuration)).to.equal(32 + Buffer.byteLength(body));
    }
  });

  it("decode a body without the lease field as lease: null", () => {
    expect(decodeConfiguration(encodeConfiguration(configurationOf(["a"]))).lease).to.equal(null);
  });

  it("reject a malformed body with a TypeError that names the bad field", () => {
    const good = configurationOf(["a"]);
    for (const [bad, what] of [
      [null, "autoLeave"],
      [{ ...good, autoLeave: 1 }, "autoLeave"],
      [{ ...good, voters: "a" }, "voters"],
      [{ ...good, learners: [1] }, "learners"],
      [{ ...good, lease: { marginPercent: 1 } }, "lease"],
    ] as const) {
      expect(() => decodeConfiguration(JSON.stringify(bad))).to.throw(TypeError, what);
    }
  });
});

describe("applyChange (thesis §4)", () => {
  it("keeps the fields that the change does not touch, such as lease and witnesses (R21, R22)", () => {
    const from = { ...configurationOf(["a", "b", "w"], { witnesses: ["w"] }), lease: LEASE };
    const next = applyChange(from, change([{ kind: "addLearner", id: serverId("d"), witness: false }]));
    expect(next).to.deep.equal({ ...from, learners: ["d"] });
  });

  it("changes one voter in a single step, and two voters through a joint configuration", () => {
    const from = configurationOf(["a", "b", "c"], { learners: ["d"] });
    const one = applyChange(from, change([{ kind: "promote", id: serverId("d") }]));
    expect(one).to.deep.include({ voters: ["a", "b", "c", "d"], outgoing: [] });
    const two = applyChange(
      from,
      change([
        { kind: "promote", id: serverId("d") },
        { kind: "remove", id: serverId("a") },
      ]),
    );
    expect(two).to.deep.include({ voters: ["b", "c", "d"], outgoing: ["a", "b", "c"], autoLeave: true });
  });

  it("keeps a removed voter in witnesses until the joint phase ends, but drops a learner at once (R24)", () => {
    const from = configurationOf(["a", "w"], { learners: ["v"], witnesses: ["w", "v"] });
    const joint = applyChange(
      from,
      change(
        [
          { kind: "remove", id: serverId("w") },
          { kind: "remove", id: serverId("v") },
        ],
        "manual",
      ),
    );
    expect(joint).to.deep.include({
      voters: ["a"],
      outgoing: ["a", "w"],
      learners: [],
      witnesses: ["w"],
      autoLeave: false,
    });
    if (typeof joint !== "string")
      expect(withoutOutgoing(joint)).to.deep.include({ outgoing: [], witnesses: [] });
  });
});
