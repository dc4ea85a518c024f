import { expect } from "chai";
import { setImmediate } from "node:timers/promises";
import type { ServerId } from "raft-ts";
import { SpaceRecovery } from "../../dist/group/space-recovery.js";
import { ROOM } from "../../dist/base/room.js";
import type { RoomReport } from "../../dist/base/room.js";
import { standIn } from "../support/stand-in.js";

// `SpaceRecovery` frees space on full disks. It takes checkpoints, which compact the log, and has a full ("stranded")
// member replace its store with the leader's smaller one. In the fixture, `admits` is false on a full disk, `lacksRoom`
// means that a snapshot did not fit, and `othersApplied` has the other members' applied indexes. `leaderBytes` is the
// size of the leader's store, and NaN means that no size is reported.

/** Builds a follower of "L" with a store of 100 bytes, 20 free bytes and a log that ends at 10. */
function member({ admits = true, lacksRoom = false, othersApplied = [11, 11], status = {} } = {}) {
  const actions: string[] = [];
  const reports = new Map<string, RoomReport>();
  const store = {
    sizes: async () => ({ historyBytes: 60, latestBytes: 40 }),
    compactionFloor: 5,
    checkpointed: { floor: 5 },
  };
  const group = {
    leads: false,
    appliedIndex: 10,
    status: {
      leader: "L",
      lastIndex: 10,
      progress: [],
      incomingSnapshot: { index: 11 },
      configuration: { voters: ["L", "B", "C"], outgoing: [] },
      ...status,
    },
    data: { replica: { store }, snapshots: { lacksRoom, retry: () => actions.push("retry") } },
    healing: { giveUpStore: () => actions.push("give up store") },
    checkpoint: () => actions.push("checkpoint"),
    happened: ({ peer }: { peer: string }) => actions.push(`unreachable ${peer}`),
  };
  const recovery = new SpaceRecovery(
    standIn({ admits, headroomBytes: 20 }),
    reports,
    async () => othersApplied,
    () => actions.push("failed"),
  );
  let nowMs = 0;

  /** Ticks, and returns what the recovery has done. */
  async function tick({ afterMs = 1_000, leaderBytes = NaN } = {}): Promise<string> {
    reports.set("L", { room: ROOM.writes, headroomBytes: 0, storeBytes: leaderBytes });
    nowMs += afterMs;
    recovery.tick(nowMs, standIn(group));
    await setImmediate();
    return actions.splice(0).join(", ");
  }
  return { group, recovery, reports, store, tick };
}

describe("SpaceRecovery (W15)", () => {
  it("does nothing while all members have room", async () => {
    const { recovery, store, tick } = member({ status: { progress: [{ id: "B" }] } });
    store.compactionFloor = 6;
    expect(await tick()).to.equal("");
    expect(recovery.storeBytes).to.deep.equal(NaN);
  });

  it("takes a checkpoint once a second while its disk is full", async () => {
    const { recovery, tick } = member({ admits: false });
    expect(await tick({ leaderBytes: 50 })).to.equal("checkpoint");
    expect(recovery.storeBytes).to.equal(100);
    expect(await tick({ afterMs: 999 })).to.equal("");
    expect(await tick({ afterMs: 1 })).to.equal("checkpoint");
  });

  it("takes a checkpoint after a compaction if any member reports its size", async () => {
    const { reports, store, tick } = member({ status: { progress: [{ id: "B" }, { id: "C" }] } });
    reports.set("B", { room: ROOM.writes, headroomBytes: 0, storeBytes: 0 });
    expect(await tick()).to.equal("");
    store.compactionFloor = 6;
    expect(await tick()).to.equal("checkpoint");
  });

  it("reports a missing store as empty, except on the leader", async () => {
    for (const leads of [false, true]) {
      const { group, recovery, tick } = member({ admits: false });
      Object.assign(group, { leads, data: null });
      await tick();
      expect(recovery.storeBytes).to.deep.equal(leads ? NaN : 0);
    }
  });

  it("starts a snapshot for a full member only if that would give it room", async () => {
    const { recovery, reports, tick } = member({
      status: { progress: [{ id: "B" }, { id: "C" }, { id: "D" }, { id: "E", state: "snapshot" }] },
    });
    // B is 10 bytes short, and would gain 11 from this store of 100 bytes. C would gain only 10, D still has some room,
    // and E already gets a snapshot. Reporting B as unreachable lets the Raft core notice that it needs one.
    const full = { room: ROOM.none, headroomBytes: -10, storeBytes: 111 };
    reports
      .set("B", full)
      .set("C", { ...full, storeBytes: 110 })
      .set("D", { ...full, room: ROOM.upkeep })
      .set("E", full);
    expect(await tick()).to.equal("checkpoint, unreachable B");
    expect(recovery.isStranded("unknown" as ServerId)).to.equal(false);
  });

  it("retries a snapshot after progress, or once the leader's store is below three quarters of its peak", async () => {
    const { group, tick } = member({ lacksRoom: true });
    for (const [leaderBytes, action] of [
      [NaN, ""],
      [400, "retry"],
      [800, ""],
      [600, ""],
      [599, "retry"],
      [599, ""],
    ] as const)
      expect(await tick({ leaderBytes }), `${leaderBytes}`).to.equal(action);
    group.appliedIndex += 1;
    expect(await tick({ leaderBytes: 599 })).to.equal("retry");
  });

  it("gives up its store only for a newer snapshot that fits, and that a majority of at least two has", async () => {
    // The snapshot must be smaller than 120 bytes: the store's 100 and the 20 that are free.
    async function afterFailedRetry(options: Parameters<typeof member>[0], leaderBytes = 119) {
      const { tick } = member({ lacksRoom: true, ...options });
      await tick({ leaderBytes });
      return tick({ leaderBytes });
    }
    const four = ["L", "B", "C", "D"];
    expect(await afterFailedRetry({})).to.equal("give up store");
    expect(await afterFailedRetry({}, 120)).to.equal("");
    for (const options of [
      { othersApplied: [11, 10] },
      { status: { incomingSnapshot: { index: 10 } } },
      { status: { incomingSnapshot: null } },
      { status: { configuration: { voters: four, outgoing: [] } } },
      { status: { configuration: { voters: ["L"], outgoing: four } } },
      { othersApplied: [11], status: { configuration: { voters: ["L"], outgoing: [] } } },
    ])
      expect(await afterFailedRetry(options), JSON.stringify(options)).to.equal("");
  });

  it("reports an unexpected error and goes on", async () => {
    const { store, tick } = member({ admits: false });
    store.sizes = () => Promise.reject(new Error("unexpected"));
    expect([await tick(), await tick()]).to.deep.equal(["failed", "failed"]);
  });
});
