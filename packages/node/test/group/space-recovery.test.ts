import { expect } from "chai";
import { setImmediate } from "node:timers/promises";
import { StoreClosedError } from "@raftkv/store";
import type { RaftEvent, RaftStatus, ServerId } from "raft-ts";
import { logIndex, serverId } from "raft-ts";
import { SpaceRecovery } from "../../dist/group/space-recovery.js";
import { SPACE } from "../../dist/base/space-level.js";
import type { SpaceReport } from "../../dist/base/space-level.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { configurationWith, progressAt, statusWith } from "../support/core-values.js";

// `SpaceRecovery` frees space on full disks. It takes checkpoints, which compact the log, and has a full ("stranded")
// member replace its store with the leader's smaller one.

/** The size of a store whose member reports none. */
const UNREPORTED = NaN;

const snapshotAt = (index: number) => ({ from: serverId("L"), index: logIndex(index) });

interface Situation {
  readonly isDiskFull?: boolean;
  /** Whether the last snapshot did not fit. */
  readonly lacksSpace?: boolean;
  /** The applied indexes of the other members. */
  readonly othersApplied?: number[];
  /** Whether the snapshot finds room while the other members are asked for their indexes. */
  readonly findsSpace?: boolean;
  /** Overrides fields of the Raft core's status. */
  readonly status?: Partial<RaftStatus>;
}

/** Builds a follower of "L" with a store of 100 bytes, 20 free bytes and a log that ends at 10. */
function member({
  isDiskFull = false,
  lacksSpace = false,
  findsSpace = false,
  othersApplied = [11, 11],
  status = {},
}: Situation) {
  const actions: string[] = [];
  const reports = new Map<string, SpaceReport>();
  const store = {
    sizes: async () => ({
      historyBytes: 60,
      latestBytes: 40,
      keys: 1,
      unwrittenBytes: 0,
      cachedBytes: 0,
      headerBytes: 0,
    }),
    compactionFloor: 5,
    checkpointed: { floor: 5 },
  };
  const group = {
    leads: false,
    appliedIndex: logIndex(10),
    status: statusWith({
      leader: serverId("L"),
      lastIndex: logIndex(10),
      incomingSnapshot: snapshotAt(11),
      configuration: configurationWith("LBC"),
      ...status,
    }),
    data: { replica: { store }, snapshots: { lacksSpace, retry: () => actions.push("retry") } },
    healing: { giveUpStore: () => actions.push("give up store") },
    checkpoint: async () => logIndex(actions.push("checkpoint")),
    step: (event: RaftEvent<LogProposal>) =>
      actions.push("peer" in event ? `${event.kind} ${event.peer}` : event.kind),
  };
  const recovery = new SpaceRecovery(
    {
      admits: !isDiskFull,
      headroomBytes: 20,
      isFullElsewhere: false,
    },
    reports,
    async () => {
      if (findsSpace) group.data.snapshots.lacksSpace = false;
      return othersApplied;
    },
    () => actions.push("failed"),
  );
  let nowMs = 0;

  /** Ticks, and returns what the recovery has done. `leaderBytes` is the reported size of the leader's store. */
  async function tick({ afterMs = 1_000, leaderBytes = UNREPORTED } = {}): Promise<string> {
    reports.set("L", { level: SPACE.writes, headroomBytes: 0, storeBytes: leaderBytes });
    nowMs += afterMs;
    recovery.tick(nowMs, group);
    await setImmediate();
    return actions.splice(0).join(", ");
  }
  return { group, recovery, reports, store, tick };
}

describe("SpaceRecovery (W15)", () => {
  it("does nothing while all members have room", async () => {
    const { recovery, store, tick } = member({ status: { progress: [progressAt("B", 0)] } });
    store.compactionFloor = 6;
    expect(await tick()).to.equal("");
    expect(recovery.storeBytes).to.deep.equal(UNREPORTED);
  });

  it("takes a checkpoint once a second while its disk is full", async () => {
    const { recovery, tick } = member({ isDiskFull: true });
    expect(await tick({ leaderBytes: 50 })).to.equal("checkpoint");
    expect(recovery.storeBytes).to.equal(100);
    expect(await tick({ afterMs: 999 })).to.equal("");
    expect(await tick({ afterMs: 1 })).to.equal("checkpoint");
  });

  it("takes a checkpoint after a compaction if any member reports its size", async () => {
    const { reports, store, tick } = member({
      status: { progress: [progressAt("B", 0), progressAt("C", 0)] },
    });
    reports.set("B", { level: SPACE.writes, headroomBytes: 0, storeBytes: 0 });
    expect(await tick()).to.equal("");
    store.compactionFloor = 6;
    expect(await tick()).to.equal("checkpoint");
  });

  it("reports a missing store as empty, except on the leader", async () => {
    for (const leads of [false, true]) {
      const { group, recovery, tick } = member({ isDiskFull: true });
      Object.assign(group, { leads, data: null });
      await tick();
      expect(recovery.storeBytes).to.deep.equal(leads ? UNREPORTED : 0);
    }
  });

  it("starts a snapshot for a full member only if that would give it room", async () => {
    const { recovery, reports, tick } = member({
      status: {
        progress: [
          progressAt("B", 0),
          progressAt("C", 0),
          progressAt("D", 0),
          progressAt("E", 0, { state: "snapshot" }),
        ],
      },
    });
    // B is 10 bytes short, and would gain 11 from this store of 100 bytes. C would gain only 10, D still has some room,
    // and E already gets a snapshot. Reporting B as unreachable lets the Raft core notice that it needs one.
    const full = { level: SPACE.none, headroomBytes: -10, storeBytes: 111 };
    reports
      .set("B", full)
      .set("C", { ...full, storeBytes: 110 })
      .set("D", { ...full, level: SPACE.upkeep })
      .set("E", full);
    expect(await tick()).to.equal("checkpoint, unreachable B");
    expect(recovery.isStranded("unknown" as ServerId)).to.equal(false);
  });

  it("retries a snapshot after progress, or once the leader's store is below three quarters of its peak", async () => {
    const { group, tick } = member({ lacksSpace: true });
    expect(await tick({ leaderBytes: UNREPORTED })).to.equal("");
    expect(await tick({ leaderBytes: 400 }), "the first report").to.equal("retry");
    expect(await tick({ leaderBytes: 800 }), "the peak").to.equal("");
    expect(await tick({ leaderBytes: 600 }), "three quarters of the peak").to.equal("");
    expect(await tick({ leaderBytes: 599 })).to.equal("retry");
    expect(await tick({ leaderBytes: 599 })).to.equal("");
    group.appliedIndex = logIndex(11);
    expect(await tick({ leaderBytes: 599 })).to.equal("retry");
  });

  describe("when a retried snapshot has not fitted either", () => {
    /** By default, the snapshot has index 11, both other voters have applied it, and it is just small enough. */
    async function nextAction(situation: Situation, { leaderBytes = 119 } = {}): Promise<string> {
      const { tick } = member({ lacksSpace: true, ...situation });
      await tick({ leaderBytes });
      return tick({ leaderBytes });
    }
    const configured = (voters: string, outgoing = "") => ({
      configuration: configurationWith(voters, { outgoing }),
    });

    it("gives up its store only for a snapshot that is smaller than that store plus the free space", async () => {
      expect(await nextAction({}, { leaderBytes: 100 + 20 - 1 })).to.equal("give up store");
      expect(await nextAction({}, { leaderBytes: 100 + 20 })).to.equal("");
    });

    it("keeps its store if the snapshot finds room at the last moment", async () => {
      expect(await nextAction({ findsSpace: true })).to.equal("");
    });

    it("keeps its store unless the snapshot is newer than its log", async () => {
      expect(await nextAction({ status: { incomingSnapshot: snapshotAt(10) } })).to.equal("");
      expect(await nextAction({ status: { incomingSnapshot: null } })).to.equal("");
    });

    it("keeps its store unless a majority of at least two has applied the snapshot's index", async () => {
      const four = "LBCD";
      expect(await nextAction({ othersApplied: [11, 10] }), "one of three").to.equal("");
      expect(await nextAction({ status: configured(four) }), "two of four").to.equal("");
      expect(await nextAction({ status: configured("L", four) }), "two of four outgoing").to.equal("");
      expect(await nextAction({ othersApplied: [11], status: configured("L") }), "one of one").to.equal("");
    });
  });

  it("reports an unexpected error and goes on", async () => {
    const { store, tick } = member({ isDiskFull: true });
    store.sizes = () => Promise.reject(new Error("unexpected"));
    expect([await tick(), await tick()]).to.deep.equal(["failed", "failed"]);
  });

  it("does not fail if the store is closed while it is measured", async () => {
    const { store, tick } = member({ isDiskFull: true });
    store.sizes = () => Promise.reject(new StoreClosedError());
    expect(await tick()).to.equal("");
  });
});
