// Compaction sets a group's base (its last compacted entry) and deletes the segment files that no group needs. The
// helpers are `base(index, term)` and `entry(index, term, bodyBytes)`, and `names` prints entries as "term/index".
import { expect } from "chai";
import {
  groupId,
  InvariantViolation,
  LogCompactedError,
  logIndex,
  serverId,
  WalPoisonedError,
} from "raft-ts";
import type { LogWriter, WalEvent } from "raft-ts";
import { failure, until } from "@raftkv/kit";
import { KEEP_ALL, LOSE_ALL, SimulatedDisk, systemError } from "./simulated-disk.js";
import type { CrashPlan } from "./simulated-disk.js";
import {
  base,
  batch,
  commit,
  CONFIGURATION,
  DIR,
  entries,
  entry,
  GROUP,
  hardState,
  names,
  openLog,
  random,
  readAll,
  settle,
  sizesOf,
} from "./support.js";

const OTHER = groupId(2);
const SEGMENT_BYTES = 4096;

function open(disk: SimulatedDisk, onEvent: (event: WalEvent) => void = () => {}): Promise<LogWriter> {
  return openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES, memtableBytes: 2000, onEvent });
}

/** Writes entries 1 to 60 of term 1, one per batch, over many segments. Term and vote are set once, at the start. */
async function filled(onEvent?: (event: WalEvent) => void): Promise<{ disk: SimulatedDisk; log: LogWriter }> {
  const disk = new SimulatedDisk();
  const log = await open(disk, onEvent);
  await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, "b") }));
  for (let index = 1; index <= 60; index += 1) await commit(log, batch([entry(index, 1, 300)]));
  expect(log.stats().segments).to.be.at.least(6);
  // Wait until the next segment is prepared, so that all later disk operations belong to the compaction.
  await settle();
  return { disk, log };
}

function segmentsOf(disk: SimulatedDisk): string[] {
  return disk.files().filter((path) => path.endsWith(".wal"));
}

describe("LogWriter.compact (W5)", () => {
  it("syncs the base, then deletes segments oldest first, syncing the directory after each", async () => {
    const deleted: number[] = [];
    const { disk, log } = await filled((event) => {
      if (event.kind === "segment-deleted") deleted.push(event.number);
    });
    const before = log.stats();
    const from = disk.operations.length;
    const result = await log.compact(GROUP, base(40, 1));
    const [written, synced, ...rest] = disk.operations.slice(from);
    expect(written).to.match(/^writev .*\.wal$/);
    expect(synced).to.match(/^datasync .*\.wal$/);
    expect(rest.length).to.be.at.least(6);
    expect(deleted).to.deep.equal(deleted.map((_, at) => at + 1));
    const deletionOf = (number: number): string[] => [
      `unlink ${DIR}/${String(number).padStart(16, "0")}.wal`,
      `syncDirectory ${DIR}`,
    ];
    expect(rest).to.deep.equal(deleted.flatMap(deletionOf));

    const after = log.stats();
    expect(result.segments).to.equal(deleted.length);
    expect(after.segments, "statistics (W8)").to.equal(before.segments - deleted.length);
    expect(after.bytes).to.be.within(before.bytes - result.bytes, before.bytes - result.bytes + 400);
    expect(after.groups[0]).to.include({ baseIndex: 40, firstIndex: 41, nextIndex: 61, durableIndex: 60 });
    expect(names(await readAll(log))).to.deep.equal(names(entries(41, 61)));
    await log.close();
  });

  it("makes reads at or below the base fail with LogCompactedError at once, and keeps later entries", async () => {
    const { log } = await filled();
    const underWay = failure(log.read(GROUP, { from: logIndex(2), to: logIndex(9) }, { maxBytes: 1e6 }));
    const compacted = log.compact(GROUP, base(30, 1));
    const below = await failure(log.read(GROUP, { from: logIndex(30), to: logIndex(32) }, { maxBytes: 1e6 }));
    expect(below).to.be.instanceOf(LogCompactedError);
    expect(below).to.include({ code: "LOG_COMPACTED", index: 30, baseIndex: 30 });
    await compacted;
    expect(await underWay, "whose segment was deleted meanwhile").to.be.instanceOf(LogCompactedError);
    const kept = await log.read(GROUP, { from: logIndex(31), to: logIndex(33) }, { maxBytes: 1e6 });
    expect(names(kept)).to.deep.equal(["1/31", "1/32"]);
    await log.close();
  });

  it("removes the compacted entries from the memtable, and from the metadata that recovery returns", async () => {
    const { disk, log } = await filled();
    expect(log.stats().groups[0]?.memtableBytes).to.be.above(1000);
    await log.compact(GROUP, base(60, 1));
    expect(log.stats().groups[0]?.memtableBytes).to.equal(0);
    expect(log.cached(GROUP, logIndex(60), logIndex(61), 1000)).to.equal(null);
    await commit(log, batch(entries(61, 64, 2)));
    await log.close();
    const again = await open(disk);
    expect(again.recovered(GROUP)).to.deep.include({ base: base(60, 1), lastIndex: 63 });
    const shapes = again.shapes(GROUP);
    expect(shapes).to.deep.include({ from: 61, to: 64, runs: [{ term: 2, from: 61, to: 64 }] });
    expect(sizesOf(shapes)).to.deep.equal(entries(61, 64).map((frame) => frame.bytes.length));
    await again.close();
  });

  it("keeps term, vote, base and configuration of every group, whatever segment they were written in (W10)", async () => {
    const { disk, log } = await filled();
    await commit(log, batch([], { group: OTHER, hardState: hardState(7, "c"), base: base(5, 3) }));
    const written = segmentsOf(disk).at(-1);
    for (let index = 61; index <= 90; index += 1) await commit(log, batch([entry(index, 1, 300)]));
    await log.compact(GROUP, base(90, 1));
    expect(segmentsOf(disk)).to.not.include(written);
    expect(log.stats().segments).to.equal(1);
    disk.powerLoss(LOSE_ALL);
    const again = await open(disk);
    expect(again.recovered(GROUP)).to.deep.equal({
      group: GROUP,
      hardState: hardState(1, "b"),
      base: base(90, 1),
      lastIndex: 90,
    });
    expect(again.recovered(OTHER)).to.deep.equal({
      group: OTHER,
      hardState: hardState(7, "c"),
      base: base(5, 3),
      lastIndex: 5,
    });
    await again.close();
  });

  it("keeps term and vote recoverable if the last batch is damaged and discarded as torn (W3, W10)", async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk);
    await commit(log, batch(entries(1, 4, 7, 300), { hardState: hardState(7, "b") }));
    // This configuration makes the base too large for the first segment.
    const large = { ...CONFIGURATION, learners: [serverId("d".repeat(3000))] };
    await log.compact(GROUP, base(3, 7, large));
    disk.killProcess();
    // "RWAB" is the magic at the start of each batch.
    const newest = segmentsOf(disk).findLast((path) => disk.contents(path).includes("RWAB")) ?? "";
    expect(newest, "the base had no room in the first segment").to.match(/2\.wal$/);
    disk.flip(newest, disk.contents(newest).indexOf("RWAB") + 60, 0);
    const again = await open(disk);
    expect(again.recovered(GROUP)).to.deep.include({ hardState: hardState(7, "b"), lastIndex: 3 });
    await again.close();
  });

  it("deletes segments that hold only one batch each", async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk);
    for (let index = 1; index <= 10; index += 1)
      await commit(log, batch([entry(index, 3, SEGMENT_BYTES)], { hardState: hardState(3, "b") }));
    expect(log.stats().segments).to.be.at.least(10);
    await log.compact(GROUP, base(10, 3));
    expect(log.stats().segments, "the one with the base, and the one before it").to.equal(2);
    disk.powerLoss(LOSE_ALL);
    const again = await open(disk);
    expect(again.recovered(GROUP)).to.deep.include({ hardState: hardState(3, "b"), base: base(10, 3) });
    await again.close();
  });

  it("deletes nothing while another group needs the oldest segment, and reports that group as pinnedBy", async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk);
    await commit(log, batch(entries(1, 3, 1, 40, OTHER)));
    for (let index = 1; index <= 60; index += 1) await commit(log, batch([entry(index, 1, 300)]));
    expect(log.stats().pinnedBy).to.be.oneOf([GROUP, OTHER]);
    expect(await log.compact(GROUP, base(60, 1))).to.deep.equal({ segments: 0, bytes: 0 });
    expect(log.stats().pinnedBy).to.equal(OTHER);
    expect(names(await readAll(log, OTHER))).to.deep.equal(["1/1", "1/2"]);
    const { segments } = await log.compact(OTHER, base(2, 1));
    expect(segments).to.be.at.least(5);
    expect(log.stats()).to.include({ pinnedBy: null, segments: 1 });
    await log.close();
  });

  it("deletes segments of overwritten entries once the last live entry before them is compacted", async () => {
    const { log } = await filled();
    await commit(log, batch(entries(30, 33, 2)));
    await log.compact(GROUP, base(28, 1));
    const shrunk = log.stats().segments;
    expect(names(await readAll(log))).to.deep.equal(["1/29", "2/30", "2/31", "2/32"]);
    await log.compact(GROUP, base(29, 1));
    expect(log.stats().segments, "between 29 and its successor lay only what was replaced").to.be.below(
      shrunk,
    );
    expect(names(await readAll(log))).to.deep.equal(["2/30", "2/31", "2/32"]);
    await log.close();
  });

  it("resumes the deletions after a crash when it is called with the same base", async () => {
    const { disk, log } = await filled();
    let unlinks = 0;
    disk.fault = (operation) => {
      if (operation !== "unlink") return null;
      unlinks += 1;
      if (unlinks === 3) disk.killProcess();
      return null;
    };
    void log.compact(GROUP, base(60, 1));
    await until("the third segment is about to go", () => unlinks === 3);
    const again = await open(disk);
    expect(segmentsOf(disk)[0]).to.match(/0*3\.wal$/);
    await again.compact(GROUP, base(60, 1));
    expect(again.stats()).to.include({ segments: 1, pinnedBy: null });
    await again.close();
  });

  it("keeps the segment with the newest state until the next one's first batch is on disk (W10)", async () => {
    const { disk, log } = await filled();
    // The first segment is deleted, but that unlink does not return until `resumeDeletions`.
    let resumeDeletions = (): void => {};
    disk.pace = (operation, path, effect, done) => {
      effect();
      if (operation === "unlink" && path.endsWith("1.wal")) resumeDeletions = done;
      else queueMicrotask(done);
    };
    const compacted = log.compact(GROUP, base(60, 1));
    await until("the first segment is deleted", () => segmentsOf(disk)[0]?.endsWith("2.wal") === true);
    // The next segment begins with an append that does not reach the disk.
    const { segments } = log.stats();
    disk.holdSyncs = true;
    log.append(batch([entry(61, 2, SEGMENT_BYTES / 2)]));
    await until("a new segment is begun", () => log.stats().segments > segments && disk.heldSyncs === 1);
    resumeDeletions();
    await compacted;
    expect(log.stats().segments, "the one with the base, and the new one").to.equal(2);
    disk.powerLoss(LOSE_ALL);
    const again = await open(disk);
    expect(again.recovered(GROUP)).to.deep.include({ hardState: hardState(1, "b"), base: base(60, 1) });
    await again.close();
  });

  it("stops after the current deletion when the log is closed", async () => {
    const { disk, log } = await filled();
    const closing: Promise<void>[] = [];
    disk.fault = (operation) => {
      if (operation === "unlink" && closing.length === 0) closing.push(log.close());
      return null;
    };
    const { segments } = await log.compact(GROUP, base(60, 1));
    await Promise.all(closing);
    expect(segments).to.equal(1);
    disk.fault = null;
    const again = await open(disk);
    expect(segmentsOf(disk)[0]).to.match(/0*2\.wal$/);
    await again.close();
  });

  for (const operation of ["unlink", "syncDirectory"] as const) {
    it(`poisons the log when ${operation} fails, so all later calls fail and no file is touched (W1)`, async () => {
      const { disk, log } = await filled();
      disk.fault = (asked) => (asked === operation ? systemError("EIO", "the disk") : null);
      const compacting = failure(log.compact(GROUP, base(60, 1)));
      await until(
        `the failing ${operation} is asked for`,
        () => disk.operations.at(-1)?.startsWith(operation) === true,
      );
      const error = await compacting;
      expect(error).to.be.instanceOf(WalPoisonedError);
      expect(error.cause).to.include({ code: "EIO" });
      const asked = disk.operations.length;
      expect(() => log.append(batch([entry(61)]))).to.throw(WalPoisonedError);
      expect(await failure(log.compact(GROUP, base(60, 1)))).to.equal(error);
      expect(
        await failure(log.read(GROUP, { from: logIndex(61), to: logIndex(62) }, { maxBytes: 1 })),
      ).to.equal(error);
      await log.close();
      expect(disk.operations.slice(asked), "the files stay as they are").to.deep.equal([]);
    });
  }

  it("fails an append that is in flight when a deletion fails (W1)", async () => {
    const { disk, log } = await filled();
    const outcomes: (Error | null)[] = [];
    disk.fault = (operation) => {
      if (operation !== "unlink") return null;
      disk.holdSyncs = true;
      const seq = log.append(batch([entry(61)]));
      log.durability.wait(seq, (error) => outcomes.push(error));
      return systemError("EIO", "the disk");
    };
    const error = await failure(log.compact(GROUP, base(60, 1)));
    await settle();
    const closed = log.close();
    disk.releaseSyncs();
    await closed;
    expect(outcomes).to.deep.equal([error]);
  });

  it("rejects a base that is not in the log with InvariantViolation, and changes nothing", async () => {
    const { log } = await filled();
    await log.compact(GROUP, base(30, 1));
    const before = log.stats();
    for (const wrong of [base(61, 1), base(40, 2), base(29, 1), base(30, 2)]) {
      expect(await failure(log.compact(GROUP, wrong))).to.be.instanceOf(InvariantViolation);
    }
    expect(await failure(log.compact(OTHER, base(1, 1)))).to.be.instanceOf(InvariantViolation);
    expect(log.stats()).to.deep.equal(before);
    await log.close();
  });

  it("tailStart returns the first index within a given number of bytes of the log's end", async () => {
    const { log } = await filled();
    const { bytes } = log.stats();
    expect(log.tailStart(GROUP, bytes)).to.equal(1);
    expect(log.tailStart(GROUP, 0)).to.equal(61);
    const half = log.tailStart(GROUP, bytes / 2);
    expect(half).to.be.within(25, 45);
    expect(log.tailStart(OTHER, bytes)).to.equal(1);
    await log.close();
  });
});

/** Reopens the log, checks its state and entries and that it still works, and returns the recovered base index. */
async function expectRecovered(disk: SimulatedDisk): Promise<number> {
  const log = await open(disk);
  const recovered = log.recovered(GROUP);
  expect(recovered).to.deep.include({ hardState: hardState(1, "b"), lastIndex: 60 });
  const found = recovered?.base.index ?? -1;
  expect(recovered?.base).to.deep.equal(found === 0 ? base(0, 0) : base(45, 1));
  expect(log.recovered(OTHER)).to.deep.include({ hardState: hardState(7, "c"), base: base(5, 3) });
  const read = await readAll(log);
  expect(read.map((frame) => frame.bytes)).to.deep.equal(
    entries(found + 1, 61, 1, 300).map((frame) => frame.bytes),
  );
  await commit(log, batch([entry(61, 2)]));
  await log.compact(GROUP, base(61, 2));
  expect(log.stats()).to.include({ segments: 1, pinnedBy: null });
  await log.close();
  return found;
}

function randomCrashPlan(seed: number): CrashPlan {
  const next = random(seed);
  const keep = (): boolean => next(2) === 0;
  return { sector: keep, size: keep, name: keep };
}

/** Compacts up to entry 45, and crashes after that many disk operations. Returns true if the compaction ends first. */
function compactUntilCrash(
  { disk, log }: { disk: SimulatedDisk; log: LogWriter },
  operations: number,
  crash: (disk: SimulatedDisk) => void,
): Promise<boolean> {
  let left = operations;
  const crashed = new Promise<boolean>((resolve) => {
    disk.fault = () => {
      left -= 1;
      if (left >= 0) return null;
      crash(disk);
      resolve(false);
      return null;
    };
  });
  return Promise.race([crashed, log.compact(GROUP, base(45, 1)).then(() => true)]);
}

describe("a crash at any step of a compaction (W5, W10)", () => {
  const powerLoss = (plan: CrashPlan) => (disk: SimulatedDisk) => disk.powerLoss(plan);
  const crashes: Record<string, (disk: SimulatedDisk) => void> = {
    killed: (disk) => disk.killProcess(),
    "power loss drops all unsynced changes": powerLoss(LOSE_ALL),
    "power loss keeps all unsynced changes": powerLoss(KEEP_ALL),
    "power loss keeps file sizes and random other changes": powerLoss({
      ...randomCrashPlan(1),
      size: () => true,
    }),
    "power loss keeps random changes": powerLoss(randomCrashPlan(2)),
  };
  for (const [how, crash] of Object.entries(crashes)) {
    it(`loses no entry above the base, no term, no vote, no configuration: ${how}`, async () => {
      const recoveredBases = new Set<number>();
      let operations = 0;
      let hasFinished = false;
      while (!hasFinished) {
        const { disk, log } = await filled();
        await commit(log, batch([], { group: OTHER, hardState: hardState(7, "c"), base: base(5, 3) }));
        hasFinished = await compactUntilCrash({ disk, log }, operations, crash);
        disk.killProcess();
        recoveredBases.add(await expectRecovered(disk));
        operations += 1;
      }
      expect(operations, "writev, datasync, and two for each segment").to.be.above(12);
      expect([...recoveredBases]).to.have.members([0, 45]);
    });
  }
});
