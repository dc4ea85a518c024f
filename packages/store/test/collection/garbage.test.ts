// `Garbage` divides the history into blocks, and counts the bytes that the collector has removed from each. `takeDue`
// returns the next range of revisions that is worth a merge, which is a manual LevelDB compaction that frees the space.

import { expect } from "chai";
import { Garbage } from "../../dist/collection/garbage.js";
import type { MergeRange } from "../../dist/collection/garbage.js";

/** A block is four tables, so here it has 800 bytes, or eight changes: revisions 1 to 8, 9 to 16, and so on. */
const TABLE_BYTES = 200;
const CHANGE_BYTES = 100;
const HALF_BLOCK = 4;

interface Revisions {
  readonly from: number;
  readonly to: number;
}

/** Returns a `Garbage` that has scanned the revisions 1 to `revisions`, with one change each. */
function scanned(revisions: number): Garbage {
  const garbage = new Garbage({ tableBytes: TABLE_BYTES });
  for (let revision = 1; revision <= revisions; revision++) garbage.passed(revision, CHANGE_BYTES);
  return garbage;
}

/** Removes the changes of the revisions [from, to). */
function remove(garbage: Garbage, from: number, to: number): void {
  for (let revision = from; revision < to; revision++) garbage.removed(revision);
}

function takeAllDue(garbage: Garbage): MergeRange[] {
  const found: MergeRange[] = [];
  for (let due = garbage.takeDue(); due !== null; due = garbage.takeDue()) found.push(due);
  return found;
}

function overlap(a: Revisions, b: Revisions): number {
  return Math.max(0, Math.min(a.to, b.to) - Math.max(a.from, b.from));
}

/** The total is approximate: under half a block is not merged, and a block at either end may be half live. */
function expectAbout64Due(garbage: Garbage, { from, to }: Revisions): void {
  const due = takeAllDue(garbage);
  const changes = due.reduce((sum, { bytes }) => sum + bytes, 0) / CHANGE_BYTES;
  expect(changes).to.be.closeTo(64, HALF_BLOCK);
  expect(due[0]?.from).to.be.at.most(from);
  expect(due.at(-1)?.to).to.be.at.least(to - HALF_BLOCK);
  for (const { bytes } of due) expect(bytes, "three blocks").to.be.at.most(3 * 8 * CHANGE_BYTES);
}

describe("Garbage", () => {
  it("S8: offers a block for a merge once half of it is removed, and not before", () => {
    const garbage = scanned(33);
    remove(garbage, 9, 12);
    expect(garbage.takeDue()).to.equal(null);
    garbage.removed(12);
    expect(garbage.takeDue()).to.include({ from: 9, to: 17, bytes: 800, deadBytes: 400, records: 8 });
    expect(garbage.takeDue()).to.equal(null);
  });

  it("does not offer the last block until the next block has begun", () => {
    const garbage = scanned(8);
    remove(garbage, 1, 9);
    expect(garbage.takeDue()).to.equal(null);
    garbage.passed(9, CHANGE_BYTES);
    expect(garbage.takeDue()).to.include({ from: 1, to: 9, bytes: 800, records: 8 });
  });

  it("C5: does not search the blocks again on each takeDue while nothing has changed", () => {
    const garbage = scanned(200_000);
    let found = 0;
    for (let read = 0; read < 100_000; read++) found += garbage.takeDue() === null ? 0 : 1;
    expect(found).to.equal(0);
    remove(garbage, 1, 9);
    expect(garbage.takeDue()).to.include({ from: 1, to: 9, bytes: 800, records: 8 });
  });

  it("offers adjacent blocks together, two at most, and skips blocks that are mostly live", () => {
    const garbage = scanned(8 * 12);
    remove(garbage, 1, 17);
    remove(garbage, 33, 8 * 11 + 1);
    expect(takeAllDue(garbage)).to.deep.equal([
      { from: 1, to: 17, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 33, to: 49, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 49, to: 65, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 65, to: 81, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 81, to: 89, bytes: 800, deadBytes: 800, records: 8 },
    ]);
  });

  it("offers a merged range again once half of its remaining changes are removed", () => {
    const garbage = scanned(17);
    for (let revision = 1; revision <= 16; revision += 2) garbage.removed(revision);
    // Eight are left, the even ones.
    expect(garbage.takeDue()).to.include({ from: 1, to: 17, bytes: 1_600, records: 16 });
    for (const revision of [2, 4, 6]) garbage.removed(revision);
    expect(garbage.takeDue()).to.equal(null);
    garbage.removed(8);
    expect(garbage.takeDue()).to.include({ from: 1, to: 17, bytes: 800, records: 8 });
  });

  it("joins the small remainders of merged blocks into one block", () => {
    const garbage = scanned(8 * 4 + 1);
    remove(garbage, 1, 8);
    remove(garbage, 9, 16);
    expect(garbage.takeDue()).to.include({ from: 1, to: 17, bytes: 1_600, records: 16 });
    remove(garbage, 17, 24);
    remove(garbage, 25, 32);
    expect(garbage.takeDue()).to.include({ from: 17, to: 33, bytes: 1_600, records: 16 });
    // Each of the two merges has left two changes.
    for (const revision of [8, 16, 24, 32]) garbage.removed(revision);
    expect(garbage.takeDue(), "both remainders are one block").to.include({
      from: 1,
      to: 33,
      bytes: 400,
      records: 4,
    });
  });

  it("survey estimates, from sizes and samples, the garbage from before the store was opened", async () => {
    const garbage = new Garbage({ tableBytes: TABLE_BYTES });
    // Of the revisions 1 to 1,000, only 128 still use disk space, and the first 64 of those are already deleted.
    const onDisk = { from: 501, to: 629 };
    const live = { from: 565, to: 629 };
    const sizeOf = (from: number, to: number): number => CHANGE_BYTES * overlap({ from, to }, onDisk);
    await garbage.survey(1_001, {
      sizeOf: async (from, to) => sizeOf(from, to),
      sample: async (from, to) => {
        const changes = overlap({ from, to }, live);
        return { changes, bytes: CHANGE_BYTES * changes, diskBytes: sizeOf(from, to) };
      },
    });
    expectAbout64Due(garbage, { from: onDisk.from, to: live.from });

    remove(garbage, live.from, live.to);
    // `probe` counts a block as dead, except for the live changes that it is then given. Here it is given none.
    for (let block = garbage.unprobed(); block !== null; block = garbage.unprobed())
      garbage.probe(block.from);
    for (let revision = 1_001; revision <= 1_009; revision++) garbage.passed(revision, CHANGE_BYTES);
    expectAbout64Due(garbage, { from: live.from + HALF_BLOCK, to: live.to });
  });

  it("recordsPerRevision is the average number of changes in the scanned revisions", () => {
    const garbage = new Garbage({ tableBytes: TABLE_BYTES });
    expect(garbage.recordsPerRevision).to.equal(1);
    for (const revision of [7, 7, 7, 9]) garbage.passed(revision, CHANGE_BYTES);
    expect(garbage.recordsPerRevision).to.equal(2);
  });

  it("ignores the removal of changes that it has never scanned", () => {
    const garbage = new Garbage({ tableBytes: TABLE_BYTES });
    garbage.removed(5);
    for (let revision = 10; revision < 27; revision++) garbage.passed(revision, CHANGE_BYTES);
    remove(garbage, 1, 10);
    expect(garbage.takeDue()).to.equal(null);
  });

  it("offers every revision in the end, even if changes are removed out of order", () => {
    // 367 and 800 are coprime, so the loop removes each revision exactly once.
    const count = 800;
    const garbage = scanned(count + 1);
    const merged = new Set<number>();
    for (let i = 0; i < count; i++) {
      garbage.removed(1 + ((i * 367) % count));
      for (const due of takeAllDue(garbage)) {
        expect(due.from).to.be.below(due.to);
        for (let revision = due.from; revision < due.to; revision++) merged.add(revision);
      }
    }
    expect(merged.size).to.equal(count);
  });
});
