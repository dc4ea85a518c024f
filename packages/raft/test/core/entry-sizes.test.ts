// To bound its memory, the core knows the exact size only of recent entries. Older entries that are committed
// (`settle`) are grouped into stretches of up to 64 KiB, and each counts as the average of its stretch.
import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { logIndex, term } from "../../dist/core/index.js";
import type { LogIndex, Term } from "../../dist/core/index.js";
import { LogShape } from "../../dist/core/log-shape.js";
import { createRandom } from "../../dist/core/random.js";
import type { Random } from "../../dist/core/random.js";
import { SizeSums } from "../../dist/core/size-sums.js";
import { configurationOf } from "./support/cluster.js";

const KIB = 1024;
const MESSAGE_BYTES = 1024 * KIB;
/** The largest error in a range's size: one stretch at each end, and one that a truncation cut. */
const ERROR_BYTES = 3 * 64 * KIB;
/** This many entries before the commit index still have exact sizes. */
const EXACT_ENTRIES = 16 * 4096;

function emptyLog(): LogShape {
  return new LogShape({ index: logIndex(0), term: term(0), configuration: configurationOf(["a"]) });
}

/** A log of entries with random sizes, and a record of their true sizes. */
class CheckedLog {
  readonly log = emptyLog();
  readonly #random: Random;
  /** The true size of all entries before an index. The first entry has index 1. */
  readonly #bytesBefore = [0, 0];

  constructor(random: Random) {
    this.#random = random;
  }

  /** One entry in 500 is large. */
  appendCommitted(count: number, entryTerm: Term): void {
    const random = this.#random;
    for (let added = 0; added < count; added += 1) {
      const bytes = random.below(500) === 0 ? 100_000 + random.below(800_000) : 40 + random.below(2_000);
      this.#bytesBefore.push((this.#bytesBefore.at(-1) ?? 0) + bytes);
      this.log.append(entryTerm, bytes, null);
    }
    this.log.settle(this.log.lastIndex);
  }

  truncate(from: number): void {
    this.log.truncate(logIndex(from));
    this.#bytesBefore.length = from + 1;
  }

  /** Checks 300 messages that start at random indexes, and a sample of the recent sizes, which must be exact. */
  expectCloseSizes(stage: string): void {
    const { base, lastIndex } = this.log;
    for (let count = 0; count < 300; count += 1)
      this.#checkMessage(logIndex(base.index + 1 + this.#random.below(lastIndex - base.index)), stage);
    for (let index = lastIndex - EXACT_ENTRIES + 1; index <= lastIndex; index += 997) {
      const trueSize = this.#trueBytesIn(index, index + 1);
      expect(this.log.sizeAt(logIndex(index)), `${stage}: entry ${index}`).to.equal(trueSize);
    }
  }

  #checkMessage(from: LogIndex, stage: string): void {
    const { log } = this;
    const end = logIndex(log.lastIndex + 1);
    const to = log.endWithin(from, MESSAGE_BYTES);
    const where = `${stage}: [${from}, ${to})`;
    const trueBytes = this.#trueBytesIn(from, to);
    const estimatedBytes = log.bytesIn(from, to);

    // Up to the error, the message fits, and one more entry would not.
    expect(to, where).to.be.above(from);
    expect(trueBytes, where).to.be.below(MESSAGE_BYTES + ERROR_BYTES);
    if (to < end) expect(this.#trueBytesIn(from, to + 1), where).to.be.above(MESSAGE_BYTES - ERROR_BYTES);

    // The estimate is close, and the estimates of adjacent ranges add up exactly.
    expect(Math.abs(estimatedBytes - trueBytes), where).to.be.below(ERROR_BYTES);
    expect(estimatedBytes + log.bytesIn(to, end), where).to.equal(log.bytesIn(from, end));
  }

  #trueBytesIn(from: number, to: number): number {
    return (this.#bytesBefore[to] ?? 0) - (this.#bytesBefore[from] ?? 0);
  }
}

describe("entry sizes in LogShape and SizeSums", () => {
  it("old committed entries get an average size, while recent sizes and the total stay exact", () => {
    const log = emptyLog();
    const last = 200_000;
    for (let index = 1; index <= last; index += 1) log.append(term(1), index % 2 === 0 ? 100 : 300, null);
    log.settle(logIndex(10_000));
    expect(log.sizeAt(logIndex(1)), "most is not committed").to.equal(300);
    log.settle(logIndex(last));
    for (const index of [1, 2, 100_000, 100_001])
      expect(log.sizeAt(logIndex(index)), `entry ${index}`).to.be.within(199, 202);
    expect(log.sizeAt(logIndex(last - EXACT_ENTRIES))).to.equal(100);
    expect(log.sizeAt(logIndex(last - 1))).to.equal(300);
    expect(log.bytesIn(logIndex(1), logIndex(last + 1)), "all together").to.equal(200 * last);
  });

  it("SizeSums merges its stretches when there are too many, and keeps the total exact", () => {
    const sums = new SizeSums(1);
    const last = 300_000;
    for (let index = 1; index <= last; index += 1) {
      sums.add(index % 2 === 0 ? 70_000 : 130_000);
      if (index === 1000) expect(sums.before(2) - sums.before(1), "alone in its stretch").to.equal(130_000);
    }
    expect(sums.before(2) - sums.before(1), "merged").to.equal((70_000 + 130_000) / 2);
    expect(sums.before(last + 1) - sums.before(1)).to.equal(100_000 * last);
  });

  for (const seed of byTier([1], [1, 2, 3])) {
    it(`endWithin and bytesIn stay within the error bound after truncation and compaction (seed ${seed}) @long`, () => {
      const random = createRandom(seed);
      const checked = new CheckedLog(random);
      const { log } = checked;
      checked.appendCommitted(180_000, term(1));
      checked.expectCloseSizes("appended");

      // Truncate far into the approximate sizes, as a new leader may do after this server has restarted.
      checked.truncate(50_000 + random.below(40_000));
      checked.appendCommitted(120_000, term(2));
      checked.expectCloseSizes("truncated");

      log.compact(logIndex(10_000 + random.below(30_000)));
      checked.expectCloseSizes("compacted a part of the sums");

      log.compact(logIndex(log.lastIndex - EXACT_ENTRIES));
      checked.appendCommitted(100_000, term(3));
      checked.expectCloseSizes("compacted all of them");
    });
  }
});
