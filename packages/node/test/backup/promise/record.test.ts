import { expect } from "chai";
import { accepted, doubtIn, newRecord } from "../../../dist/backup/promise/record.js";

const own = { name: "n1", location: "/a", keyIds: ["k"] as const, keepMs: 1_000, isKeepGiven: false };
const diverged = { endIndex: 90, message: "another history" };
const doubt = { location: "/a", recordedIndex: 40, index: 50, term: 3, diverged };
const record = { ...newRecord("c", own, 0, null), index: 40, doubt };

describe("the record of a diverged backup (B3)", () => {
  it("outlasts the acceptance of that location, but not of another", () => {
    expect(doubtIn(accepted(record, own, 1, 60))?.diverged).to.deep.equal(diverged);
    expect(doubtIn(accepted(record, { ...own, location: "/b" }, 1, 60))).to.equal(undefined);
  });

  it("is void once a leader of an older version has continued the backup", () => {
    const continued = { ...record, index: 41 };
    expect([record, continued, accepted(continued, own, 1, 60)].map(doubtIn)).to.deep.equal([
      doubt,
      undefined,
      undefined,
    ]);
  });
});
