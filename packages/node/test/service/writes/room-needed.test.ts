import { expect } from "chai";
import { roomNeededBy } from "../../../dist/service/writes/room-needed.js";
import { ROOM } from "../../../dist/base/room.js";
import { standIn } from "../../support/stand-in.js";

// `roomNeededBy` returns the level of free disk space that a command needs. As a disk fills, `writes` are refused
// first, then `deletes`, and `upkeep` last. `hasStream` says whether the command's stream exists already.

const needOf = (command: object, hasStream = false) => roomNeededBy(standIn(command), () => hasStream);

describe("roomNeededBy (W12)", () => {
  it("keeps one reserve for deletions, and the last for compactions, renewals and permissions", () => {
    for (const kind of ["put", "increment", "append", "undo", "leaseGrant"])
      expect(needOf({ kind }), kind).to.equal(ROOM.writes);
    for (const kind of ["delete", "expire", "leaseRevoke"])
      expect(needOf({ kind }), kind).to.equal(ROOM.deletes);
    for (const kind of ["compact", "sessionOpen", "leaseKeepAlive", "authChange"])
      expect(needOf({ kind }), kind).to.equal(ROOM.upkeep);
  });

  it("counts a transaction as a write if it puts at any depth", () => {
    const txn = (op: object) => ({ kind: "txn", then: [{ kind: "get" }], else: [op] });
    expect(needOf(txn(txn({ kind: "delete" })))).to.equal(ROOM.deletes);
    expect(needOf(txn(txn({ kind: "put" })))).to.equal(ROOM.writes);
  });

  it("counts a new stream and a fence as writes, but not new settings or a trim", () => {
    const change = (kind: string) => ({ kind: "streamChange", change: { kind } });
    expect(needOf(change("create"))).to.equal(ROOM.writes);
    expect(needOf(change("fence"), true)).to.equal(ROOM.writes);
    expect(needOf(change("create"), true)).to.equal(ROOM.deletes);
    expect(needOf(change("trim"))).to.equal(ROOM.deletes);
  });
});
