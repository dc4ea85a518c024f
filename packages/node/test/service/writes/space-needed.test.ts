import type { Command } from "@raftkv/fsm";
import { expect } from "chai";
import type { SpaceLevel } from "../../../dist/base/space-level.js";
import { spaceNeededBy } from "../../../dist/service/writes/space-needed.js";
import { SPACE } from "../../../dist/base/space-level.js";
import { ALL_KEYS, appendOf, deleteOf, nested, putOf, streamChangeOf } from "../../support/request-values.js";

// `spaceNeededBy` returns the level of free disk space that a command needs. As a disk fills, `writes` are refused
// first, then `deletes`, and `upkeep` last. `hasStream` says whether the command's stream exists already.

const needOf = (command: Command, hasStream = false) => spaceNeededBy(command, () => hasStream);
const key = Buffer.from("k");

describe("spaceNeededBy (W12)", () => {
  it("keeps one reserve for deletions, and the last for compactions, renewals and permissions", () => {
    for (const [level, commands] of [
      [
        SPACE.writes,
        [
          putOf("k"),
          appendOf("s"),
          { kind: "increment", key, by: 1, ttlMs: 0 },
          { kind: "undo", changes: [], isPartial: false },
          { kind: "leaseGrant", ttlMs: 1 },
        ],
      ],
      [SPACE.deletes, [deleteOf(ALL_KEYS), { kind: "expire", keys: [] }, { kind: "leaseRevoke", lease: 1 }]],
      [
        SPACE.upkeep,
        [
          { kind: "compact", revision: 1 },
          { kind: "sessionOpen", ttlMs: 1 },
          { kind: "leaseKeepAlive", leases: [] },
          { kind: "authChange", change: { kind: "disable" } },
        ],
      ],
    ] satisfies [SpaceLevel, Command[]][])
      for (const command of commands) expect(needOf(command), command.kind).to.equal(level);
  });

  it("counts a transaction as a write if it puts at any depth", () => {
    expect(needOf(nested([], [nested([deleteOf(ALL_KEYS)])]))).to.equal(SPACE.deletes);
    expect(needOf(nested([deleteOf(ALL_KEYS)], [nested([deleteOf(ALL_KEYS)], [putOf("k")])]))).to.equal(
      SPACE.writes,
    );
  });

  it("counts a new stream and a fence as writes, but not new settings or a trim", () => {
    expect(needOf(streamChangeOf("s"))).to.equal(SPACE.writes);
    expect(needOf(streamChangeOf("s", { kind: "fence", fence: key }), true)).to.equal(SPACE.writes);
    expect(needOf(streamChangeOf("s"), true)).to.equal(SPACE.deletes);
    expect(needOf(streamChangeOf("s", { kind: "trim", seq: 1 }))).to.equal(SPACE.deletes);
  });
});
