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

interface Verdict {
  readonly admits: Room;
  readonly handsOverTo: string | null;
}

/** The verdict of a leader that keeps leading. */
const admitting = (room: Room): Verdict => ({ admits: room, handsOverTo: null });

const FOLLOWER_HEADROOM_BYTES = 300;

/** Runs leader "a" for two seconds, with the room that each follower has reported (null for no report). */
async function verdictOn(
  reported: Readonly<Record<string, Room | null>>,
  given: Given = {},
): Promise<Verdict> {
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
      rooms: new Map(
        rooms.map(([id, room]) => [
          id,
          { room, headroomBytes: room === writes ? FOLLOWER_HEADROOM_BYTES : -1 },
        ]),
      ),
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
  return { admits: space.room, handsOverTo: space.betterLeader(group) };
}

describe("ClusterSpace (W14)", () => {
  it("admits what the majority with the most room can store, not counting a lagging member", async () => {
    const rooms = { b: writes, c: upkeep, d: writes, e: deletes };
    expect(await verdictOn(rooms)).to.deep.equal(admitting(writes));
    expect(await verdictOn(rooms, { lagging: "d" })).to.deep.equal(admitting(deletes));
  });

  it("needs both majorities of a joint configuration, and no learner", async () => {
    const rooms = { b: writes, c: upkeep, d: upkeep };
    const voters = ["a", "b", "c"];
    expect(await verdictOn(rooms, { configuration: { voters } })).to.deep.equal(admitting(writes));
    const configuration = { voters, outgoing: ["a", "c", "d"] };
    expect(await verdictOn(rooms, { configuration })).to.deep.equal(admitting(upkeep));
  });

  // A written byte may be on disk three times at once, so 100 bytes use up a follower's headroom of 300.
  it("counts the writes that have not reached the followers", async () => {
    const rooms = { b: writes, c: writes };
    expect(await verdictOn(rooms, { inflightBytes: 100 })).to.deep.equal(admitting(writes));
    expect(await verdictOn(rooms, { inflightBytes: 101 })).to.deep.equal(admitting(deletes));
  });

  // Writes need 80 free bytes plus a segment of 16. Deletes need 72, halfway between the thresholds 80 and 64.
  it("asks members of earlier releases, and stops a segment before their disks are full", async () => {
    const verdictWithFree = (diskFreeBytes: number) => {
      const vitals = { isDiskLow: true, status: { diskFreeBytes, diskFull: diskFreeBytes < 80 } };
      return verdictOn({ b: null, c: null }, { vitals });
    };
    expect(await verdictWithFree(80 + 16)).to.deep.equal(admitting(writes));
    expect(await verdictWithFree(80 + 15)).to.deep.equal(admitting(deletes));
    expect(await verdictWithFree(72 - 1)).to.deep.equal(admitting(upkeep));
    expect(await verdictWithFree(64 - 1)).to.deep.equal(admitting(upkeep));
  });

  it("hands over only to a member with data, and only if a majority has more room", async () => {
    const given = { own: deletes, configuration: { witnesses: ["b"] } };
    expect(await verdictOn({ b: writes, c: writes }, given)).to.deep.equal({
      admits: deletes,
      handsOverTo: "c",
    });
    expect(await verdictOn({ b: deletes, c: writes }, given)).to.deep.equal(admitting(deletes));
  });
});
