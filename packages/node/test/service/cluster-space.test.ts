import { expect } from "chai";
import { ROOM } from "../../dist/base/room.js";
import type { Room } from "../../dist/base/room.js";
import type { Group } from "../../dist/group/group.js";
import { ClusterSpace } from "../../dist/service/writes/cluster-space.js";
import type { ClusterSpaceOptions } from "../../dist/service/writes/cluster-space.js";

// These levels say what a disk still has room for: all writes, then only deletes and upkeep, then only upkeep.
const { deletes, upkeep, writes } = ROOM;

interface Given {
  readonly own?: Room;
  readonly configuration?: object;
  readonly lagging?: string;
  readonly inflightBytes?: number;
  /** The vitals with which a member of an earlier release answers. Such a member sends no report on its room. */
  readonly vitals?: object;
}

/**
 * Runs leader "a" for two seconds, with the room that each follower has reported (null for no report). Returns [the
 * level that the leader admits, the member to which it would hand over or null].
 */
async function verdictOn(
  reported: Readonly<Record<string, Room | null>>,
  given: Given = {},
): Promise<unknown[]> {
  const ids = Object.keys(reported);
  const rooms = Object.entries(reported).filter(([, room]) => room !== null);
  const status = {
    id: "a",
    commitIndex: 9,
    configuration: { voters: ["a", ...ids], outgoing: [], witnesses: [], ...given.configuration },
    progress: ids.map((id) => ({ id, matchIndex: id === given.lagging ? 1 : 9 })),
  };
  const group = { leads: true, status } as unknown as Group;
  const space = new ClusterSpace({
    disk: { room: given.own ?? writes, neededBytes: 80, thresholds: { writes: 80, deletes: 64 } },
    peers: {
      rooms: new Map(rooms.map(([id, room]) => [id, { room, headroomBytes: room === writes ? 300 : -1 }])),
      reaches: (id: string) => id !== "a",
      reportRoom: () => undefined,
    },
    segmentBytes: 16,
    inflightBytes: () => given.inflightBytes ?? 0,
    vitalsOf: async () => given.vitals ?? null,
    onLess: () => undefined,
  } as unknown as ClusterSpaceOptions);
  for (let nowMs = 0; nowMs < 2_000; nowMs += 100) {
    space.tick(nowMs, group, NaN);
    await Promise.resolve();
  }
  return [space.room, space.betterLeader(group)];
}

describe("ClusterSpace (W14)", () => {
  it("admits what the majority with the most room can store, not counting a lagging member", async () => {
    const rooms = { b: writes, c: upkeep, d: writes, e: deletes };
    expect(await verdictOn(rooms)).to.deep.equal([writes, null]);
    expect(await verdictOn(rooms, { lagging: "d" })).to.deep.equal([deletes, null]);
  });

  it("needs both majorities of a joint configuration, and no learner", async () => {
    const [rooms, voters] = [{ b: writes, c: upkeep, d: upkeep }, ["a", "b", "c"]];
    expect(await verdictOn(rooms, { configuration: { voters } })).to.deep.equal([writes, null]);
    const configuration = { voters, outgoing: ["a", "c", "d"] };
    expect(await verdictOn(rooms, { configuration })).to.deep.equal([upkeep, null]);
  });

  // A written byte may be on disk three times at once, so 100 bytes use up a follower's headroom of 300.
  it("counts the writes that have not reached the followers", async () => {
    const rooms = { b: writes, c: writes };
    expect(await verdictOn(rooms, { inflightBytes: 100 })).to.deep.equal([writes, null]);
    expect(await verdictOn(rooms, { inflightBytes: 101 })).to.deep.equal([deletes, null]);
  });

  // Writes need 80 free bytes plus a segment of 16. Deletes need 72, halfway between the thresholds 80 and 64.
  it("asks members of earlier releases, and stops a segment before their disks are full", async () => {
    const at = (diskFreeBytes: number) =>
      verdictOn(
        { b: null, c: null },
        { vitals: { isDiskLow: true, status: { diskFreeBytes, diskFull: diskFreeBytes < 80 } } },
      );
    expect([await at(96), await at(95), await at(71), await at(63)]).to.deep.equal([
      [writes, null],
      [deletes, null],
      [upkeep, null],
      [upkeep, null],
    ]);
  });

  it("hands over only to a member with data, and only if a majority has more room", async () => {
    const given = { own: deletes, configuration: { witnesses: ["b"] } };
    expect(await verdictOn({ b: writes, c: writes }, given)).to.deep.equal([deletes, "c"]);
    expect(await verdictOn({ b: deletes, c: writes }, given)).to.deep.equal([deletes, null]);
  });
});
