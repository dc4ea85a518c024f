// `Positions` is a sparse index from log entries to file locations. It has a mark every 64 KiB, and thins the marks out
// above 16,384. A boundary mark points to the replacement of an overwritten entry.
import { expect } from "chai";
import { logIndex } from "raft-ts";
import { Positions } from "../../dist/wal/positions.js";
import type { Mark } from "../../dist/wal/positions.js";

/** The initial distance between marks. Each entry here is this large, so each gets a mark at first. */
const STRIDE_BYTES = 64 * 1024;
const SEGMENT_BYTES = 256 * STRIDE_BYTES;
const ENTRIES = 100_000;

describe("Positions", () => {
  it("keeps the marks evenly spaced when it thins them, so old entries are found as quickly as new ones", () => {
    const positions = new Positions();
    for (let index = 1; index <= ENTRIES; index += 1) {
      const at = (index - 1) * STRIDE_BYTES;
      const place = { segment: Math.floor(at / SEGMENT_BYTES), offset: at % SEGMENT_BYTES, record: 0 };
      positions.note(logIndex(index), logIndex(index - 1), place);
    }
    const marks = positions.covering(logIndex(1), logIndex(ENTRIES + 1));
    expect(marks.length).to.be.within(4_096, 16_384);
    const gaps = marks.slice(1).map(({ index }, at) => index - (marks[at]?.index ?? 0));
    expect(Math.max(...gaps)).to.be.at.most(16);
  });

  for (const [segments, segmentBytes] of [
    ["large", SEGMENT_BYTES],
    ["small", STRIDE_BYTES],
  ] as const) {
    it(`keeps every boundary mark when it thins the marks, with ${segments} segments (W2)`, () => {
      const positions = new Positions();
      const rewritten: Mark[] = [];
      for (let index = 1; index <= ENTRIES; index += 1) {
        const at = (index - 1) * STRIDE_BYTES;
        const place = { segment: Math.floor(at / segmentBytes), offset: at % segmentBytes, record: 0 };
        positions.note(logIndex(index), logIndex(index - 1), place);
        if (index % 1_001 !== 0) continue;
        // Overwrite the entry. The second argument of `note` is the log's last index before the write.
        const again = { ...place, record: 1 };
        positions.note(logIndex(index), logIndex(index), again);
        rewritten.push({ ...again, index: logIndex(index), boundary: true });
      }
      const marks = positions.covering(logIndex(1), logIndex(ENTRIES + 1));
      expect(marks.length).to.be.at.most(16_384);
      expect(marks.slice(1).filter(({ boundary }) => boundary)).to.deep.equal(rewritten);
    });
  }
});
