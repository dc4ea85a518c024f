// Damages a write-ahead log in many ways, and checks that recovery never silently loses an acknowledged entry. A seal
// is the empty batch that the log writes when idle or closing, to prove that the batch before it was complete.
import { expect } from "chai";
import { encodeFrame, logIndex, term, WalCorruptError } from "raft-ts";
import type { Frame, LogWriter } from "raft-ts";
import { byTier, until } from "@raftkv/kit";
import { LOSE_ALL, SimulatedDisk } from "./simulated-disk.js";
import { base, batch, commit, entries, entry, GROUP, hardState, openLog, readAll } from "./support.js";

const SEGMENT_BYTES = 16_384;
const ENTRIES = 200;
/** The number of entries in the last, unsynced batch, which spans about eight sectors. */
const LAST_ENTRIES = 34;
/** A smaller last batch, for the test that cuts the batch at every byte. */
const FEW_ENTRIES = 6;
/** The term starts at 1 and rises with every 40th entry. The last batch raises it once more. */
const ACKNOWLEDGED_TERM = 1 + ENTRIES / 40;
const LAST_TERM = ACKNOWLEDGED_TERM + 1;
/**
 * The distance between flipped bytes. It is coprime with the record length, so every part of a record is hit in some
 * record. Flipping every byte would take a minute.
 */
const FLIP_EVERY = byTier(29, 5);

/** Recovery keeps the whole last batch or none of it, or it refuses the log as corrupt. */
type Outcome = "whole" | "none" | "refused";
type Sectors = ReturnType<SimulatedDisk["pending"]>;

/** Writes 200 entries, one per batch and with control records in between, across three segments of 16 KiB. */
async function writeAcknowledged(disk: SimulatedDisk): Promise<LogWriter> {
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, "b") }));
  for (let index = 1; index <= ENTRIES; index += 1) {
    const change = index % 40 === 0 ? { hardState: hardState(index / 40 + 1, "c") } : {};
    await commit(log, batch([acknowledgedEntry(index)], change));
  }
  expect(log.stats().segments).to.equal(3);
  return log;
}

/** Every entry is a command, except for one configuration. */
function acknowledgedEntry(index: number): Frame {
  if (index !== 100) return entry(index, 1, 84);
  const body = Buffer.from(JSON.stringify({ voters: ["a", "b", "c"] }));
  return encodeFrame({ group: GROUP, term: term(1), index: logIndex(index), kind: "configuration" }, body);
}

function lastEntries(count = LAST_ENTRIES): Frame[] {
  return entries(ENTRIES + 1, ENTRIES + 1 + count, LAST_TERM, 84);
}

const EXPECTED: readonly Frame[] = [
  ...Array.from({ length: ENTRIES }, (_, at) => acknowledgedEntry(at + 1)),
  ...lastEntries(),
];

/** Returns a disk at the moment of the crash: the last batch is written, but its sync has not returned. */
async function diskBeforeLastSync(count = LAST_ENTRIES): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const log = await writeAcknowledged(disk);
  disk.holdSyncs = true;
  log.append(batch(lastEntries(count), { hardState: hardState(LAST_TERM, "a") }));
  await until("the last batch is being synced", () => disk.heldSyncs === 1);
  return disk;
}

/** Opens the log, checks every acknowledged entry, and returns whether all or none of the last batch survived. */
async function recover(disk: SimulatedDisk, count = LAST_ENTRIES): Promise<"whole" | "none"> {
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  const frames = await readAll(log, GROUP, SEGMENT_BYTES);
  const whole = frames.length > ENTRIES;
  if (frames.length !== ENTRIES + (whole ? count : 0)) throw new Error(`${frames.length} entries`);
  for (const [at, frame] of frames.entries()) {
    if (!frame.bytes.equals(EXPECTED[at]?.bytes ?? Buffer.alloc(0)))
      throw new Error(`entry ${at + 1} differs`);
  }
  const state = log.recovered(GROUP)?.hardState;
  if (state?.currentTerm !== (whole ? LAST_TERM : ACKNOWLEDGED_TERM))
    throw new Error(`term ${state?.currentTerm}`);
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

/** Like `recover`, but a `WalCorruptError` is an outcome too. */
function recoverOrRefuse(disk: SimulatedDisk, count: number, what: string): Promise<Outcome> {
  return recover(disk, count).catch((error: unknown): Outcome => {
    if (error instanceof WalCorruptError) return "refused";
    throw new Error(what, { cause: error });
  });
}

/** Returns a copy of the disk after a power loss that leaves `bytes` in the file. */
function withFile(disk: SimulatedDisk, path: string, bytes: Buffer): SimulatedDisk {
  const after = disk.clone();
  after.powerLoss(LOSE_ALL);
  after.put(path, bytes);
  return after;
}

/** Returns a copy of the disk after a power loss, which unsynced sector `n` survives if bit `n` of `mask` is set. */
function withSectors(disk: SimulatedDisk, sectors: Sectors, mask: number): SimulatedDisk {
  const kept = sectors.filter((_, bit) => (mask & (1 << bit)) !== 0);
  const after = disk.clone();
  after.powerLoss({
    ...LOSE_ALL,
    sector: (path, sector) => kept.some((each) => each.path === path && each.sector === sector),
  });
  return after;
}

/** Tries to recover with one bit of the byte `at` flipped, and flips it back. Returns the outcome or the error. */
async function recoverWithFlip(disk: SimulatedDisk, path: string, at: number): Promise<unknown> {
  const bytes = disk.inode(path).volatile;
  const original = bytes[at] ?? 0;
  bytes[at] = original ^ (1 << (at % 8));
  const result = await recover(disk).catch((error: unknown) => error);
  bytes[at] = original;
  return result;
}

function say(text: string): void {
  process.stdout.write(`      crash matrix: ${text}\n`);
}

describe("the crash matrix: 200 records over 3 segments of 16 KiB (W2, W3)", () => {
  it("a last batch torn at any byte is dropped, but a file that ends inside it is corrupt (W4) @ci", async () => {
    const disk = await diskBeforeLastSync(FEW_ENTRIES);
    const path = disk.pending()[0]?.path ?? "";
    const { from, to } = lastBatch(disk, path);
    const bytes = disk.contents(path);
    const expectOutcome = async (what: string, left: Buffer, expected: Outcome): Promise<void> => {
      const found = await recoverOrRefuse(withFile(disk, path, left), FEW_ENTRIES, what);
      expect(found, what).to.equal(expected);
    };
    for (let cut = from; cut < to; cut += 1) {
      const where = `${cut} of [${from}, ${to})`;
      const shortened = Buffer.from(bytes.subarray(0, cut));
      await expectOutcome(`the file ends at ${where}`, shortened, cut === from ? "none" : "refused");

      // A torn write leaves the file's preallocated zeros. If it lost only zero padding, the batch is intact.
      const torn = Buffer.from(bytes).fill(0, cut);
      const isIntact = bytes.subarray(cut, to).every((byte) => byte === 0);
      await expectOutcome(`zeros follow ${where}`, torn, isIntact ? "whole" : "none");
    }
    say(`2 cuts at each of the ${to - from} bytes of the last batch, none lost anything`);
  });

  it("the last batch is dropped entirely if any subset of its sectors is missing @ci", async () => {
    const disk = await diskBeforeLastSync();
    const sectors = disk.pending();
    expect(sectors.length).to.be.within(8, 12);
    const found = { whole: 0, none: 0 };
    for (let mask = 0; mask < 2 ** sectors.length; mask += 1) {
      const result = await recover(withSectors(disk, sectors, mask)).catch((error: unknown) => {
        throw new Error(`sectors ${mask.toString(2)} kept`, { cause: error });
      });
      found[result] += 1;
    }
    say(`subsets of ${sectors.length} sectors: ${found.none} without the last batch, ${found.whole} with it`);
    expect(found.whole, "all of them there").to.equal(1);
    expect(found.none).to.equal(2 ** sectors.length - 1);
  });

  it("a flipped bit anywhere before the final seal gives WalCorruptError, never a shorter log", async () => {
    const disk = new SimulatedDisk();
    const log = await writeAcknowledged(disk);
    await commit(log, batch(lastEntries(), { hardState: hardState(LAST_TERM, "a") }));
    await log.close();
    const files = disk.files();
    expect(files.length).to.equal(3);
    const lastFile = files.at(-1) ?? "";
    const sealFrom = lastBatch(disk, lastFile).to;
    const counts = { refused: 0, unharmed: 0 };
    for (const path of files) {
      for (let at = 0; at < disk.inode(path).volatile.length; at += FLIP_EVERY) {
        // Recovery may discard a damaged final seal as torn, which loses nothing. That changes the disk, so it gets a
        // copy. A failed open changes nothing.
        const isInSeal = path === lastFile && at >= sealFrom;
        const result = await recoverWithFlip(isInSeal ? disk.clone() : disk, path, at);
        const isRefused = result instanceof WalCorruptError && result.file === path && result.offset <= at;
        if (isRefused) counts.refused += 1;
        else if (isInSeal && result === "whole") counts.unharmed += 1;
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
