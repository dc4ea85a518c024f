import { expect } from "chai";
import { Garbage } from "../../dist/collection/garbage.js";

/** Blocks are 800 bytes then: eight changes of 100. */
const TABLE_BYTES = 200;
const CHANGE_BYTES = 100;

function passed(revisions: number): Garbage {
  const garbage = new Garbage({ tableBytes: TABLE_BYTES });
  for (let revision = 1; revision <= revisions; revision++) garbage.passed(revision, CHANGE_BYTES);
  return garbage;
}

function remove(garbage: Garbage, from: number, to: number): void {
  for (let revision = from; revision < to; revision++) garbage.removed(revision);
}

function allDue(garbage: Garbage): unknown[] {
  const found = [];
  for (let due = garbage.takeDue(); due !== null; due = garbage.takeDue()) found.push(due);
  return found;
}

describe("Garbage of the collection", () => {
  it("S8: is due where half of the changes behind one another are removed, and not before", () => {
    const garbage = passed(33);
    remove(garbage, 9, 12);
    expect(garbage.takeDue()).to.equal(null);
    garbage.removed(12);
    expect(garbage.takeDue()).to.include({ from: 9, to: 17, bytes: 800, deadBytes: 400, records: 8 });
    expect(garbage.takeDue()).to.equal(null);
  });

  it("is not of what the collection may still come to: the last block waits until it is full", () => {
    const garbage = passed(8);
    remove(garbage, 1, 9);
    expect(garbage.takeDue()).to.equal(null);
    garbage.passed(9, CHANGE_BYTES);
    expect(garbage.takeDue()).to.include({ from: 1, to: 9, bytes: 800, records: 8 });
  });

  it("C5: is not looked for again by each read that ends, while nothing changes", () => {
    const garbage = passed(200_000);
    let found = 0;
    for (let read = 0; read < 100_000; read++) found += garbage.takeDue() === null ? 0 : 1;
    expect(found).to.equal(0);
    remove(garbage, 1, 9);
    expect(garbage.takeDue()).to.include({ from: 1, to: 9, bytes: 800, records: 8 });
  });

  it("takes neighbours together, a bounded piece at a time, and leaves out what is mostly of use", () => {
    const garbage = passed(8 * 12);
    remove(garbage, 1, 17);
    remove(garbage, 33, 8 * 11 + 1);
    expect(allDue(garbage)).to.deep.equal([
      { from: 1, to: 17, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 33, to: 49, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 49, to: 65, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 65, to: 81, bytes: 1_600, deadBytes: 1_600, records: 16 },
      { from: 81, to: 89, bytes: 800, deadBytes: 800, records: 8 },
    ]);
  });

  it("counts what a merge left as before: it is due again when half of that is removed, too", () => {
    const garbage = passed(17);
    for (let revision = 1; revision <= 16; revision += 2) garbage.removed(revision);
    // Eight are left, the even ones.
    expect(garbage.takeDue()).to.include({ from: 1, to: 17, bytes: 1_600, records: 16 });
    for (const revision of [2, 4, 6]) garbage.removed(revision);
    expect(garbage.takeDue()).to.equal(null);
    garbage.removed(8);
    expect(garbage.takeDue()).to.include({ from: 1, to: 17, bytes: 800, records: 8 });
  });

  it("makes one block of what is left of several, so that their number follows the bytes", () => {
    const garbage = passed(8 * 4 + 1);
    remove(garbage, 1, 8);
    remove(garbage, 9, 16);
    expect(garbage.takeDue()).to.include({ from: 1, to: 17, bytes: 1_600, records: 16 });
    remove(garbage, 17, 24);
    remove(garbage, 25, 32);
    expect(garbage.takeDue()).to.include({ from: 17, to: 33, bytes: 1_600, records: 16 });
    // Two are left of each, together.
    for (const revision of [8, 16, 24, 32]) garbage.removed(revision);
    expect(garbage.takeDue(), "both remainders are one block").to.include({
      from: 1,
      to: 33,
      bytes: 400,
      records: 4,
    });
  });

  it("finds what is there at the opening by its size, and by a look what is removed of it and takes its room all the same", async () => {
    const garbage = new Garbage({ tableBytes: TABLE_BYTES });
    const changesIn = (from: number, to: number, begin: number, end: number): number =>
      Math.max(0, Math.min(to, end) - Math.max(from, begin));
    // Only 128 of the revisions 1 to 1,000 still use disk space, and the first 64 of those are already deleted.
    const sizeOf = (from: number, to: number): number => CHANGE_BYTES * changesIn(from, to, 501, 629);
    await garbage.survey(1_001, {
      sizeOf: async (from, to) => sizeOf(from, to),
      sample: async (from, to) => {
        const changes = changesIn(from, to, 565, 629);
        return { changes, bytes: CHANGE_BYTES * changes, diskBytes: sizeOf(from, to) };
      },
    });
    const expectDue = (begin: number, end: number): void => {
      const due = allDue(garbage) as { from: number; to: number; bytes: number }[];
      // Less than half a block is not worth a merge, and at either end may be one of which half is removed.
      expect(due.reduce((sum, { bytes }) => sum + bytes, 0)).to.be.within(
        60 * CHANGE_BYTES,
        68 * CHANGE_BYTES,
      );
      expect(due[0]?.from).to.be.at.most(begin);
      expect(due.at(-1)?.to).to.be.at.least(end - 4);
      for (const { bytes } of due) expect(bytes).to.be.at.most(3 * 8 * CHANGE_BYTES);
    };
    expectDue(501, 565);
    remove(garbage, 565, 629);
    for (let block = garbage.unprobed(); block !== null; block = garbage.unprobed())
      garbage.probe(block.from);
    for (let revision = 1_001; revision <= 1_009; revision++) garbage.passed(revision, CHANGE_BYTES);
    expectDue(569, 629);
  });

  it("tells how many changes a revision had, of those that came by", () => {
    const garbage = new Garbage({ tableBytes: TABLE_BYTES });
    expect(garbage.recordsPerRevision).to.equal(1);
    for (const revision of [7, 7, 7, 9]) garbage.passed(revision, CHANGE_BYTES);
    expect(garbage.recordsPerRevision).to.equal(2);
  });

  it("of changes that it was never told of is none", () => {
    const garbage = new Garbage({ tableBytes: TABLE_BYTES });
    garbage.removed(5);
    for (let revision = 10; revision < 27; revision++) garbage.passed(revision, CHANGE_BYTES);
    remove(garbage, 1, 10);
    expect(garbage.takeDue()).to.equal(null);
  });

  it("gives back all room in the end, in whatever order changes are removed", () => {
    // Every revision from 1 on is removed once, in an order that strides over all: all room is given back in the end.
    const count = 800;
    const garbage = passed(count + 1);
    const merged = new Set<number>();
    for (let i = 0; i < count; i++) {
      garbage.removed(1 + ((i * 367) % count));
      for (const due of allDue(garbage) as { from: number; to: number }[]) {
        expect(due.from).to.be.below(due.to);
        for (let revision = due.from; revision < due.to; revision++) merged.add(revision);
      }
    }
    expect(merged.size).to.equal(count);
  });
});
