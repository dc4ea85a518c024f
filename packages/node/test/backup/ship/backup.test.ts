// A leader "ships" its log to the backup. Members learn how far the backup reaches by listing its objects. The "lag"
// is the age of the oldest change that the backup lacks, counted from the first tick that saw the change.
import { standIn, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { Backup } from "../../../dist/backup/ship/backup.js";
import { BackupError } from "../../../dist/backup/errors.js";
import { VERSION } from "../../../dist/base/version.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

/** A leader ships changes at this period, and a follower lists at it while compaction waits for the backup. */
const EVERY_MS = 100;
/** A member lists at this period if it leads, lags, or has failed to list. A listing that takes longer is stuck. */
const SLOW_MS = 1_000;
/** Any other member lists at this period. */
const RARE_MS = 10_000;
const SNAPSHOT = { name: "snapshots/5", index: 5, revision: 5, timeMs: 0, bytes: 1 };

describe("Backup", () => {
  const clock = stoppedClock();

  /** Returns a member that has applied 5 entries, and has listed a backup with a snapshot of them at 0 ms. */
  async function member(role: "leader" | "follower") {
    const group = {
      term: 1,
      leads: role === "leader",
      isCaughtUpLeader: true,
      appliedIndex: 5,
      restorableCommands: 0,
      status: { commitIndex: 9, base: { index: 0 } },
      time: { nowMs: () => 0, hasAgreed: true },
      readByMajority: (read: { granted(): void }) => read.granted(),
    };
    const store = { applied: { index: 5 }, revision: 5 };
    const remote = {
      snapshots: [SNAPSHOT],
      listedAt: [] as number[],
      writtenAt: [] as number[],
      isDown: false,
    };
    const folder = {
      location: { url: "memory" },
      manifest: async () => ({ version: VERSION }),
      write: async () => remote.writtenAt.push(clock.nowMs),
      async list(kind: string) {
        if (kind === "log") return [];
        remote.listedAt.push(clock.nowMs);
        if (remote.isDown) throw new BackupError("BACKUP_UNAVAILABLE", "down");
        return remote.snapshots;
      },
    };
    const entries = logInMemory([encodedEntries(1, 9)]);
    const log = { read: entries.read.bind(entries), tailStart: () => 0 };
    const backup = new Backup(
      standIn({
        folder,
        options: { backupEveryMs: EVERY_MS, backupKeepMs: 1e9 },
        logger: { info() {}, error() {} },
        record: { value: null, isWritable: false },
        serving: { group, store, log, data: null },
        slowMs: SLOW_MS,
        rareMs: RARE_MS,
        // While this is pending, the member neither takes snapshots nor prunes.
        founded: new Promise(() => {}),
      }),
    );
    /** Sets the clock to each of these times in turn, and ticks there. */
    const tickAt = async (...times: number[]) => {
      for (const ms of times) {
        clock.nowMs = ms;
        backup.tick(ms);
        await nextTurn();
      }
    };
    const applyEntry = () => {
      group.appliedIndex += 1;
      store.applied.index += 1;
      store.revision += 1;
    };
    /** Makes the log report so many unshipped bytes that they fill an object of the backup. */
    const fillObject = () => {
      // `tailStart` is the index from which the rest of the log fits one object. Here only the last entry fits.
      log.tailStart = () => 9;
    };
    /** Applies a change, which a leader that has never shipped ships on the next tick. */
    const shipFirstChangeAt = async (ms: number) => {
      applyEntry();
      await tickAt(ms);
      // This tick notices that the change is in the backup, which ends the lag.
      await tickAt(ms + 1);
    };

    // The first tick lists the backup. The second notices that it has all 5 entries, so the member starts without lag.
    await tickAt(0);
    await tickAt(0);
    return { applyEntry, backup, fillObject, folder, group, remote, shipFirstChangeAt, tickAt };
  }

  it("lists sooner on a lagging follower, which reports the lag as of its last listing", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("follower");
    const changedMs = 10;
    applyEntry();
    await tickAt(changedMs);

    await tickAt(SLOW_MS - 1, SLOW_MS);
    // The time after the listing at `SLOW_MS` must not add to the lag.
    await tickAt(SLOW_MS + 50);
    expect(remote.listedAt).to.deep.equal([0, SLOW_MS]);
    expect(backup.status).to.include({ lagMs: SLOW_MS - changedMs, revision: 5, failure: null });
  });

  it("keeps the last shipped entry, and lists often while compaction waits for it (B4)", async () => {
    const { backup, remote, tickAt } = await member("follower");
    const lastShipped = 5;
    // A request to compact the last shipped entry has to wait, which causes one listing after `EVERY_MS`.
    expect(backup.compactable(lastShipped)).to.equal(lastShipped - 1);
    await tickAt(EVERY_MS - 1, EVERY_MS, 2 * EVERY_MS);

    // A request that spares this entry is granted in full, and causes no listing.
    expect(backup.compactable(lastShipped - 1)).to.equal(lastShipped - 1);
    await tickAt(3 * EVERY_MS);
    expect(remote.listedAt).to.deep.equal([0, EVERY_MS]);
  });

  it("reports a failed listing with a growing lag, and retries it", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("follower");
    remote.isDown = true;
    const failedMs = RARE_MS;
    const retriedMs = failedMs + SLOW_MS;
    await tickAt(failedMs, retriedMs);
    expect(remote.listedAt, "the first listing, the failed one and its retry").to.have.length(3);

    applyEntry();
    await tickAt(retriedMs, retriedMs + 7);
    expect(backup.status.failure?.code).to.equal("BACKUP_UNAVAILABLE");
    expect(backup.status.lagMs).to.equal(7);
  });

  it("lets a follower's lag grow once its listing is stuck", async () => {
    const { applyEntry, backup, folder, tickAt } = await member("follower");
    folder.list = () => new Promise(() => {});
    applyEntry();
    // This tick sees the change, and starts the listing that never ends.
    const startedMs = SLOW_MS;
    await tickAt(startedMs);

    await tickAt(startedMs + SLOW_MS);
    expect(backup.status.lagMs, "just before the listing counts as stuck").to.equal(0);
    clock.nowMs += 1;
    expect(backup.status.lagMs).to.equal(SLOW_MS + 1);
  });

  it("reports vanished snapshots for one rare period", async () => {
    const { backup, remote, tickAt } = await member("follower");
    remote.snapshots = [];
    const noticedMs = RARE_MS;
    await tickAt(noticedMs);

    await tickAt(noticedMs + RARE_MS - 1);
    expect(backup.status.failure?.code).to.equal("BACKUP_MISSING");
    clock.nowMs += 1;
    expect(backup.status).to.include({ failure: null, revision: null });
  });

  it("ships a leader's changes once per period, or at once if they fill an object", async () => {
    const { applyEntry, backup, fillObject, remote, shipFirstChangeAt, tickAt } = await member("leader");
    const firstShippedMs = 1;
    await shipFirstChangeAt(firstShippedMs);

    // The second change waits for the end of the period. Until then, the backup ends at the first, revision 6.
    const changedMs = 10;
    const periodEndMs = firstShippedMs + EVERY_MS;
    applyEntry();
    await tickAt(changedMs, periodEndMs - 1);
    expect(backup.status).to.include({ lagMs: periodEndMs - 1 - changedMs, revision: 6 });
    await tickAt(periodEndMs);

    // The third change fills an object, so it does not wait.
    applyEntry();
    fillObject();
    await tickAt(periodEndMs + 1);
    expect(remote.writtenAt).to.deep.equal([firstShippedMs, periodEndMs, periodEndMs + 1]);
  });

  it("lists once per slow period on an idle leader, but only while it is caught up", async () => {
    const { group, remote, tickAt } = await member("leader");
    await tickAt(SLOW_MS - 1, SLOW_MS);
    group.isCaughtUpLeader = false;
    await tickAt(RARE_MS);
    expect(remote.listedAt).to.deep.equal([0, SLOW_MS]);
    expect(remote.writtenAt).to.deep.equal([]);
  });

  for (const { event, change } of [
    { event: "it is deposed", change: { leads: false } },
    { event: "its term ends", change: { term: 2, isCaughtUpLeader: false } },
  ])
    it(`ships exactly once more after ${event}`, async () => {
      const { applyEntry, group, remote, tickAt } = await member("leader");
      Object.assign(group, change);
      applyEntry();
      await tickAt(1);

      // A leader would have shipped this second change within one period.
      applyEntry();
      await tickAt(5 * EVERY_MS);
      expect(remote.writtenAt).to.deep.equal([1]);
    });

  it("ships nothing during or after an unclean stop", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("leader");
    applyEntry();
    await backup.stop({ isClean: false });
    await tickAt(5 * EVERY_MS);
    expect(remote.writtenAt).to.deep.equal([]);
  });

  it("neither continues nor relies on a backup of another history (B3, B6)", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("leader");
    // This cluster has committed only 9 entries, so it cannot have written a snapshot of index 50.
    remote.snapshots = [{ ...SNAPSHOT, name: "snapshots/50", index: 50 }];
    applyEntry();
    await tickAt(SLOW_MS);
    expect(backup.status.failure?.code).to.equal("BACKUP_DIVERGED");
    expect(backup.status.revision).to.equal(null);
    expect(remote.writtenAt).to.deep.equal([]);
  });
});
