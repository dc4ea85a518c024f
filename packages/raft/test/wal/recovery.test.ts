// The log is a series of segment files, each a 512-byte header followed by batches. Every open starts a new segment
// with the next writer epoch. A position (`seq`) numbers the appends, and a base is a group's last compacted entry.
// src/wal/segment.ts and src/wal/record.ts describe the byte layouts that some of these tests patch.
import { expect } from "chai";
import { crc32 } from "node:zlib";
import {
  encodeFrame,
  groupId,
  InvariantViolation,
  logIndex,
  term,
  WalCorruptError,
  WalEpochError,
  WalFormatError,
  WalOptionError,
} from "raft-ts";
import type { Frame } from "raft-ts";
import { failure } from "@raftkv/kit";
import { LOSE_ALL, SimulatedDisk } from "./simulated-disk.js";
import {
  base,
  batch,
  commit,
  CONFIGURATION,
  DIR,
  durable,
  entries,
  entry,
  GROUP,
  hardState,
  names,
  openLog,
  readAll,
  sizesOf,
} from "./support.js";

const OTHER = groupId(2);

const SEGMENT_HEADER_BYTES = 512;
const BATCH_HEADER_BYTES = 48;
const RECORD_HEADER_BYTES = 16;
const FRAME_HEADER_BYTES = 32;
/** In a new log, the first batch is empty. */
const SECOND_BATCH_AT = SEGMENT_HEADER_BYTES + BATCH_HEADER_BYTES;

/** The offsets of the fields that the tests patch, in the header of a segment, a batch and a record. */
const SEGMENT = { checksum: 8, format: 12, number: 16 };
const BATCH = { checksum: 4, length: 8, epoch: 24, position: 40 };
const RECORD = { kind: 0, format: 1 };

function fixSegmentChecksum(segment: Buffer): void {
  segment.writeUInt32LE(crc32(segment.subarray(SEGMENT.format, SEGMENT_HEADER_BYTES)), SEGMENT.checksum);
}

/** `bytes` is a batch without its padding. Its checksum is seeded with that of its segment's header. */
function fixBatchChecksum(bytes: Buffer, segment: Buffer): void {
  const seed = segment.readUInt32LE(SEGMENT.checksum);
  bytes.writeUInt32LE(crc32(bytes.subarray(BATCH.length), seed), BATCH.checksum);
}

/** Returns a configuration entry whose body is "c" and its index. */
function configurationEntry(index: number, inTerm: number): Frame {
  const header = { group: GROUP, term: term(inTerm), index: logIndex(index), kind: "configuration" } as const;
  return encodeFrame(header, Buffer.from(`c${index}`));
}

async function expectCorrupt(disk: SimulatedDisk, message: RegExp): Promise<void> {
  const error = await failure(openLog({ fileSystem: disk.mount() }));
  expect(error).to.be.instanceOf(WalCorruptError);
  expect(error.message).to.match(message);
}

describe("LogWriter.open", () => {
  it("finds no groups in an empty directory, and starts positions at 1 (W7)", async () => {
    const log = await openLog({ fileSystem: new SimulatedDisk().mount() });
    expect(log.epoch).to.equal(1);
    expect(log.groups()).to.deep.equal([]);
    expect(log.recovered(GROUP)).to.equal(null);
    expect(log.shapes(GROUP)).to.equal(null);
    expect(log.stats()).to.include({ nextSeq: 1, durableSeq: 0, segments: 1, queuedAppends: 0 });
    expect(log.append(batch([entry(1)]))).to.equal(1);
    await log.close();
  });

  it("recovers the term, vote, base, configuration and entries of every group", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, null) }));
    await commit(log, batch(entries(1, 5), { hardState: hardState(3, "b") }));
    await commit(
      log,
      batch(entries(8, 10, 4, 40, OTHER), { group: OTHER, base: base(7, 2), hardState: hardState(4, "") }),
    );
    disk.powerLoss(LOSE_ALL);
    const again = await openLog({ fileSystem: disk.mount() });
    expect(again.groups()).to.deep.equal([GROUP, OTHER]);
    expect(again.recovered(GROUP)).to.deep.equal({
      group: GROUP,
      hardState: hardState(3, "b"),
      base: base(0, 0),
      lastIndex: 4,
    });
    expect(again.recovered(OTHER)).to.deep.equal({
      group: OTHER,
      hardState: hardState(4, ""),
      base: base(7, 2),
      lastIndex: 9,
    });
    expect(again.recovered(OTHER)?.base.configuration).to.deep.equal(CONFIGURATION);
    expect(names(await readAll(again, OTHER))).to.deep.equal(["4/8", "4/9"]);
    await again.close();
  });

  it("has correct statistics at once, and continues after the last recovered position (W8)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    for (let index = 1; index <= 20; index += 1) await commit(log, batch([entry(index)]));
    await commit(log, batch([], { base: base(12, 1) }));
    const before = log.stats();
    await log.close();
    const again = await openLog({ fileSystem: disk.mount() });
    const stats = again.stats();
    expect(stats).to.include({
      nextSeq: 22,
      durableSeq: 21,
      segments: before.segments + 1,
      epoch: 2,
      fsyncs: 1,
    });
    expect(stats.groups).to.deep.equal([
      { group: GROUP, baseIndex: 12, firstIndex: 13, nextIndex: 21, durableIndex: 20, memtableBytes: 0 },
    ]);
    const onDisk = disk
      .files()
      .slice(0, -1)
      .reduce((sum, path) => sum + disk.contents(path).length, 0);
    expect(stats.bytes, "the segments are cut to what they hold; the last one is reserved").to.be.above(
      onDisk,
    );
    expect(again.append(batch([entry(21)]))).to.equal(22);
    await durable(again, 22);
    await again.close();
  });

  it("calls onProgress after each segment that it reads", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 });
    for (let index = 1; index <= 20; index += 1) await commit(log, batch([entry(index, 1, 1000)]));
    const { segments } = log.stats();
    expect(segments).to.be.greaterThan(2);
    await log.close();
    const reports: (readonly [number, number])[] = [];
    const again = await openLog({
      fileSystem: disk.mount(),
      onProgress: (read, total) => reports.push([read, total]),
    });
    expect(reports).to.have.length.at.least(segments);
    expect(reports).to.deep.equal(reports.map((_, at) => [at + 1, reports.length]));
    await again.close();
  });

  it("provides the entries' terms, sizes and configurations through shapes(), only once", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch(entries(1, 4, 1, 10)));
    await commit(log, batch([configurationEntry(4, 2), entry(5, 2, 20)]));
    await commit(log, batch([configurationEntry(6, 2)]));
    // The second configuration is overwritten, and entries 1 and 2 are compacted.
    await commit(log, batch([entry(6, 3, 30)]));
    await commit(log, batch([], { base: base(2, 1) }));
    await log.close();
    const again = await openLog({ fileSystem: disk.mount() });
    const shapes = again.shapes(GROUP);
    expect(shapes).to.include({ from: 3, to: 7 });
    expect(shapes?.runs).to.deep.equal([
      { term: 1, from: 3, to: 4 },
      { term: 2, from: 4, to: 6 },
      { term: 3, from: 6, to: 7 },
    ]);
    const bodyBytes = [10, "c4".length, 20, 30];
    expect(sizesOf(shapes)).to.deep.equal(bodyBytes.map((bytes) => FRAME_HEADER_BYTES + bytes));
    const configurations = shapes?.configurations.map(({ bytes, index }) => ({
      index,
      body: bytes.toString("latin1", FRAME_HEADER_BYTES),
    }));
    expect(configurations).to.deep.equal([{ index: 4, body: "c4" }]);
    expect(again.shapes(GROUP)).to.equal(null);
    await again.close();
  });

  it("recovers the configuration entries that were neither compacted nor overwritten (R21)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    const configurations = [1, 2, 3, 4, 5, 6].map((index) => configurationEntry(index, 1));
    await commit(log, batch(configurations));
    await commit(log, batch([entry(5, 2)]));
    await commit(log, batch([], { base: base(2, 1) }));
    await log.close();
    const again = await openLog({ fileSystem: disk.mount() });
    expect(names(again.shapes(GROUP)?.configurations ?? [])).to.deep.equal(["1/3", "1/4"]);
    await again.close();
  });

  it("rejects an invalid option with a WalOptionError that states the allowed values", async () => {
    for (const options of [
      { segmentBytes: 100 },
      { segmentBytes: 5000 },
      { sealAfterMs: 0 },
      { sealAfterMs: 2 ** 31 },
      { memtableBytes: -1 },
    ]) {
      const error = await failure(openLog({ fileSystem: new SimulatedDisk().mount(), ...options }));
      expect(error).to.be.instanceOf(WalOptionError);
      expect(error.message).to.match(/must be a/);
    }
  });
});

describe("LogWriter.append", () => {
  it("keeps the entries above a new base that matches the log, and drops them otherwise (R23)", async () => {
    // The log has entries 1 to 10 of term 1. `last` is its last index once it has the new base.
    for (const { newBase, last } of [
      { newBase: base(5, 1), last: 10 },
      { newBase: base(5, 2), last: 5 },
      { newBase: base(10, 1), last: 10 },
      { newBase: base(14, 1), last: 14 },
    ]) {
      const disk = new SimulatedDisk();
      const log = await openLog({ fileSystem: disk.mount() });
      await commit(log, batch(entries(1, 11)));
      await commit(log, batch([], { base: newBase }));
      expect(log.stats().groups[0]?.nextIndex).to.equal(last + 1);
      await commit(log, batch(entries(last + 1, last + 3, 2)));
      const expected = [...entries(newBase.index + 1, last + 1, 1), ...entries(last + 1, last + 3, 2)];
      expect(names(await readAll(log))).to.deep.equal(names(expected));
      await log.close();
      const again = await openLog({ fileSystem: disk.mount() });
      expect(again.recovered(GROUP)).to.include({ lastIndex: last + 2 });
      expect(names(await readAll(again))).to.deep.equal(names(expected));
      expect(again.shapes(GROUP)).to.include({ from: newBase.index + 1, to: last + 3 });
      await again.close();
    }
  });

  it("throws InvariantViolation for a batch that does not continue the log, and changes nothing", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch(entries(5, 9, 2), { base: base(4, 1) }));
    const before = log.stats();
    for (const wrong of [
      batch([entry(10, 2)]),
      batch([entry(4, 2)]),
      batch([entry(9, 2), entry(11, 2)]),
      batch([], { base: base(3, 1) }),
      batch(entries(9, 10, 2, 40, OTHER), { group: GROUP }),
    ]) {
      expect(() => log.append(wrong)).to.throw(InvariantViolation);
    }
    expect(log.stats()).to.deep.equal(before);
    await commit(log, batch([entry(9, 2)]));
    await log.close();
  });
});

describe("recovery of segments", () => {
  it("every segment starts with the state of all groups, so older segments can be deleted (W10)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 });
    await commit(log, batch([], { base: base(0, 0), hardState: hardState(2, "c") }));
    await commit(log, batch([], { group: OTHER, base: base(9, 3), hardState: hardState(5, "a") }));
    for (let index = 1; index <= 100; index += 1) await commit(log, batch([entry(index)]));
    await commit(log, batch([], { base: base(90, 1) }));
    await log.close();
    const files = disk.files();
    expect(files.length).to.be.at.least(4);
    for (const path of files.slice(0, -2)) disk.remove(path);
    const again = await openLog({ fileSystem: disk.mount() });
    expect(again.recovered(GROUP)).to.deep.equal({
      group: GROUP,
      hardState: hardState(2, "c"),
      base: base(90, 1),
      lastIndex: 100,
    });
    expect(again.recovered(OTHER)).to.deep.equal({
      group: OTHER,
      hardState: hardState(5, "a"),
      base: base(9, 3),
      lastIndex: 9,
    });
    expect(names(await readAll(again))).to.deep.equal(names(entries(91, 101)));
    expect(again.shapes(GROUP)).to.include({ from: 91, to: 101 });
    await again.close();
  });

  it("a missing first or middle segment gives WalCorruptError (W3, W5)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 });
    for (let index = 1; index <= 120; index += 1) await commit(log, batch([entry(index)]));
    await log.close();
    for (const path of disk.files().slice(0, -1)) {
      const without = disk.clone();
      without.remove(path);
      expect(await failure(openLog({ fileSystem: without.mount() })), path).to.be.instanceOf(WalCorruptError);
    }
  });

  it("a missing segment without entries is detected by the gap in batch numbers (W3)", async () => {
    const disk = new SimulatedDisk();
    for (let opening = 1; opening <= 3; opening += 1) {
      const log = await openLog({ fileSystem: disk.mount() });
      await commit(log, batch([], { hardState: hardState(opening, "a") }));
      await log.close();
    }
    disk.remove(`${DIR}/0000000000000002.wal`);
    await expectCorrupt(disk, /expected batch 4, found batch 7/);
  });

  it("a segment with an older epoch than its predecessor gives WalEpochError (W6)", async () => {
    const disk = new SimulatedDisk();
    for (let opening = 1; opening <= 2; opening += 1) {
      const log = await openLog({ fileSystem: disk.mount() });
      expect(log.epoch).to.equal(opening);
      await commit(log, batch([entry(opening)]));
      await log.close();
    }
    const bytes = disk.contents(`${DIR}/0000000000000001.wal`);
    disk.put(`${DIR}/0000000000000003.wal`, bytes);
    const renamed = await failure(openLog({ fileSystem: disk.mount() }));
    expect(renamed, "a copy under another name").to.be.instanceOf(WalCorruptError);
    // With the right number and checksum, only the epoch is wrong.
    bytes.writeUInt32LE(3, SEGMENT.number);
    fixSegmentChecksum(bytes);
    disk.put(`${DIR}/0000000000000003.wal`, bytes);
    const error = await failure(openLog({ fileSystem: disk.mount() }));
    expect(error).to.be.instanceOf(WalEpochError);
    expect(error).to.include({ file: `${DIR}/0000000000000003.wal`, epoch: 1, newestEpoch: 2 });
  });

  it("a segment of a newer format gives a WalFormatError that names both formats", async () => {
    const disk = new SimulatedDisk();
    await (await openLog({ fileSystem: disk.mount() })).close();
    const path = disk.files()[0] ?? "";
    const bytes = disk.contents(path);
    bytes.writeUInt32LE(3, SEGMENT.format);
    fixSegmentChecksum(bytes);
    disk.put(path, bytes);
    const error = await failure(openLog({ fileSystem: disk.mount() }));
    expect(error).to.be.instanceOf(WalFormatError);
    expect(error.message).to.match(/format 3.*reads 2/);
  });

  it("an intact last batch in an unknown format is refused, not discarded as torn (W3)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    const later = entry(1);
    // Set the frame's format to 2, and recompute its checksum.
    later.bytes[8] = 2;
    later.bytes.writeUInt32LE(crc32(later.bytes.subarray(8)), 4);
    await commit(log, batch([later]));
    disk.killProcess();
    await expectCorrupt(disk, /frame format 2, this version reads 1.*a later version wrote it/);
  });

  for (const { field, message } of [
    { field: "format", message: /record format 1, found 7/ },
    { field: "kind", message: /a record kind of 1, 2, 3, found 7/ },
  ] as const) {
    it(`an intact last batch with a record of an unknown ${field} is refused too (W3)`, async () => {
      const disk = new SimulatedDisk();
      const log = await openLog({ fileSystem: disk.mount() });
      await commit(log, batch([], { hardState: hardState(3, "b") }));
      disk.killProcess();
      const path = disk.files()[0] ?? "";
      const bytes = disk.contents(path);
      const hardStateBytes = 10;
      const batchBytes = BATCH_HEADER_BYTES + RECORD_HEADER_BYTES + hardStateBytes;
      const last = bytes.subarray(SECOND_BATCH_AT, SECOND_BATCH_AT + batchBytes);
      last[BATCH_HEADER_BYTES + RECORD[field]] = 7;
      fixBatchChecksum(last, bytes);
      disk.put(path, bytes);
      await expectCorrupt(disk, message);
    });
  }

  it("batches copied from another log's segment are ignored, although number and offset fit (W2)", async () => {
    const [one, two] = [new SimulatedDisk(), new SimulatedDisk()];
    for (const disk of [one, two]) {
      const log = await openLog({ fileSystem: disk.mount() });
      await commit(log, batch([entry(1)]));
      disk.killProcess();
    }
    const path = one.files()[0] ?? "";
    const bytes = one.contents(path);
    two.contents(path).copy(bytes, SEGMENT_HEADER_BYTES, SEGMENT_HEADER_BYTES);
    one.put(path, bytes);
    const log = await openLog({ fileSystem: one.mount() });
    expect(log.recovered(GROUP), "bytes left over from elsewhere are no records").to.equal(null);
    await log.close();
  });

  it("a batch whose epoch differs from its segment's is corrupt, even with a valid checksum (W6)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch([entry(1)]));
    await log.close();
    const path = disk.files()[0] ?? "";
    const bytes = disk.contents(path);
    const first = bytes.subarray(SEGMENT_HEADER_BYTES, SECOND_BATCH_AT);
    first.writeUInt32LE(7, BATCH.epoch);
    fixBatchChecksum(first, bytes);
    disk.put(path, bytes);
    await expectCorrupt(disk, /a batch of epoch 1, found one of epoch 7/);
  });

  it("a batch with a lower position than the previous batch is corrupt (W8)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch([entry(1)]));
    await log.close();
    const path = disk.files()[0] ?? "";
    const bytes = disk.contents(path);
    const emptyLastBatch = bytes.subarray(bytes.length - BATCH_HEADER_BYTES);
    emptyLastBatch.writeUInt32LE(0, BATCH.position);
    fixBatchChecksum(emptyLastBatch, bytes);
    disk.put(path, bytes);
    await expectCorrupt(disk, /a position of at least 1, found 0/);
  });

  it("a copy of a batch inside an entry's body is not mistaken for a batch (W2)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch([entry(1)]));
    const path = disk.files()[0] ?? "";
    const embedded = encodeFrame(
      { group: GROUP, term: term(1), index: logIndex(2), kind: "command" },
      disk.contents(path).subarray(SECOND_BATCH_AT, 1024),
    );
    expect(embedded.bytes.toString("latin1", FRAME_HEADER_BYTES), "a batch's magic").to.match(/^RWAB/);
    const at = log.stats().bytes;
    await commit(log, batch([embedded]));
    disk.killProcess();
    const bytes = disk.contents(path);
    // Damage the outer batch, so that recovery searches the bytes after it for an intact batch.
    bytes[at] = 0;
    disk.put(path, bytes);
    const again = await openLog({ fileSystem: disk.mount() });
    expect(again.recovered(GROUP), "a torn tail, with nothing behind it").to.include({ lastIndex: 1 });
    await again.close();
  });

  it("every open claims a new epoch, even if nothing was ever appended (W6)", async () => {
    const disk = new SimulatedDisk();
    for (let opening = 1; opening <= 4; opening += 1) {
      const log = await openLog({ fileSystem: disk.mount() });
      expect(log.epoch).to.equal(opening);
      disk.powerLoss(LOSE_ALL);
    }
  });

  it("an unused segment is deleted once the next one exists, and two torn segments are corrupt (W3, W6)", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 });
    for (let index = 1; index <= 15; index += 1) await commit(log, batch([entry(index, 1, 60)]));
    disk.killProcess();
    const [used = "", prepared = ""] = disk.files();
    expect(disk.files()).to.deep.equal([`${DIR}/0000000000000001.wal`, `${DIR}/0000000000000002.wal`]);

    const torn = disk.clone();
    for (const path of [used, prepared]) {
      const bytes = torn.contents(path);
      bytes[4000] = 1;
      torn.put(path, bytes);
    }
    const error = await failure(openLog({ fileSystem: torn.mount() }));
    expect(error, "a crash tears one batch").to.be.instanceOf(WalCorruptError);
    expect(error.message).to.include("is torn as well");

    const from = disk.operations.length;
    await (await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 })).close();
    const operations = disk.operations.slice(from);
    expect(operations.indexOf(`unlink ${prepared}`)).to.be.above(
      operations.indexOf(`link ${DIR}/0000000000000003.wal`),
    );
    expect(disk.files()).to.deep.equal([used, `${DIR}/0000000000000003.wal`]);
  });

  it("a segment grows to fit a batch that is larger than segmentBytes", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 });
    await commit(log, batch([entry(1, 1, 20_000), entry(2, 1, 30_000)]));
    await commit(log, batch([entry(3)]));
    disk.powerLoss(LOSE_ALL);
    const again = await openLog({ fileSystem: disk.mount(), segmentBytes: 4096 });
    const bodyBytes = (await readAll(again)).map((frame) => frame.bytes.length - FRAME_HEADER_BYTES);
    expect(bodyBytes).to.deep.equal([20_000, 30_000, 40]);
    await again.close();
  });
});
