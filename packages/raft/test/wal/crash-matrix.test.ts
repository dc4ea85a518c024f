// Damages a write-ahead log in many ways, and checks that recovery never silently loses an acknowledged entry. A seal
// is the empty batch that the log writes when idle or closing, to prove that the batch before it was complete.
import { expect } from "chai";
import { encodeFrame, logIndex, term, WalCorruptError } from "raft-ts";
import type { Frame, LogWriter } from "raft-ts";
import { itLong, until } from "@raftkv/kit";
import { LOSE_ALL, SimulatedDisk } from "./simulated-disk.js";
import { base, batch, commit, entries, entry, GROUP, hardState, openLog, readAll } from "./support.js";

const SEGMENT_BYTES = 16_384;
const ENTRIES = 200;
/** The number of entries in the last, unsynced batch, which spans about eight sectors. */
const LAST_ENTRIES = 34;
/** A smaller last batch, for the test that cuts the batch at every byte. */
const FEW_ENTRIES = 6;
/**
 * The distance between flipped bytes. It is coprime with the record length, so every part of a record is hit in some
 * record. `RAFTKV_FLIP_ALL=1` flips every byte, which takes a minute.
 */
const FLIP_EVERY = process.env["RAFTKV_FLIP_ALL"] === "1" ? 1 : 29;

/** Writes 200 entries, one per batch and with control records in between, across three segments of 16 KiB. */
async function written(disk: SimulatedDisk): Promise<LogWriter> {
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, "b") }));
  for (let index = 1; index <= ENTRIES; index += 1) {
    const change = index % 40 === 0 ? { hardState: hardState(index / 40 + 1, "c") } : {};
    await commit(log, batch([index === 100 ? configuration(index) : entry(index, 1, 84)], change));
  }
  expect(log.stats().segments).to.equal(3);
  return log;
}

function configuration(index: number): Frame {
  const body = Buffer.from(JSON.stringify({ voters: ["a", "b", "c"] }));
  return encodeFrame({ group: GROUP, term: term(1), index: logIndex(index), kind: "configuration" }, body);
}

function lastEntries(count = LAST_ENTRIES): Frame[] {
  return entries(ENTRIES + 1, ENTRIES + 1 + count, 7, 84);
}

const EXPECTED: readonly Frame[] = [
  ...Array.from({ length: ENTRIES }, (_, at) => (at === 99 ? configuration(100) : entry(at + 1, 1, 84))),
  ...lastEntries(),
];

/** Returns a disk at the moment of the crash: the last batch is written, but its sync has not returned. */
async function crashed(count = LAST_ENTRIES): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const log = await written(disk);
  disk.holdSyncs = true;
  log.append(batch(lastEntries(count), { hardState: hardState(7, "a") }));
  await until("the last batch is being synced", () => disk.heldSyncs === 1);
  return disk;
}

/** Opens the log, checks every acknowledged entry, and returns whether all or none of the last batch survived. */
async function outcome(disk: SimulatedDisk, count = LAST_ENTRIES): Promise<"whole" | "none"> {
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  const frames = await readAll(log, GROUP, SEGMENT_BYTES);
  const whole = frames.length > ENTRIES;
  if (frames.length !== ENTRIES + (whole ? count : 0)) throw new Error(`${frames.length} entries`);
  for (const [at, frame] of frames.entries()) {
    if (!frame.bytes.equals(EXPECTED[at]?.bytes ?? Buffer.alloc(0)))
      throw new Error(`entry ${at + 1} differs`);
  }
  const state = log.recovered(GROUP)?.hardState;
  if (state?.currentTerm !== (whole ? 7 : 6)) throw new Error(`term ${state?.currentTerm}`);
  disk.killProcess();
  return whole ? "whole" : "none";
}

/** Returns the byte range of the last large batch. A batch starts with "RWAB", and has its length at offset 8. */
function lastBatch(disk: SimulatedDisk, path: string): { readonly from: number; readonly to: number } {
  const bytes = disk.contents(path);
  let from = bytes.lastIndexOf("RWAB");
  const length = (at: number): number => bytes.readUInt32LE(at + 8);
  // A seal and the batches of a single entry are shorter.
  while (from > 0 && (from % 8 !== 0 || length(from) < 512)) from = bytes.lastIndexOf("RWAB", from - 1);
  expect(from, "a batch of several entries is there").to.be.above(0);
  return { from, to: from + length(from) };
}

function say(text: string): void {
  process.stdout.write(`      crash matrix: ${text}\n`);
}

describe("the crash matrix: 200 records over 3 segments of 16 KiB (W2, W3)", () => {
  itLong(
    "a last batch torn at any byte is dropped, but a file that ends inside it is corrupt (W4)",
    async () => {
      const disk = await crashed(FEW_ENTRIES);
      const path = disk.pending()[0]?.path ?? "";
      const { from, to } = lastBatch(disk, path);
      const bytes = disk.contents(path);
      let cases = 0;
      for (let cut = from; cut < to; cut += 1) {
        // The file either ends at the cut, or continues with its preallocated zeros.
        for (const ends of [true, false]) {
          const left = Buffer.from(ends ? bytes.subarray(0, cut) : bytes);
          left.fill(0, cut);
          const after = disk.clone();
          after.powerLoss(LOSE_ALL);
          after.put(path, left);
          // If only zero padding was cut off, the batch is still intact.
          const isWhole = !ends && bytes.subarray(cut, to).every((byte) => byte === 0);
          const expected = isWhole ? "whole" : ends && cut > from ? "refused" : "none";
          const found = await outcome(after, FEW_ENTRIES).catch((error: unknown) => {
            if (error instanceof WalCorruptError) return "refused";
            throw new Error(`cut at ${cut} of [${from}, ${to})`, { cause: error });
          });
          if (found !== expected) throw new Error(`cut at ${cut} of [${from}, ${to}): ${found}`);
          cases += 1;
        }
      }
      say(`${cases} cuts, at each of the ${to - from} bytes of the last batch, none lost anything`);
      expect(cases).to.equal(2 * (to - from));
    },
  );

  itLong("the last batch is dropped entirely if any subset of its sectors is missing", async () => {
    const disk = await crashed();
    const sectors = disk.pending();
    expect(sectors.length).to.be.within(8, 12);
    const found = { whole: 0, none: 0 };
    for (let kept = 0; kept < 2 ** sectors.length; kept += 1) {
      const after = disk.clone();
      after.powerLoss({
        ...LOSE_ALL,
        sector: (path, sector) => {
          const bit = sectors.findIndex((pending) => pending.path === path && pending.sector === sector);
          return (kept & (2 ** bit)) !== 0;
        },
      });
      const result = await outcome(after).catch((error: unknown) => {
        throw new Error(`sectors ${kept.toString(2)} kept`, { cause: error });
      });
      found[result] += 1;
    }
    say(
      `${found.whole + found.none} subsets of ${sectors.length} sectors: ${found.none} without the last batch, ${found.whole} with it`,
    );
    expect(found.whole, "all of them there").to.equal(1);
    expect(found.none).to.equal(2 ** sectors.length - 1);
  });

  it("a flipped bit anywhere before the final seal gives WalCorruptError, never a shorter log", async () => {
    const disk = new SimulatedDisk();
    const log = await written(disk);
    await commit(log, batch(lastEntries(), { hardState: hardState(7, "a") }));
    await log.close();
    const files = disk.files();
    expect(files.length).to.equal(3);
    const last = files.at(-1) ?? "";
    const { to } = lastBatch(disk, last);
    const counts = { refused: 0, unharmed: 0 };
    for (const path of files) {
      for (let at = 0; at < disk.inode(path).volatile.length; at += FLIP_EVERY) {
        // A failed open changes nothing, so those cases share one disk. A case that may open gets a copy.
        const after = path === last && at >= to ? disk.clone() : disk;
        const bytes = after.inode(path).volatile;
        bytes[at] = (bytes[at] ?? 0) ^ (1 << (at % 8));
        const result = await outcome(after).catch((error: unknown) => error);
        bytes[at] = (bytes[at] ?? 0) ^ (1 << (at % 8));
        if (result instanceof WalCorruptError && result.file === path && result.offset <= at)
          counts.refused += 1;
        // Only the seal follows the last entries, and discarding it as torn loses nothing.
        else if (result === "whole" && path === last && at >= to) counts.unharmed += 1;
        else throw new Error(`bit ${at % 8} of byte ${at} of ${path}`, { cause: result });
      }
    }
    say(
      `${counts.refused} flipped bits refused, ${counts.unharmed} in the seal behind the last batch unharmed`,
    );
    const flipped = files.reduce((sum, path) => sum + Math.ceil(disk.contents(path).length / FLIP_EVERY), 0);
    expect(counts.refused).to.equal(flipped - counts.unharmed);
    expect(counts.unharmed).to.be.below(100);
  });
});
