// Compaction can keep the files of deleted segments as spares, which the log reuses (recycles) for new segments. A
// recycled file still contains its old batches, so the writer puts an end mark of zeros after each new batch.
import { readdir, rm } from "node:fs/promises";
import { expect } from "chai";
import { inspectLog, WalCorruptError } from "raft-ts";
import type { Frame, LogWriter } from "raft-ts";
import { failure, temporaryDirectory, until } from "@raftkv/kit";
import { LOSE_ALL, SECTOR_BYTES, SimulatedDisk } from "./simulated-disk.js";
import {
  base,
  batch,
  commit,
  DIR,
  entry,
  GROUP,
  hardState,
  openLog,
  random,
  readAll,
  settle,
} from "./support.js";

const SEGMENT_BYTES = 8192;
const BODY_BYTES = 300;
const SPARES = { sparesMax: 4 };
/** The offset of the format in a segment's header. Format 2 means recycled. */
const FORMAT_AT = 12;

const nth = (index: number): Frame => entry(index, 1, BODY_BYTES);
const lastIndex = (log: LogWriter): number => (log.stats().groups[0]?.nextIndex ?? 1) - 1;
const segments = (disk: SimulatedDisk): string[] => disk.files().filter((path) => path.endsWith(".wal"));
const spares = (disk: SimulatedDisk): string[] => disk.files().filter((path) => path.endsWith(".tmp"));
const isRecycled = (disk: SimulatedDisk, path: string): boolean =>
  disk.contents(path).readUInt32LE(FORMAT_AT) === 2;

async function append(log: LogWriter, count: number): Promise<void> {
  for (let left = count; left > 0; left -= 1) await commit(log, batch([nth(lastIndex(log) + 1)]));
}

async function openNewLog(disk: SimulatedDisk): Promise<LogWriter> {
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, "b") }));
  return log;
}

/** Returns a log whose last batch is in the recycled segment `path`, followed by stale batches of the same size. */
async function logInRecycledSegment(): Promise<{ disk: SimulatedDisk; log: LogWriter; path: string }> {
  const disk = new SimulatedDisk();
  const log = await openNewLog(disk);
  await append(log, 100);
  await log.compact(GROUP, base(95, 1), SPARES);
  for (;;) {
    await append(log, 1);
    const path = disk.operations.findLast((one) => one.startsWith("datasync"))?.split(" ")[1] ?? "";
    if (isRecycled(disk, path)) return { disk, log, path };
  }
}

/** Opens what the disk holds, checks every entry, and returns the last index. */
async function recovered(disk: SimulatedDisk): Promise<number> {
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  for (const frame of await readAll(log))
    if (!frame.bytes.equals(nth(frame.index).bytes)) throw new Error(`entry ${frame.index} differs`);
  const last = lastIndex(log);
  disk.killProcess();
  return last;
}

/** Returns the offset of an entry's batch. The headers of batch (48 bytes) and record (16) precede the entry. */
async function batchOf(disk: SimulatedDisk, index: number): Promise<number> {
  let offset = 0;
  await inspectLog({
    dir: DIR,
    fileSystem: disk.intrude(),
    onRecords: (records) => {
      offset = records.find((one) => one.type === "command" && one.index === index)?.offset ?? offset;
    },
  });
  return offset - 48 - 16;
}

describe("recycled segments (W13)", () => {
  it("a log that is compacted as it grows creates no new file, and recovers all its entries", async () => {
    const { disk, log } = await logInRecycledSegment();
    const files = new Set(disk.files().map((path) => disk.inode(path)));
    for (let round = 0; round < 5; round += 1) {
      await append(log, 30);
      await log.compact(GROUP, base(lastIndex(log) - 5, 1), SPARES);
    }
    await settle();
    expect(disk.files().filter((path) => !files.has(disk.inode(path)))).to.deep.equal([]);
    const { tornTail } = await inspectLog({ dir: DIR, fileSystem: disk.intrude() });
    expect(tornTail).to.equal(null);
    const last = lastIndex(log);
    disk.powerLoss(LOSE_ALL);
    expect(await recovered(disk)).to.equal(last);
  });

  it("stale batches are not mistaken for a torn tail, wherever the last new batch ends", async () => {
    const { disk, log } = await logInRecycledSegment();
    for (let step = 0; step < 24; step += 1) {
      await append(log, 1);
      const { tornTail } = await inspectLog({ dir: DIR, fileSystem: disk.intrude() });
      expect(tornTail, `step ${step}`).to.equal(null);
    }
  });

  it("spares are limited to sparesMax, and deleted by recovery, by close() and when sparesMax is 0", async () => {
    const disk = new SimulatedDisk();
    const log = await openNewLog(disk);
    await append(log, 200);
    await settle();
    await log.compact(GROUP, base(100, 1), { sparesMax: 2 });
    expect([spares(disk).length, log.spareSegments]).to.deep.equal([2, 2]);
    const crashed = disk.clone();
    crashed.powerLoss(LOSE_ALL);
    await recovered(crashed);
    expect(spares(crashed)).to.deep.equal([]);
    await log.compact(GROUP, base(100, 1));
    expect(spares(disk)).to.deep.equal([]);
    await log.compact(GROUP, base(200, 1), SPARES);
    expect(spares(disk)).to.have.length(4);
    await log.close();
    expect(spares(disk)).to.deep.equal([]);
  });

  it("a segment that was truncated at a restart is not recycled", async () => {
    const disk = new SimulatedDisk();
    const first = await openNewLog(disk);
    await append(first, 3);
    await first.close();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
    await append(log, 1);
    expect(await log.compact(GROUP, base(4, 1), SPARES)).to.include({ segments: 1 });
    expect(spares(disk)).to.deep.equal([]);
  });

  it("the last batch is recovered entirely or not at all, whichever of its sectors survive", async () => {
    const { disk, log } = await logInRecycledSegment();
    const pick = random(1);
    // One batch after the other, through the segment's pages and into the next segment.
    for (let step = 0; step < 24; step += 1) {
      await settle();
      const acknowledged = lastIndex(log);
      disk.holdSyncs = true;
      const written = commit(log, batch([nth(acknowledged + 1)]));
      await until("the batch is being synced", () => disk.heldSyncs === 1);
      for (let trial = 0; trial < 12; trial += 1) {
        const after = disk.clone();
        after.powerLoss({ ...LOSE_ALL, sector: () => pick(1024) < 600 });
        expect(await recovered(after), `step ${step}`).to.be.oneOf([acknowledged, acknowledged + 1]);
      }
      disk.releaseSyncs();
      await written;
    }
  });

  it("a power loss at any step of compacting and recycling keeps all that was acknowledged", async () => {
    const disk = new SimulatedDisk();
    const log = await openNewLog(disk);
    await append(log, 60);
    const pick = random(2);
    const coin = (): boolean => pick(1024) < 512;
    const crashes: [SimulatedDisk, number][] = [];
    let acknowledged = 60;
    // This hook runs before every disk operation. It fails none, and only crashes a copy of the disk.
    disk.fault = () => {
      const after = disk.clone();
      after.powerLoss({ sector: coin, size: coin, name: coin });
      crashes.push([after, acknowledged]);
      return null;
    };
    await log.compact(GROUP, base(55, 1), SPARES);
    for (; acknowledged < 110; acknowledged += 1) await append(log, 1);
    expect(segments(disk).filter((path) => isRecycled(disk, path))).to.have.length.above(1);
    for (const [after, least] of crashes) expect(await recovered(after)).to.be.at.least(least);
  });

  it("a zeroed batch before an intact one is reported as corruption, not taken for an end mark (W3)", async () => {
    const { disk, log, path } = await logInRecycledSegment();
    await append(log, 3);
    disk.overwrite(path, await batchOf(disk, lastIndex(log) - 2), Buffer.alloc(SECTOR_BYTES));
    disk.killProcess();
    const inspected = await failure(inspectLog({ dir: DIR, fileSystem: disk.intrude() }));
    expect(inspected).to.be.instanceOf(WalCorruptError);
    expect(await failure(recovered(disk))).to.be.instanceOf(WalCorruptError);
  });

  it("inspectLog reports a damaged last batch as a torn tail", async () => {
    const { disk, log, path } = await logInRecycledSegment();
    await append(log, 1);
    const offset = await batchOf(disk, lastIndex(log));
    disk.flip(path, offset + 200, 1);
    const { tornTail } = await inspectLog({ dir: DIR, fileSystem: disk.intrude() });
    expect(tornTail).to.include({ file: path, offset });
  });

  it("a file is not recycled while inspectLog is reading it", async () => {
    const dir = temporaryDirectory({ disk: true });
    const log = await openLog({ dir, segmentBytes: SEGMENT_BYTES });
    try {
      await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, "b") }));
      await append(log, 60);
      const overtake = async (): Promise<void> => {
        await log.compact(GROUP, base(60, 1), SPARES);
        expect((await readdir(dir)).filter((name) => name.endsWith(".tmp"))).to.have.length.above(1);
        await append(log, 80);
      };
      let overtaken: Promise<void> | null = null;
      const { entries } = await inspectLog({ dir, onRecords: () => (overtaken ??= overtake()) });
      expect(entries).to.equal(60);
    } finally {
      await log.close();
      await rm(dir, { recursive: true, force: true });
    }
  });
});
