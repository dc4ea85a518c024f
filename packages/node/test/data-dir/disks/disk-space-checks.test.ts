// `DiskSpace` decides when to look at the disk, and reports what it finds. On the disk of these tests, optional data
// needs 129 MiB free, client writes 65 MiB and entries 25 MiB. Optional data needs 514 inodes, and writes 258.
import { closeWithTest, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { COPIES, DiskSpace } from "../../../dist/data-dir/disks/disk-space.js";
import type { FileSystemSpace } from "../../../dist/data-dir/disks/disk-space.js";
import { SmallDisk } from "../../support/small-disk.js";
import { loggerInto } from "../../support/plain-parts.js";

const MIB = 1024 * 1024;
const CHECK_MS = 100;
const IDLE_PERIODS = 10;
/** `disk.looks` counts the checks, including the one that `setUp` waits for. */
const FIRST_CHECK = 1;

interface Circumstances {
  readonly freeMib?: number;
  readonly freeInodes?: number;
  readonly hasNextSegment?: boolean;
  readonly statfs?: () => Promise<FileSystemSpace>;
}

describe("DiskSpace (W12)", () => {
  const { pass } = stoppedClock();

  /** Returns a monitor that has made its first check. */
  async function setUp({ freeMib = 1_000, freeInodes = 9_999, ...more }: Circumstances = {}) {
    const disk = new SmallDisk(1_000 * MIB);
    disk.freeBytes = freeMib * MIB;
    disk.inodes = { files: 100_000, ffree: freeInodes };
    const lines: string[] = [];
    const space = new DiskSpace({
      directory: "/data",
      segmentBytes: 1 * MIB,
      reserveBytes: 64 * MIB,
      checkIntervalMs: CHECK_MS,
      idleIntervalMs: IDLE_PERIODS * CHECK_MS,
      inflightBytes: () => 0,
      unappliedBytes: () => 0,
      hasNextSegment: () => more.hasNextSegment ?? false,
      logger: loggerInto(lines),
      onFull: () => lines.push("full"),
      statfs: more.statfs ?? disk.statfs,
    });
    await closeWithTest(space).watch();
    return { disk, lines, space };
  }

  async function passPeriods(count: number): Promise<void> {
    for (let period = 0; period < count; period += 1) {
      pass(CHECK_MS);
      await nextTurn();
    }
  }

  it("checks rarely after a period without writes", async () => {
    const { disk } = await setUp();
    // The first period still ends with a check. The next is due when the idle interval ends.
    await passPeriods(IDLE_PERIODS - 1);
    expect(disk.looks).to.equal(FIRST_CHECK + 1);
    await passPeriods(1);
    expect(disk.looks).to.equal(FIRST_CHECK + 2);
  });

  it("checks in the period after one with writes", async () => {
    const { disk, space } = await setUp();
    space.spend(1);
    await passPeriods(2);
    expect(disk.looks).to.equal(FIRST_CHECK + 2);
  });

  it("checks in every period while there is no space to spare", async () => {
    const { disk } = await setUp({ freeMib: 100 });
    await passPeriods(3);
    expect(disk.looks).to.equal(FIRST_CHECK + 3);
  });

  it("runs one check at a time during a burst of writes", async () => {
    const { disk, space } = await setUp();
    // Each of these exceeds the reserve of 64 MiB, which calls for a check at once.
    space.spend(100 * MIB);
    space.spend(100 * MIB);
    expect(disk.looks).to.equal(FIRST_CHECK + 1);
  });

  it("makes no extra check for the sake of optional data", async () => {
    const { disk, space } = await setUp({ freeMib: 130 });
    // This takes the estimate of the free space below the 129 MiB that optional data needs.
    space.spend(1 * MIB);
    expect(disk.looks).to.equal(FIRST_CHECK);
  });

  it("lets entries use the space above their threshold, and none below it", async () => {
    expect((await setUp({ freeMib: 55 })).space.entryBytesMax).to.equal(((55 - 25) * MIB) / COPIES);
    expect((await setUp({ freeMib: 20 })).space.entryBytesMax).to.equal(0);
  });

  it("keeps the thresholds of optional data and of writes when the next segment is allocated", async () => {
    expect((await setUp({ freeMib: 128.5, hasNextSegment: true })).space.hasSpare).to.equal(false);
    expect((await setUp({ freeMib: 64.5, hasNextSegment: true })).space.admits).to.equal(false);
  });

  it("accepts writes down to the last inode that they need, and has no headroom below it", async () => {
    const { space: enough } = await setUp({ freeInodes: 258 });
    const { space: lacking } = await setUp({ freeInodes: 257 });
    expect(enough).to.include({ admits: true, headroomBytes: (1_000 - 65) * MIB });
    expect(lacking).to.include({ admits: false, headroomBytes: -Infinity });
  });

  it("blames the bytes while there are just enough inodes", async () => {
    // Once writes are refused, they need a sixteenth more to resume.
    const { space } = await setUp({ freeMib: 60, freeInodes: Math.ceil(258 * (17 / 16)) });
    expect(space.shortage).to.include("bytes are free");
  });

  it("reports once that writes are refused, and once that they are accepted again", async () => {
    const { disk, lines } = await setUp({ freeMib: 60 });
    await passPeriods(2);
    disk.freeBytes = 100 * MIB;
    await passPeriods(2);
    const beginnings = lines.map((line) => line.split(":")[0]);
    expect(beginnings).to.deep.equal(["writes are refused", "full", "writes are accepted again"]);
  });

  it("warns once if the block size is only guessed", async () => {
    const space = { bsize: MIB, blocks: 1_000, bavail: 1_000, isGuessed: true };
    const { lines } = await setUp({ statfs: async () => space });
    await passPeriods(1);
    expect(lines).to.have.length(1);
    expect(lines[0]).to.include("may be underestimated");
  });

  it("warns once if the disk cannot be checked, and then sets no limit", async () => {
    const { lines, space } = await setUp({ statfs: () => Promise.reject(new Error("not supported")) });
    await passPeriods(1);
    expect(lines).to.deep.equal(["cannot check the free space in /data: not supported"]);
    space.keepForReplay(1);
    expect(space).to.include({ admits: true, headroomBytes: Infinity, entryBytesMax: Infinity });
  });
});
