import { expect } from "chai";
import { encodeFrame, groupId, logIndex, term } from "raft-ts";
import { closeWithTest, until } from "@raftkv/kit";
import { SPACE } from "../../../dist/base/space-level.js";
import { DiskSpace, watermarks } from "../../../dist/data-dir/disks/disk-space.js";
import { HandOver } from "../../../dist/group/leadership/hand-over.js";
import { entriesWithin, needsSpace } from "../../../dist/group/space-for-entries.js";
import { createLogger } from "../../../dist/log-lines/logger.js";
import { exposition } from "../../../dist/metrics/exposition.js";
import { createMetrics } from "../../../dist/metrics/metrics.js";
import { idleSource } from "../../support/idle-metrics.js";
import { SmallDisk } from "../../support/small-disk.js";

const MIB = 1024 * 1024;

describe("DiskSpace on several file systems (W12)", () => {
  it("refuses writes while any of them is full, and names its folder", async () => {
    const [data, log] = [new SmallDisk(10_000 * MIB), new SmallDisk(200 * MIB)];
    data.freeBytes = 2_000 * MIB;
    const space = new DiskSpace({
      directory: "/data",
      fileSystems: { folders: ["", "wal"], ofStore: "" },
      segmentBytes: 1 * MIB,
      reserveBytes: 64 * MIB,
      checkIntervalMs: 1,
      inflightBytes: () => 0,
      unappliedBytes: () => 0,
      hasNextSegment: () => false,
      logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
      onFull: () => {},
      statfs: (path) => (path === "/data/wal" ? log : data).statfs(),
    });
    closeWithTest(space);
    await space.watch();
    expect(space.admits).to.equal(true);
    log.freeBytes = 60 * MIB;
    await until("the log's disk is full", () => !space.admits);
    expect(space.tightestFolder).to.deep.equal({ name: "wal", freeBytes: 60 * MIB });
    expect([space.freeBytes, space.isFullElsewhere]).to.deep.equal([2_000 * MIB, true]);
    const { registry } = createMetrics({ ...idleSource(), space: () => space });
    expect((await exposition(registry, "n1")).match(/^raftkv_disk_free_bytes.*/gm)).to.deep.equal([
      `raftkv_disk_free_bytes{node="n1"} ${2_000 * MIB}`,
      `raftkv_disk_free_bytes{folder="wal",node="n1"} ${60 * MIB}`,
    ]);
    log.freeBytes = 200 * MIB;
    await until("it has room again", () => space.admits);
    expect(space.headroomBytes, "the store's own disk limits its growth").to.be.above(1_900 * MIB);
    data.freeBytes = 900 * MIB;
    await until("it warns of the larger disk", () => space.low === "bytes");
    data.inodes = { files: 10_000, ffree: 100 };
    await until("the other disk lacks inodes", () => !space.admits);
    expect([space.tightestFolder, space.low]).to.deep.equal([null, "inodes"]);
  });
});

describe("DiskSpace (W12)", () => {
  let space: DiskSpace | null = null;
  let fulls = 0;
  let hasNextSegment = false;
  let inflightBytes = 0;
  let unapplied = { bytes: 0, isHealing: false };

  /**
   * Starts monitoring a fake disk. With these settings, client writes (`admits`) need 65 MiB free, entries from the
   * leader (`takesEntries`) 25 MiB, and optional data (`hasSpare`) 129 MiB.
   */
  async function watch(
    disk: SmallDisk,
    checkIntervalMs = 10,
    idleIntervalMs = checkIntervalMs,
  ): Promise<DiskSpace> {
    fulls = 0;
    hasNextSegment = false;
    inflightBytes = 0;
    unapplied = { bytes: 0, isHealing: false };
    space = new DiskSpace({
      directory: "/data",
      segmentBytes: 1 * MIB,
      reserveBytes: 64 * MIB,
      checkIntervalMs,
      idleIntervalMs,
      inflightBytes: () => inflightBytes,
      unappliedBytes: () => unapplied.bytes,
      isHealing: () => unapplied.isHealing,
      hasNextSegment: () => hasNextSegment,
      logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
      onFull: () => (fulls += 1),
      statfs: disk.statfs,
    });
    await space.watch();
    return space;
  }

  const nextCheck = (disk: SmallDisk): Promise<true> => {
    const { looks } = disk;
    return until("it was looked at again", () => disk.looks > looks + 1);
  };

  afterEach(() => space?.close());

  it("keeps the room of unapplied entries from everything but a healing snapshot", async () => {
    const disk = new SmallDisk(10_000 * MIB);
    disk.freeBytes = 100 * MIB;
    await watch(disk);
    for (const isHealing of [false, true]) {
      unapplied = { bytes: 90 * MIB, isHealing };
      await nextCheck(disk);
      expect(space).to.include({ takesEntries: false, takesSnapshot: isHealing });
    }
    expect(space?.headroomBytes, "so it does not count as stranded").to.be.below(0);
  });

  it("derives its thresholds from a segment plus the reserve, which is at most half of the disk", () => {
    const options = { reserveBytes: 64 * MIB, segmentBytes: 16 * MIB };
    expect(watermarks(10_000 * MIB, options)).to.deep.equal({
      spare: 144 * MIB,
      writes: 80 * MIB,
      deletes: 64 * MIB,
      upkeep: 40 * MIB,
      snapshot: 32 * MIB,
    });
    expect(watermarks(8 * MIB, options)).to.deep.equal({
      spare: 21 * MIB,
      writes: 20 * MIB,
      deletes: 19 * MIB,
      upkeep: 17.5 * MIB,
      snapshot: 17 * MIB,
    });
  });

  it("returns to the usual check interval as soon as an idle node writes", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    const idle = await watch(disk, 10, 1e9);
    await until("the node has become idle", () => disk.looks === 2);
    disk.freeBytes = 60 * MIB;
    idle.spend(1);
    await until("writes are refused", () => !idle.admits);
  });

  it("knows a full disk from its first check", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    disk.freeBytes = 60 * MIB;
    const full = await watch(disk);
    expect([full.admits, full.takesEntries, fulls]).to.deep.equal([false, true, 1]);
  });

  it("stops client writes first and entries later, and resumes each 1/16 above its threshold", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    const watched = await watch(disk);
    const at = async (freeMib: number): Promise<[boolean, boolean]> => {
      disk.freeBytes = freeMib * MIB;
      await nextCheck(disk);
      return [watched.admits, watched.takesEntries];
    };
    expect(await at(65)).to.deep.equal([true, true]);
    expect(await at(64)).to.deep.equal([false, true]);
    expect(await at(24)).to.deep.equal([false, false]);
    expect(await at(26)).to.deep.equal([false, false]);
    expect(await at(27)).to.deep.equal([false, true]);
    expect(await at(68)).to.deep.equal([false, true]);
    expect(await at(70)).to.deep.equal([true, true]);
    expect(fulls).to.equal(1);
  });

  it("warns at a tenth of the disk, unless that is more than 4 GiB", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    const watched = await watch(disk);
    for (const [total, free, low] of [
      [10_000, 1_001, null],
      [10_000, 999, "bytes"],
      [1e6, 4_097, null],
    ] as const) {
      [disk.totalBytes, disk.freeBytes] = [total * MIB, free * MIB];
      await nextCheck(disk);
      expect([watched.low, watched.hasSpare]).to.deep.equal([low, true]);
    }
  });

  it("counts the writes that are under way among the bytes that it says are needed", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    disk.freeBytes = 100 * MIB;
    const watched = await watch(disk);
    inflightBytes = 20 * MIB;
    await until("writes are refused", () => !watched.admits);
    expect(watched.shortage).to.equal(
      `${100 * MIB} bytes are free, ${(65 * (17 / 16) + 60) * MIB} are needed`,
    );
  });

  it("applies the same levels to free inodes, and reports their shortage", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    const watched = await watch(disk);
    const at = async (ffree: number, files = 100_000): Promise<unknown[]> => {
      disk.inodes = { files, ffree };
      await nextCheck(disk);
      return [watched.hasSpare, watched.level, watched.low];
    };
    expect(await at(600)).to.deep.equal([true, SPACE.writes, null]);
    expect(await at(500)).to.deep.equal([false, SPACE.writes, "inodes"]);
    expect(await at(250)).to.deep.equal([false, SPACE.deletes, "inodes"]);
    expect(watched.shortage).to.equal("250 inodes are free, 275 are needed");
    expect(await at(150)).to.deep.equal([false, SPACE.upkeep, "inodes"]);
    expect(await at(60)).to.deep.equal([false, SPACE.none, "inodes"]);
    expect(await at(0, 0), "Btrfs has no limit").to.deep.equal([true, SPACE.writes, null]);
  });

  it("does not set a second segment aside once the log has allocated its next one", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    const watched = await watch(disk);
    hasNextSegment = true;
    disk.freeBytes = 24.5 * MIB;
    await nextCheck(disk);
    expect(watched.level).to.equal(SPACE.upkeep);
    hasNextSegment = false;
    await nextCheck(disk);
    expect(watched.level).to.equal(SPACE.none);
  });

  it("gives up optional data well before it stops writes", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    const watched = await watch(disk);
    const at = async (freeMib: number): Promise<[boolean, boolean]> => {
      disk.freeBytes = freeMib * MIB;
      await nextCheck(disk);
      return [watched.hasSpare, watched.admits];
    };
    expect(await at(129)).to.deep.equal([true, true]);
    expect(await at(128)).to.deep.equal([false, true]);
    expect(await at(136)).to.deep.equal([false, true]);
    expect(await at(138)).to.deep.equal([true, true]);
  });

  it("counts bytes in flight three times: for the log, LevelDB's log and a table", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    disk.freeBytes = 100 * MIB;
    const watched = await watch(disk);
    inflightBytes = 11 * MIB;
    await nextCheck(disk);
    expect(watched.admits).to.equal(true);
    inflightBytes = 12 * MIB;
    await nextCheck(disk);
    expect(watched.admits).to.equal(false);
  });

  it("checks at once when the accepted bytes may have reached the threshold for writes", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    disk.freeBytes = 100 * MIB;
    const watched = await watch(disk, 60_000);
    watched.spend(11 * MIB);
    expect(disk.looks).to.equal(1);
    disk.freeBytes = 50 * MIB;
    watched.spend(1 * MIB);
    await until("writes are refused", () => (watched.admits ? null : true));
    expect(disk.looks).to.equal(2);
  });

  it("checks at once for the lower thresholds too, after writes have stopped", async () => {
    const disk = new SmallDisk(1_000 * MIB);
    disk.freeBytes = 60 * MIB;
    const watched = await watch(disk, 60_000);
    expect([watched.admits, watched.takesEntries]).to.deep.equal([false, true]);
    watched.spend(3 * MIB);
    expect(disk.looks).to.equal(1);
    disk.freeBytes = 4 * MIB;
    watched.spend(1 * MIB);
    await until("entries are let pass by", () => (watched.takesEntries ? null : true));
    watched.spend(100 * MIB);
    expect(disk.looks).to.equal(2);
  });

  it("needsSpace is false only for no-ops and configurations, and entriesWithin cuts a burst short", () => {
    const entry = (kind: "noop" | "command" | "configuration", index: number): Buffer =>
      encodeFrame({ group: groupId(1), term: term(1), index: logIndex(index), kind }, Buffer.from("{}"))
        .bytes;
    expect(needsSpace(entry("noop", 1))).to.equal(false);
    expect(needsSpace(Buffer.concat([entry("noop", 1), entry("configuration", 2)]))).to.equal(false);
    expect(needsSpace(Buffer.concat([entry("noop", 1), entry("command", 2)]))).to.equal(true);
    const three = [1, 2, 3].map((index) => entry("command", index));
    const taken = entriesWithin(Buffer.concat(three), entry("command", 1).length + 1);
    expect(taken, "a burst is cut where the room ends").to.deep.equal(Buffer.concat(three.slice(0, 2)));
    expect(needsSpace(Buffer.alloc(0))).to.equal(true);
  });

  it("HandOver tries a transfer at once on a full disk, and then after doubling pauses", () => {
    const tries: number[] = [];
    let nowMs = 0;
    const group = { leads: true, handOver: () => void tries.push(nowMs) };
    const handOver = new HandOver(group);
    const tick = (toMs: number, hasSpace: boolean): void => {
      for (; nowMs < toMs; nowMs += 10) handOver.tick(nowMs, hasSpace);
    };
    tick(8_000, false);
    expect(tries).to.deep.equal([0, 1_000, 3_000, 7_000]);
    tick(9_000, true);
    tick(9_500, false);
    expect(tries.at(-1)).to.equal(9_000);
    group.leads = false;
    tick(100_000, false);
    expect(tries).to.have.length(5);
  });
});
