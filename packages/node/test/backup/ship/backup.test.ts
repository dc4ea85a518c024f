// A leader "ships" its log to the backup every `EVERY_MS`. Members learn how far the backup reaches by listing its
// objects: every `SLOW_MS` on a leader or while changes are missing there, and otherwise every `RARE_MS`.
import { stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { Backup } from "../../../dist/backup/ship/backup.js";
import { BackupError } from "../../../dist/backup/errors.js";
import { VERSION } from "../../../dist/base/version.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

const EVERY_MS = 100;
const SLOW_MS = 1_000;
const RARE_MS = 10_000;
const SNAPSHOT = { name: "snapshots/5", index: 5, revision: 5, timeMs: 0, bytes: 1 };

describe("Backup", () => {
  const clock = stoppedClock();

  /** Returns a member that has applied 5 entries, and has just listed a backup with a snapshot of them. */
  async function member(role: "leader" | "follower") {
    const group = {
      term: 1,
      leads: role === "leader",
      isCaughtUpLeader: true,
      appliedIndex: 5,
      lastingCommands: 0,
      status: { commitIndex: 9, base: { index: 0 } },
      time: { nowMs: () => 0 },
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
    const backup = new Backup({
      folder,
      options: { backupEveryMs: EVERY_MS, backupKeepMs: 1e9 },
      logger: { info() {}, error() {} },
      record: { value: null, isWritable: false },
      serving: { group, store, log, data: null },
      slowMs: SLOW_MS,
      rareMs: RARE_MS,
      // While this is pending, the member neither takes snapshots nor prunes.
      founded: new Promise(() => {}),
    } as never);
    /** Sets the clock to each of these times in turn, and ticks there. */
    const tickAt = async (...times: number[]) => {
      for (const ms of times) {
        clock.nowMs = ms;
        backup.tick(ms);
        await nextTurn();
      }
    };
    const applyEntry = ({ changesKeys = true } = {}) => {
      group.appliedIndex += 1;
      store.applied.index += 1;
      if (changesKeys) store.revision += 1;
    };
    await tickAt(0, 0);
    return { applyEntry, backup, folder, group, log, remote, tickAt };
  }

  it("lists rarely on a follower whose changes are all in the backup", async () => {
    const { remote, tickAt } = await member("follower");
    await tickAt(SLOW_MS, RARE_MS - 1, RARE_MS);
    expect(remote.listedAt).to.deep.equal([0, RARE_MS]);
  });

  it("lists sooner on a lagging follower, which reports the lag as of its last listing", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("follower");
    applyEntry();
    await tickAt(10, SLOW_MS - 1, SLOW_MS, SLOW_MS + 50);
    expect(remote.listedAt).to.deep.equal([0, SLOW_MS]);
    expect(backup.status).to.include({ lagMs: SLOW_MS - 10, revision: 5, failure: null });
  });

  it("keeps the last shipped entry, and lists often while compaction waits for it (B4)", async () => {
    const { backup, remote, tickAt } = await member("follower");
    // The backup ends at index 5. A request to compact that entry waits, and one up to index 4 does not.
    expect(backup.compactable(5)).to.equal(4);
    await tickAt(EVERY_MS - 1, EVERY_MS, 2 * EVERY_MS);
    expect(backup.compactable(4)).to.equal(4);
    await tickAt(3 * EVERY_MS);
    expect(remote.listedAt).to.deep.equal([0, EVERY_MS]);
  });

  it("reports a failed listing with a growing lag, and retries it", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("follower");
    remote.isDown = true;
    await tickAt(RARE_MS, RARE_MS + SLOW_MS);
    expect(remote.listedAt).to.have.length(3);
    applyEntry();
    await tickAt(clock.nowMs, clock.nowMs + 7);
    expect(backup.status.failure?.code).to.equal("BACKUP_UNAVAILABLE");
    expect(backup.status.lagMs).to.equal(7);
  });

  it("lets a follower's lag grow once its listing is stuck", async () => {
    const { applyEntry, backup, folder, tickAt } = await member("follower");
    folder.list = () => new Promise(() => {});
    applyEntry();
    await tickAt(SLOW_MS, 2 * SLOW_MS);
    expect(backup.status.lagMs).to.equal(0);
    clock.nowMs += 1;
    expect(backup.status.lagMs).to.equal(SLOW_MS + 1);
  });

  it("reports vanished snapshots for one rare period", async () => {
    const { backup, remote, tickAt } = await member("follower");
    remote.snapshots = [];
    await tickAt(RARE_MS, 2 * RARE_MS - 1);
    expect(backup.status.failure?.code).to.equal("BACKUP_MISSING");
    clock.nowMs += 1;
    expect(backup.status).to.include({ failure: null, revision: null });
  });

  it("ships a leader's changes once per period, or at once if they fill an object", async () => {
    const { applyEntry, backup, log, remote, tickAt } = await member("leader");
    applyEntry();
    await tickAt(1, 2);

    // The first change was shipped at 1 ms, so the second waits until `EVERY_MS + 1`.
    applyEntry();
    await tickAt(10, EVERY_MS);
    expect(backup.status).to.include({ lagMs: EVERY_MS - 10, revision: 6 });
    await tickAt(EVERY_MS + 1);

    applyEntry();
    // The log reports that its newest bytes start after the first unshipped entry, so an object would be full.
    log.tailStart = () => 9;
    await tickAt(EVERY_MS + 2);
    expect(remote.writtenAt).to.deep.equal([1, EVERY_MS + 1, EVERY_MS + 2]);
  });

  it("does not hurry to ship an entry that holds no user's change", async () => {
    const { applyEntry, remote, tickAt } = await member("leader");
    applyEntry();
    await tickAt(1, 2);
    applyEntry({ changesKeys: false });
    await tickAt(SLOW_MS - 1);
    expect(remote.writtenAt).to.deep.equal([1]);
  });

  it("lists once per slow period on an idle leader, but only while it is caught up", async () => {
    const { group, remote, tickAt } = await member("leader");
    await tickAt(SLOW_MS - 1, SLOW_MS);
    group.isCaughtUpLeader = false;
    await tickAt(RARE_MS);
    expect(remote.listedAt).to.deep.equal([0, SLOW_MS]);
    expect(remote.writtenAt).to.deep.equal([]);
  });

  for (const [event, change] of [
    ["it is deposed", { leads: false }],
    ["its term ends", { term: 2, isCaughtUpLeader: false }],
  ] as const)
    it(`ships exactly once more after ${event}`, async () => {
      const { applyEntry, group, remote, tickAt } = await member("leader");
      Object.assign(group, change);
      applyEntry();
      await tickAt(1);
      applyEntry();
      await tickAt(500);
      expect(remote.writtenAt).to.deep.equal([1]);
    });

  it("ships nothing during or after an unclean stop", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("leader");
    applyEntry();
    await backup.stop({ isClean: false });
    await tickAt(500);
    expect(remote.writtenAt).to.deep.equal([]);
  });

  it("neither continues nor relies on a backup of another history (B3, B6)", async () => {
    const { applyEntry, backup, remote, tickAt } = await member("leader");
    remote.snapshots = [{ ...SNAPSHOT, name: "snapshots/50", index: 50 }];
    applyEntry();
    await tickAt(SLOW_MS);
    expect(backup.status.failure?.code).to.equal("BACKUP_DIVERGED");
    expect(backup.status.revision).to.equal(null);
    expect(remote.writtenAt).to.deep.equal([]);
  });
});
