// Besides shipping its log, a leader keeps the backup in order: it lists it, takes snapshots, prunes old objects and
// lets the inspector check them. The "record" is the cluster's replicated description of the backup.
import { stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { BackupError } from "../../../dist/backup/errors.js";
import type { BackupErrorCode } from "../../../dist/backup/errors.js";
import { named, parseName } from "../../../dist/backup/format/names.js";
import type { Kind } from "../../../dist/backup/format/names.js";
import { newRecord } from "../../../dist/backup/promise/record.js";
import type { BackupRecord } from "../../../dist/backup/promise/record.js";
import { Backup } from "../../../dist/backup/ship/backup.js";
import { VERSION } from "../../../dist/base/version.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

const EVERY_MS = 100;
const SLOW_MS = 1_000;
const RARE_MS = 10_000;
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
/** These two are from before the retention period, whose beginning only `OLD` is needed to restore. */
const OLD = objectAt("snapshots", 3, START_MS - 2 * KEEP_MS);
const EXPIRED = objectAt("snapshots", 2, START_MS - 3 * KEEP_MS);
/** As the newest snapshot, this one makes another due. */
const STALE = objectAt("snapshots", 4, START_MS - KEEP_MS);

function recordWith(fields: Partial<BackupRecord> = {}): BackupRecord {
  const own = { name: "n1", location: "memory", keepMs: KEEP_MS, isKeepGiven: false };
  return { ...newRecord("cluster", { ...own, keyIds: ["key"] }, START_MS, null), ...fields };
}

/** A folder in memory. It notes each request, such as "list log" or "write parts", and can fail or delay it. */
class FakeFolder {
  readonly clusterId = "cluster";
  readonly keyIds = ["key"];
  readonly location = { url: "memory", pages: this.#pagesToPrune.bind(this) };
  readonly names: Set<string>;
  readonly failures = new Map<string, BackupErrorCode>();
  readonly #clock: { readonly nowMs: number };
  readonly #requests: { readonly request: string; readonly atMs: number }[] = [];
  readonly #delays = new Map<string, Promise<void>>();

  constructor(clock: { readonly nowMs: number }, names: readonly string[]) {
    this.#clock = clock;
    this.names = new Set(names);
  }

  get writes(): string[] {
    return this.#requests.map(({ request }) => request).filter((request) => request.startsWith("write"));
  }

  timesOf(wanted: string): number[] {
    return this.#requests.filter(({ request }) => request === wanted).map(({ atMs }) => atMs);
  }

  /** Keeps such requests waiting until the returned function is called. */
  hold(request: string): () => void {
    let release = (): void => {};
    this.#delays.set(request, new Promise((resolve) => (release = resolve)));
    return release;
  }

  async list(kind: Kind, fromIndex = 0) {
    await this.#serve(`list ${kind}`);
    const objects = this.#namesIn(kind).flatMap((name) => parseName(kind, name) ?? []);
    return objects.filter(({ index }) => index >= fromIndex);
  }

  async neighbours() {
    return [];
  }

  async manifest() {
    await this.#serve("read manifest");
    return { version: VERSION };
  }

  async read() {
    await this.#serve("read log");
    return encodedEntries(5, 5);
  }

  async *snapshotFile() {
    await this.#serve("read snapshot");
    yield Buffer.alloc(0);
  }

  async write(name: string) {
    await this.#serve(`write ${name.split("/")[0]}`);
    this.names.add(name);
  }

  async remove(names: readonly string[]) {
    for (const name of names) this.names.delete(name);
  }

  async *#pagesToPrune(path: string, { before }: { before: string }) {
    const kind = path.replace("cluster/", "");
    await this.#serve(`prune ${kind}`);
    yield this.#namesIn(kind).flatMap((name) => (name < before ? { name } : []));
  }

  #namesIn(kind: string): string[] {
    const paths = [...this.names].filter((name) => name.startsWith(`${kind}/`));
    return paths.map((path) => path.replace(`${kind}/`, "")).sort();
  }

  async #serve(request: string): Promise<void> {
    this.#requests.push({ request, atMs: this.#clock.nowMs });
    await this.#delays.get(request);
    const code = this.failures.get(request);
    if (code !== undefined) throw new BackupError(code, `cannot ${request}`);
  }
}

describe("Backup", () => {
  const clock = stoppedClock();

  /** Returns a member that has applied 5 entries and has not ticked yet. Its inspector only notes its calls. */
  function setUp({ objects = [FRESH], record = null as BackupRecord | null, leads = true } = {}) {
    const folder = new FakeFolder(clock, objects);
    const group = {
      term: 1,
      leads,
      isCaughtUpLeader: true,
      appliedIndex: 5,
      lastingCommands: 0,
      status: { commitIndex: 9, base: { index: 0 } },
      time: { nowMs: () => START_MS + clock.nowMs, agreedMs: (): number | null => START_MS + clock.nowMs },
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
    const backup = new Backup({
      folder,
      retrying: folder,
      options: { name: "n1", backupEveryMs: EVERY_MS, backupKeepMs: KEEP_MS, snapshotBytesPerSecond: 0 },
      logger: { info: (_: unknown, line: string) => logLines.push(line), error() {} },
      record: replicated,
      serving,
      slowMs: SLOW_MS,
      rareMs: RARE_MS,
      founded: Promise.resolve(),
    } as never);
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
      applyEntry();
      await runAt(10);
      folder.failures.set("write log", "BACKUP_UNAVAILABLE");
      applyEntry();
      await runAt(200);
      folder.failures.clear();
      await runAt(200 + EVERY_MS);
      expect(folder.timesOf("list log")).to.deep.equal([0, 200 + EVERY_MS]);
      expect(folder.timesOf("read log")).to.deep.equal([]);
      expect(backup.status).to.include({ revision: 7, failure: null });
    });

    it("still knows how far the backup reaches when an object cannot be compared", async () => {
      const { backup, folder, runAt } = setUp();
      await runAt(0);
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
      replicated.update = async () => false;
      await runAt(0);
      expect(folder.writes).to.deep.equal([]);
      expect(inspector.turns).to.deep.equal([]);
    });

    it("does not let an idle follower's lag grow between listings", async () => {
      const { applyEntry, backup, runAt } = setUp({ leads: false });
      await runAt(0);
      applyEntry();
      await runAt(10, SLOW_MS);
      clock.nowMs = 3 * SLOW_MS;
      expect(backup.status.lagMs).to.equal(SLOW_MS - 10);
    });

    it("reports vanished snapshots that were promised until the record has no loss any more", async () => {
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
      expect(folder.timesOf("list log")).to.deep.equal([0, SNAPSHOT_MS]);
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
      folder.hold("list log");
      await runAt(KEEP_MS);
      expect(folder.timesOf("write snapshots")).to.have.length(1);
      expect(folder.timesOf("list log"), "the first listing, and the one that hangs").to.have.length(2);
    });

    it("replaces a snapshot once damage at its index is recorded, and pauses if that recurs", async () => {
      const { folder, replicated, runAt, snapshotTimes } = setUp({ record: recordWith() });
      await runAt(0);
      replicated.value = recordWith({ unreadable: [objectAt("log", 5)] });
      await runAt(10);
      expect(folder.timesOf("read manifest")).to.include(10);
      // No entry has been applied since, so the new snapshot is no later than the damage.
      const pauseEndMs = 10 + SNAPSHOT_MS + SLOW_MS;
      await runAt(pauseEndMs - 1, pauseEndMs);
      expect(snapshotTimes).to.deep.equal([10, pauseEndMs]);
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
    it("looks once per rare period, and deletes only if something has expired", async () => {
      const { folder, logLines, runAt } = setUp({ objects: [EXPIRED, OLD, FRESH] });
      await runAt(0);
      expect([...folder.names]).to.deep.equal([OLD, FRESH]);
      expect(logLines).to.deep.equal(["pruned 1 objects from the backup"]);
      await runAt(RARE_MS);
      folder.names.add(EXPIRED);
      await runAt(2 * RARE_MS - 1, 2 * RARE_MS);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([0, 2 * RARE_MS]);
    });

    it("advances the recorded period even if nothing is left to delete", async () => {
      const record = recordWith({ fromIndex: 1, fromMs: 1 });
      const { logLines, replicated, runAt } = setUp({ objects: [OLD, FRESH], record });
      await runAt(0);
      expect(replicated.value?.fromIndex).to.equal(3);
      expect(logLines).to.deep.equal([]);
    });

    it("tries again if the recorded period could not be advanced", async () => {
      const { backup, folder, runAt } = setUp({ objects: [OLD, FRESH] });
      backup.recorder.release = async () => false;
      await runAt(0, RARE_MS);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([0, RARE_MS]);
    });

    it("waits until the voters' clocks agree and all members have entered their retentions", async () => {
      const { backup, folder, group, runAt } = setUp({ objects: [EXPIRED, OLD, FRESH] });
      group.time.agreedMs = () => null;
      await runAt(0);
      group.time.agreedMs = () => START_MS;
      backup.recorder.mayPrune = (nowMs) => nowMs >= 20;
      await runAt(10, 20);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([20]);
    });

    it("retries after pauses that double", async () => {
      const { folder, runAt } = setUp({ objects: [EXPIRED, OLD, FRESH] });
      folder.failures.set("prune snapshots", "BACKUP_UNAVAILABLE");
      await runAt(0, SLOW_MS, 2 * SLOW_MS, 3 * SLOW_MS, 4 * SLOW_MS);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([0, SLOW_MS, 2 * SLOW_MS, 4 * SLOW_MS]);
    });

    it("lets a due snapshot go first, and gets one turn once that has failed", async () => {
      const { folder, runAt, snapshotTimes } = setUp({ objects: [EXPIRED, OLD, STALE] });
      folder.failures.set("write parts", "BACKUP_FULL").set("prune snapshots", "BACKUP_UNAVAILABLE");
      await runAt(0, 2 * SLOW_MS, 4 * SLOW_MS);
      expect(folder.timesOf("prune snapshots")).to.deep.equal([2 * SLOW_MS]);
      expect(snapshotTimes).to.deep.equal([0, 4 * SLOW_MS]);
    });

    // The snapshot `OLD`, which is read before anything is deleted, has the index 3.
    for (const { title, code, fromIndex, isReported } of [
      { title: "reports damage within", code: "BACKUP_DAMAGED", fromIndex: 3, isReported: true },
      { title: "accepts damage before", code: "BACKUP_DAMAGED", fromIndex: 4, isReported: false },
      { title: "reports an outage even before", code: "BACKUP_UNAVAILABLE", fromIndex: 4, isReported: true },
    ] as const)
      it(`${title} the promised period, and deletes nothing`, async () => {
        const record = recordWith({ fromIndex });
        const { backup, folder, runAt } = setUp({ objects: [EXPIRED, OLD, FRESH], record });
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
