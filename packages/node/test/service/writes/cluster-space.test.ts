import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { logIndex, serverId } from "raft-ts";
import { SPACE } from "../../../dist/base/space-level.js";
import type { SpaceLevel, SpaceReport } from "../../../dist/base/space-level.js";
import { ClusterSpace } from "../../../dist/service/writes/cluster-space.js";
import { configurationWith, progressAt, statusWith } from "../../support/core-values.js";

// `ClusterSpace` reports this member's disk space, and tracks what both the leader and a majority can store. The level
// `room` falls from all `writes` to `deletes` to mere `upkeep`. "Headroom" is the number of bytes left for writes.

const ROOMY: SpaceReport = { level: SPACE.writes, headroomBytes: 1_000, storeBytes: NaN };
const FULL: SpaceReport = { level: SPACE.deletes, headroomBytes: -1, storeBytes: NaN };

/** Builds the leader A. */
function leader(followers: Record<string, SpaceReport | null>, roles = {}) {
  const ids = Object.keys(followers);
  const reported: number[] = [];
  const losses = { count: 0 };
  const unreachable = new Set(["A"]);
  const disk = {
    admits: true,
    shortage: "no bytes are free",
    level: SPACE.writes as SpaceLevel,
    headroomBytes: 160,
    thresholds: { writes: 100, deletes: 60, upkeep: 20, snapshot: 0, spare: 0 },
    spend() {},
  };
  const configuration = { ...configurationWith(["A", ...ids].join("")), ...roles };
  const group = {
    leads: true,
    status: statusWith({
      id: serverId("A"),
      commitIndex: logIndex(1),
      configuration,
      progress: ids.map((id) => progressAt(id, 1)),
    }),
  };
  const writes = { inflightBytes: 0 };
  const space = new ClusterSpace({
    disk,
    inflightBytes: () => writes.inflightBytes,
    nameOf: (id: string) => id.toLowerCase(),
    onLess: () => (losses.count += 1),
    peers: {
      spaceReports: new Map(
        Object.entries(followers).flatMap(([id, report]) => (report === null ? [] : [[id, report] as const])),
      ),
      reaches: (id: string) => !unreachable.has(id),
      reportSpace: ({ headroomBytes }: SpaceReport) => reported.push(headroomBytes),
    },
  });
  async function tick(nowMs = 0): Promise<void> {
    space.tick(nowMs, group, NaN);
    await nextTurn();
    space.count(group);
  }
  return { disk, group, losses, reported, space, tick, unreachable, writes };
}

describe("ClusterSpace's reports (W14)", () => {
  it("reports a change of its level, or of more than a sixteenth of its headroom", async () => {
    const { disk, reported, tick } = leader({});
    for (const change of [{}, { headroomBytes: 170 }, { headroomBytes: 171 }, { level: SPACE.deletes }]) {
      Object.assign(disk, change);
      await tick();
    }
    expect(reported).to.deep.equal([160, 171, 171]);
  });

  it("names better leaders only if most voters have more room", async () => {
    for (const [roles, better] of [
      [{}, ["B", "C"]],
      [{ voters: ["A", "B"] }, []],
    ] as const) {
      const { disk, group, space, tick } = leader({ B: ROOMY, C: ROOMY }, roles);
      disk.level = SPACE.deletes;
      await tick();
      expect(space.betterLeaders(group)).to.deep.equal(better);
    }
  });

  it("has the waiting writes checked only when the majority's room falls", async () => {
    const report = { ...ROOMY };
    const { losses, tick } = leader({ B: report });
    for (const level of [SPACE.writes, SPACE.deletes, SPACE.deletes, SPACE.writes]) {
      Object.assign(report, { level });
      await tick();
    }
    expect(losses.count).to.equal(1);
  });

  it("reports a change of its store's size", () => {
    const { group, reported, space } = leader({});
    for (const storeBytes of [NaN, NaN, 5, 5]) space.tick(0, group, storeBytes);
    expect(reported).to.have.length(2);
  });

  it("names the full disks: its own, or else those that deny it a majority", async () => {
    const { disk, space, tick } = leader({ B: FULL, C: FULL });
    await tick();
    expect(space.shortage).to.equal("no majority has room, because the disk is full on b and c");
    disk.admits = false;
    expect(space.shortage).to.equal("the leader's disk is full: no bytes are free");
  });

  it("names no better leader once it has stopped leading", async () => {
    const { disk, group, space, tick } = leader({ B: ROOMY, C: ROOMY });
    disk.level = SPACE.deletes;
    await tick();
    group.leads = false;
    expect(space.betterLeaders(group)).to.deep.equal([]);
  });

  it("does not count on the room of a member that it cannot reach", async () => {
    const { space, tick, unreachable } = leader({ B: ROOMY, C: FULL });
    await tick();
    expect(space.level).to.equal(SPACE.writes);
    unreachable.add("B");
    await tick();
    expect(space.level).to.equal(SPACE.deletes);
  });

  for (const [member, report] of Object.entries({ "a member": ROOMY, "an older member": null }))
    it(`stops counting on ${member} that lags for 500 ms, but still counts a full one`, async () => {
      const { group, space, tick } = leader({ B: report, C: FULL });
      // Both followers have only index 1.
      group.status = { ...group.status, commitIndex: logIndex(2) };
      await tick(0);
      await tick(499);
      expect(space.level).to.equal(SPACE.writes);
      await tick(500);
      expect(space.level).to.equal(SPACE.deletes);
    });

  it("admits what the roomiest majority can store, in both halves of a joint configuration, without learners", async () => {
    for (const [roles, level] of [
      [{}, SPACE.writes],
      [configurationWith("ABC"), SPACE.writes],
      [configurationWith("ACD"), SPACE.deletes],
      [configurationWith("ABC", { outgoing: "ACD" }), SPACE.deletes],
    ] as const) {
      const { space, tick } = leader({ B: ROOMY, C: FULL, D: FULL, E: ROOMY }, roles);
      await tick();
      expect(space.level).to.equal(level);
    }
  });

  it("counts the writes that have not reached the followers, since a byte may be on disk three times", async () => {
    const { space, tick, writes } = leader({ B: ROOMY, C: ROOMY });
    await tick();
    for (const [bytes, level] of [
      [333, SPACE.writes],
      [334, SPACE.deletes],
    ] as const) {
      writes.inflightBytes = bytes;
      expect(space.level).to.equal(level);
    }
  });
});
