// To bound its memory, the core knows the exact size only of recent entries. Older entries that are committed
// (`settle`) are grouped into stretches of up to 64 KiB, and each counts as the average of its stretch.
import { expect } from "chai";
import { byTier, itLong } from "@raftkv/kit";
import { logIndex, term } from "../../dist/core/index.js";
import { LogShape } from "../../dist/core/log-shape.js";
import { createRandom } from "../../dist/core/random.js";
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
    expect(sums.before(2) - sums.before(1)).to.equal(100_000);
    expect(sums.before(last + 1) - sums.before(1)).to.equal(100_000 * last);
  });

  for (const seed of byTier([1], [1, 2, 3])) {
    itLong(
      `endWithin and bytesIn stay within the error bound after truncation and compaction (seed ${seed})`,
      () => {
        const random = createRandom(seed);
        const log = emptyLog();
        /** The true size of each entry, by index. */
        const sizes = [0];

        const append = (count: number, inTerm: number): void => {
          for (let added = 0; added < count; added += 1) {
            const bytes =
              random.below(500) === 0 ? 100_000 + random.below(800_000) : 40 + random.below(2_000);
            sizes.push(bytes);
            log.append(term(inTerm), bytes, null);
          }
          log.settle(log.lastIndex);
        };

        /** Cuts 300 messages at random indexes, and compares their estimated sizes with the true ones. */
        const check = (what: string): void => {
          const before = [0];
          for (const [index, bytes] of sizes.entries()) before.push((before[index] ?? 0) + bytes);
          const bytesIn = (from: number, to: number): number => (before[to] ?? 0) - (before[from] ?? 0);
          const { base, lastIndex } = log;
          for (let time = 0; time < 300; time += 1) {
            const from = base.index + 1 + random.below(lastIndex - base.index);
            const to = log.endWithin(logIndex(from), MESSAGE_BYTES);
            const where = `${what}: [${from}, ${to})`;
            expect(to, where).to.be.above(from);
            expect(bytesIn(from, to), where).to.be.below(MESSAGE_BYTES + ERROR_BYTES);
            if (to <= lastIndex)
              expect(bytesIn(from, to + 1), where).to.be.above(MESSAGE_BYTES - ERROR_BYTES);
            const estimated = log.bytesIn(logIndex(from), to);
            expect(Math.abs(estimated - bytesIn(from, to)), where).to.be.below(ERROR_BYTES);
            const rest = log.bytesIn(to, logIndex(lastIndex + 1));
            expect(estimated + rest, where).to.equal(log.bytesIn(logIndex(from), logIndex(lastIndex + 1)));
          }
          for (let index = lastIndex - EXACT_ENTRIES + 1; index <= lastIndex; index += 997)
            expect(log.sizeAt(logIndex(index)), `${what}: entry ${index}`).to.equal(sizes[index]);
        };

        append(180_000, 1);
        check("appended");
        // Truncate far into the approximate sizes, as a new leader may do after this server has restarted.
        const from = 50_000 + random.below(40_000);
        log.truncate(logIndex(from));
        sizes.length = from;
        append(120_000, 2);
        check("truncated");
        log.compact(logIndex(10_000 + random.below(30_000)));
        check("compacted a part of the sums");
        log.compact(logIndex(log.lastIndex - EXACT_ENTRIES));
        append(100_000, 3);
        check("compacted all of them");
      },
    );
  }
});
