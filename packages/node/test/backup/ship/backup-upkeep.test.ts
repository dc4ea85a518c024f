// Besides shipping its log, a leader keeps the backup in order: it lists it, takes snapshots, prunes old objects and
// lets the inspector check them. The "record" is the cluster's replicated description of the backup.
//
// The fake folder notes each request by name, and a test can fail it (`failures`) or delay it (`hold`):
//   "list log"          is part of every listing, and "read manifest" only of one that starts from scratch.
//   "write log"         ships entries, and "read log" compares a stored object with the member's log.
//   "write parts"       stores a snapshot's data, and "write snapshots" the manifest that completes it.
//   "prune snapshots"   looks for snapshots to delete, and "read snapshot" checks the oldest one that stays.
import { standIn, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { named } from "../../../dist/backup/format/names.js";
import type { Kind } from "../../../dist/backup/format/names.js";
import { newRecord } from "../../../dist/backup/promise/record.js";
import type { BackupRecord } from "../../../dist/backup/promise/record.js";
import { Backup } from "../../../dist/backup/ship/backup.js";
import { FakeBackupFolder } from "../../support/fake-backup-folder.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

/** A leader ships changes at this period, and pauses this long after a failure to ship. */
const EVERY_MS = 100;
/** A leader or a lagging follower lists at this period. It is also the pause after a failed snapshot or pruning. */
const SLOW_MS = 1_000;
/** An idle follower lists at this period. A leader lists from scratch at it, and prunes. */
const RARE_MS = 10_000;
/** The retention period. A snapshot of this age makes a new one due. */
const KEEP_MS = 1_000_000;
/** The cluster's time when a test begins. */
const START_MS = 1_000_000_000;
/** The clock moves this far while a snapshot is taken. */
const SNAPSHOT_MS = 1;

function objectAt(kind: Kind, index: number, timeMs = START_MS): string {
  return named(kind, { index, first: index, revision: index, timeMs, bytes: 1, id: "0000abcd" }).name;
}

/** The member has applied 5 entries, so this snapshot has them all. */
const FRESH = objectAt("snapshots", 5);
/** This is the last snapshot before the retention period. It is needed to restore the start of that period. */
const OLD = objectAt("snapshots", 3, START_MS - 2 * KEEP_MS);
/** This one is older still, so it may be deleted. */
const EXPIRED = objectAt("snapshots", 2, START_MS - 3 * KEEP_MS);
/** As the newest snapshot, this one makes another due. */
const STALE = objectAt("snapshots", 4, START_MS - KEEP_MS);

function recordWith(fields: Partial<BackupRecord> = {}): BackupRecord {
  const own = { name: "n1", location: "memory", keepMs: KEEP_MS, isKeepGiven: false };
  return { ...newRecord("cluster", { ...own, keyIds: ["key"] }, START_MS, null), ...fields };
}

describe("Backup", () => {
  const clock = stoppedClock();

  /** Returns a member that has applied 5 entries and has not ticked yet. Its inspector only notes its calls. */
  function setUp({ objects = [FRESH], record = null as BackupRecord | null, leads = true } = {}) {
    const folder = new FakeBackupFolder(clock, objects);
    const group = {
      term: 1,
      leads,
      isCaughtUpLeader: true,
      appliedIndex: 5,
      restorableCommands: 0,
      status: { commitIndex: 9, base: { index: 0 } },
      time: {
        hasAgreed: true,
        nowMs: () => START_MS + clock.nowMs,
        agreedMs: (): number | null => START_MS + clock.nowMs,
      },
      readByMajority: (read: { granted(): void; refused(): void }) => read.granted(),
    };
    const store = { applied: { index: 5 }, revision: 5 };
    const snapshotTimes: number[] = [];
    const replica = {
      machine: { calendar: { originMs: 0 }, logTimeMs: 0, settings: { leaseBase: 0 } },
      async openSnapshot() {
        snapshotTimes.push(clock.nowMs);
        clock.nowMs += SNAPSHOT_MS;
        const position = { index: store.applied.index, revision: store.revision };
        return { position, chunk: async () => null, close: async () => {} };
      },
    };
    const log = Object.assign(logInMemory([encodedEntries(1, 9)]), { tailStart: () => 0 });
    const serving = { group, store, log, data: { replica } };
    const replicated = {
      value: record,
      isWritable: false,
      async update(seen: BackupRecord, change: (record: BackupRecord) => BackupRecord) {
        replicated.value = change(seen);
        return true;
      },
    };
    const logLines: string[] = [];
    const backup = new Backup(
      standIn({
        folder,
        retrying: folder,
        options: { name: "n1", backupEveryMs: EVERY_MS, backupKeepMs: KEEP_MS, snapshotBytesPerSecond: 0 },
        logger: { info: (_: unknown, line: string) => logLines.push(line), error() {} },
        record: replicated,
        serving,
        slowMs: SLOW_MS,
        rareMs: RARE_MS,
        founded: Promise.resolve(),
      }),
    );
    // `suspect` asks the inspector for an audit, as a leader does at the first listing of its term.
    const inspector = { turns: [] as string[], suspectedAt: [] as number[] };
    backup.inspector.tick = (_nowMs, _record, view) => {
      inspector.turns.push(view === null ? "as follower" : "as leader");
    };
    backup.inspector.suspect = () => void inspector.suspectedAt.push(clock.nowMs);

    /** Sets the clock to each of these times in turn, and ticks until all that is due there has been done. */
    async function runAt(...times: number[]): Promise<void> {
      const ticksToSettle = 6;
      for (const ms of times) {
        clock.nowMs = ms;
        for (let ticks = 0; ticks < ticksToSettle; ticks += 1) {
          backup.tick(clock.nowMs);
          await nextTurn();
        }
      }
    }
    function applyEntry(): void {
      group.appliedIndex += 1;
      store.applied.index += 1;
      store.revision += 1;
    }
    const observed = { inspector, logLines, snapshotTimes };
    return { applyEntry, backup, folder, group, replicated, runAt, serving, ...observed };
  }

  describe("when it lists the backup", () => {
    it("starts from scratch only once per rare period, and suspects nothing of a sound backup", async () => {
      const { backup, folder, inspector, runAt } = setUp({ record: recordWith() });
      await runAt(0, SLOW_MS, RARE_MS - SLOW_MS, RARE_MS);
      expect(folder.timesOf("read manifest")).to.deep.equal([0, RARE_MS]);
      expect(inspector.suspectedAt).to.deep.equal([0]);
      expect(backup.status.failure).to.equal(null);
    });

    it("starts from scratch at once in a new term, and asks for an audit", async () => {
      const { folder, group, inspector, runAt } = setUp();
      await runAt(0);
      group.term += 1;
      await runAt(10);
      expect(folder.timesOf("read manifest")).to.deep.equal([0, 10]);
      expect(inspector.suspectedAt).to.deep.equal([0, 10]);
    });

    it("lists before an upload only if the last one failed, and does not read its own objects", async () => {
      const { applyEntry, backup, folder, runAt } = setUp();
      await runAt(0);

      // Revision 6 is shipped without a listing.
      applyEntry();
      await runAt(10);

      // Revision 7 fails to ship, and its retry begins with a listing.
      const failedMs = 200;
      const retriedMs = failedMs + EVERY_MS;
      folder.failures.set("write log", "BACKUP_UNAVAILABLE");
      applyEntry();
      await runAt(failedMs);
      folder.failures.clear();
      await runAt(retriedMs);

      expect(folder.timesOf("list log")).to.deep.equal([0, retriedMs]);
      expect(folder.timesOf("read log")).to.deep.equal([]);
      expect(backup.status).to.include({ revision: 7, failure: null });
    });

    it("still knows how far the backup reaches when an object cannot be compared", async () => {
      const { backup, folder, runAt } = setUp();
      await runAt(0);
      // The next listing finds an object that this leader has not written, and tries to compare it.
      folder.names.add(objectAt("log", 5));
      folder.failures.set("read log", "BACKUP_UNAVAILABLE");
      await runAt(SLOW_MS);
      expect(backup.status).to.nested.include({ revision: 5, "failure.code": "BACKUP_UNAVAILABLE" });
    });

    it("writes nothing unless a majority confirms that it leads (B3)", async () => {
      const { folder, group, runAt } = setUp({ objects: [] });
      group.readByMajority = (read) => read.refused();
      await runAt(0);
      expect(folder.writes).to.deep.equal([]);
    });

    it("neither writes nor checks anything until its key is in the record (B12)", async () => {
      const { folder, inspector, replicated, runAt } = setUp({ objects: [], record: recordWith() });
      // The leader fails to enter its key, because no update of the record succeeds.
      replicated.update = async () => false;
      await runAt(0);
      expect(folder.writes).to.deep.equal([]);
      expect(inspector.turns).to.deep.equal([]);
    });

    it("does not let an idle follower's lag grow between listings", async () => {
      const { applyEntry, backup, runAt } = setUp({ leads: false });
      await runAt(0);
      const changedMs = 10;
      const listedMs = SLOW_MS;
      applyEntry();
      await runAt(changedMs, listedMs);
      clock.nowMs = listedMs + 2 * SLOW_MS;
      expect(backup.status.lagMs).to.equal(listedMs - changedMs);
    });

    it("reports vanished snapshots that were promised until the record has no loss any more", async () => {
      // `fromMs` begins the period that the record promises to restore. It is 0 until there is one.
      const record = recordWith({ fromMs: START_MS, loss: "all is lost" });
      const { backup, folder, replicated, runAt } = setUp({ leads: false, record });
      await runAt(0);
      folder.names.clear();
      await runAt(RARE_MS);
      expect(backup.status.failure?.code).to.equal("BACKUP_MISSING");
      replicated.value = { ...record, loss: null };
      expect(backup.status.failure).to.equal(null);
    });

    it("reports vanished snapshots that the record does not cover yet", async () => {
      const { backup, folder, runAt } = setUp({ leads: false, record: recordWith({ fromMs: 0 }) });
      await runAt(0);
      folder.names.clear();
      await runAt(RARE_MS);
      expect(backup.status.failure?.code).to.equal("BACKUP_MISSING");
    });
  });

  describe("when it takes snapshots", () => {
    it("gives an empty backup one snapshot, whose manifest is written last (B1, B4)", async () => {
      const { backup, folder, runAt } = setUp({ objects: [] });
      await runAt(0);
      expect(folder.writes).to.deep.equal(["write parts", "write log", "write snapshots"]);
      expect(folder.timesOf("list log"), "before and after the snapshot").to.deep.equal([0, SNAPSHOT_MS]);
      expect(backup.status).to.include({ revision: 5, failure: null });
    });

    it("drops a snapshot whose log cannot be stored, and takes no other while that fails", async () => {
      const { folder, runAt, snapshotTimes } = setUp({ objects: [] });
      folder.failures.set("write log", "BACKUP_FULL");
      await runAt(0, 2 * EVERY_MS, 2 * SLOW_MS);
      expect([...folder.names]).to.deep.equal([]);
      expect(snapshotTimes).to.deep.equal([0]);
    });

    it("lets the manifest wait for an upload of the log that is under way", async () => {
      const { folder, runAt } = setUp({ objects: [] });
      const finishPart = folder.hold("write parts");
      const finishLog = folder.hold("write log");
      await runAt(0);
      finishPart();
      await runAt(10);
      expect(folder.writes).to.deep.equal(["write parts", "write log"]);
      finishLog();
      await runAt(20);
      expect(folder.timesOf("write snapshots")).to.deep.equal([20]);
    });

    it("completes a snapshot whose log is stored already, even while a listing hangs", async () => {
      const { applyEntry, folder, runAt } = setUp();
      applyEntry();
      await runAt(0);
      // The entry has been shipped. At `KEEP_MS`, both a listing and a new snapshot are due.
      folder.hold("list log");
      await runAt(KEEP_MS);
      expect(folder.timesOf("write snapshots")).to.have.length(1);
      expect(folder.timesOf("list log"), "the first listing, and the one that hangs").to.have.length(2);
    });

    it("replaces a snapshot once damage at its index is recorded, and pauses if that recurs", async () => {
      const { folder, replicated, runAt, snapshotTimes } = setUp({ record: recordWith() });
      await runAt(0);
      replicated.value = recordWith({ unreadable: [objectAt("log", 5)] });
      const damagedMs = 10;
      await runAt(damagedMs);
      expect(folder.timesOf("read manifest")).to.include(damagedMs);

      // The new snapshot is at index 5 too, so it counts as damaged again. The next repair waits a slow period.
      const pauseEndMs = damagedMs + SNAPSHOT_MS + SLOW_MS;
      await runAt(pauseEndMs - 1, pauseEndMs);
      expect(snapshotTimes).to.deep.equal([damagedMs, pauseEndMs]);
    });

    it("reports a failed snapshot only while it leads", async () => {
      const { backup, folder, group, runAt } = setUp({ objects: [] });
      folder.failures.set("write parts", "BACKUP_FULL");
      await runAt(0);
      expect(backup.status.failure?.code).to.equal("BACKUP_FULL");
      group.leads = false;
      expect(backup.status.failure).to.equal(null);
    });

    it("reports no failure if there is no replica to take a snapshot of", async () => {
      const { backup, runAt, serving } = setUp({ objects: [] });
      Object.assign(serving, { data: null });
      await runAt(0);
      expect(backup.status.failure).to.equal(null);
    });
  });

  describe("when it prunes (B7)", () => {
    /** The first pruning only notes the clock. */
    async function afterFirstLook(...given: Parameters<typeof setUp>) {
      const scene = setUp(...given);
      await scene.runAt(-RARE_MS);
      expect([...scene.folder.names]).to.include.members(given[0]?.objects ?? []);
      return scene;
    }

    it("looks once per rare period, and deletes only if something has expired", async () => {
      const { folder, logLines, runAt } = await afterFirstLook({ objects: [EXPIRED, OLD, FRESH] });
      await runAt(0);
      expect([...folder.names]).to.deep.equal([OLD, FRESH]);
      expect(logLines).to.deep.equal(["pruned 1 objects from the backup"]);

      // Nothing has expired by the end of the first period, but something has by the end of the second.
      await runAt(RARE_MS);
      folder.names.add(EXPIRED);
      await runAt(2 * RARE_MS - 1, 2 * RARE_MS);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([0, 2 * RARE_MS]);
    });

    it("advances the recorded period even if nothing is left to delete", async () => {
      const record = recordWith({ fromIndex: 1, fromMs: 1 });
      const { logLines, replicated, runAt } = await afterFirstLook({ objects: [OLD, FRESH], record });
      await runAt(0);
      expect(replicated.value?.fromIndex, "the index of OLD").to.equal(3);
      expect(logLines).to.deep.equal([]);
    });

    it("tries again if the recorded period could not be advanced", async () => {
      const { backup, folder, runAt } = await afterFirstLook({ objects: [OLD, FRESH] });
      // `release` advances the recorded period, and returns whether it could.
      backup.recorder.release = async () => false;
      await runAt(0, RARE_MS);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([0, RARE_MS]);
    });

    it("waits until the voters' clocks agree and all members have entered their retentions", async () => {
      const { backup, folder, group, runAt } = await afterFirstLook({ objects: [EXPIRED, OLD, FRESH] });
      group.time.agreedMs = () => null;
      await runAt(0);
      // The clocks agree from here on, but the last member enters its retention only at 20 ms.
      group.time.agreedMs = () => START_MS;
      backup.recorder.mayPrune = (nowMs) => nowMs >= 20;
      await runAt(10, 20);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([20]);
    });

    it("lets a due snapshot go first, and gets one turn once that has failed", async () => {
      const { folder, runAt, snapshotTimes } = await afterFirstLook({ objects: [EXPIRED, OLD, STALE] });
      folder.failures.set("write parts", "BACKUP_FULL").set("prune snapshots", "BACKUP_UNAVAILABLE");
      // Every attempt fails, and the pause after it is over by the next turn.
      const [firstTurnMs, secondTurnMs, thirdTurnMs] = [0, 2 * SLOW_MS, 4 * SLOW_MS];
      await runAt(firstTurnMs, secondTurnMs, thirdTurnMs);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([secondTurnMs]);
      expect(snapshotTimes).to.deep.equal([firstTurnMs, thirdTurnMs]);
    });

    // The snapshot `OLD`, which is read before anything is deleted, has the index 3. The promised period begins at
    // `fromIndex`, so `OLD` is within it or before it.
    for (const { title, code, fromIndex, isReported } of [
      { title: "reports damage within", code: "BACKUP_DAMAGED", fromIndex: 3, isReported: true },
      { title: "accepts damage before", code: "BACKUP_DAMAGED", fromIndex: 4, isReported: false },
      { title: "reports an outage even before", code: "BACKUP_UNAVAILABLE", fromIndex: 4, isReported: true },
    ] as const)
      it(`${title} the promised period, and deletes nothing`, async () => {
        const record = recordWith({ fromIndex });
        const { backup, folder, runAt } = await afterFirstLook({ objects: [EXPIRED, OLD, FRESH], record });
        folder.failures.set("read snapshot", code);
        await runAt(0);
        expect(backup.status.failure?.code).to.equal(isReported ? code : undefined);
        expect([...folder.names]).to.include(EXPIRED);
      });
  });

  describe("when it lets the inspector check the backup (B5)", () => {
    it("gives it turns only if there is a record, and without a view on a follower", async () => {
      const { inspector, replicated, runAt } = setUp({ leads: false });
      await runAt(0);
      expect(inspector.turns).to.deep.equal([]);
      replicated.value = recordWith();
      await runAt(10);
      expect(inspector.turns).to.include("as follower").and.not.include("as leader");
    });

    it("gives it no turn as leader from the moment at which it is deposed", async () => {
      const { group, inspector, runAt } = setUp({ record: recordWith() });
      await runAt(0);
      expect(inspector.turns.splice(0)).to.include("as leader");
      group.leads = false;
      await runAt(10);
      expect(inspector.turns).not.to.include("as leader");
    });

    it("gives it no turn while a snapshot is due or under way", async () => {
      const { folder, inspector, runAt, snapshotTimes } = setUp({ objects: [STALE], record: recordWith() });
      folder.hold("write parts");
      await runAt(0);
      expect(snapshotTimes).to.deep.equal([0]);
      expect(inspector.turns).to.deep.equal([]);
    });

    it("lets it record the loss of all snapshots before a new one hides that", async () => {
      const { backup, runAt, snapshotTimes } = setUp({ objects: [], record: recordWith() });
      // The inspector's first turn starts a check that lasts until `finishCheck`. Its later turns do nothing.
      let finishCheck = (): void => {};
      backup.inspector.tick = () => {
        backup.inspector.tick = () => {};
        void backup.inspector.task.run(() => new Promise((resolve) => (finishCheck = resolve)));
      };
      await runAt(0);
      finishCheck();
      await runAt(10);
      expect(snapshotTimes).to.deep.equal([10]);
    });
  });

  describe("when it stops", () => {
    it("ships a leader's last entries", async () => {
      const { applyEntry, backup, runAt } = setUp();
      await runAt(0);
      applyEntry();
      await backup.stop({ isClean: true });
      expect(backup.status.revision).to.equal(6);
    });

    it("does not wait for a follower's listing", async () => {
      const { backup, folder, runAt } = setUp({ leads: false });
      const finishListing = folder.hold("list log");
      await runAt(0);
      const stopped = backup.stop({ isClean: true }).then(() => "stopped");
      const outcome = await Promise.race([stopped, nextTurn()]);
      finishListing();
      expect(outcome).to.equal("stopped");
    });

    it("neither ships nor fails once its store is gone", async () => {
      const { applyEntry, backup, folder, runAt, serving } = setUp();
      await runAt(0);
      applyEntry();
      Object.assign(serving, { store: null });
      await runAt(SLOW_MS);
      await backup.stop({ isClean: true });
      expect(folder.writes).to.deep.equal([]);
      expect(backup.status.failure).to.equal(null);
    });
  });
});
