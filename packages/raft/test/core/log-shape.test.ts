// `LogShape` is the log without its bodies: terms, sizes and configurations. Its base is the last compacted entry. It
// stores sizes in chunks of 4,096, which is why the tests use indexes around 4,096 and 8,192.
import { expect } from "chai";
import { logIndex, term } from "../../dist/core/index.js";
import type { LogIndex } from "../../dist/core/index.js";
import { InvariantViolation } from "../../dist/core/invariant.js";
import { LogShape } from "../../dist/core/log-shape.js";
import { configurationOf } from "./support/cluster.js";

const ONE = configurationOf(["a"]);
const TWO = configurationOf(["a", "b"]);
const THREE = configurationOf(["a", "b", "c"]);

/** Returns a log with one entry of 10 bytes for each of `terms`. */
function logOf(terms: readonly number[], { baseIndex = 0, baseTerm = 0 } = {}): LogShape {
  const log = new LogShape({ index: logIndex(baseIndex), term: term(baseTerm), configuration: ONE });
  for (const value of terms) log.append(term(value), 10, null);
  return log;
}

const termsOf = (log: LogShape): (number | null)[] => {
  const terms: (number | null)[] = [];
  for (let index = log.base.index + 1; index <= log.lastIndex; index += 1) {
    terms.push(log.termAt(index as LogIndex));
  }
  return terms;
};

describe("LogShape", () => {
  it("the first entry has index 1, and an empty log has index and term 0 (W7)", () => {
    const log = logOf([]);
    expect(log.lastIndex).to.equal(0);
    expect(log.lastTerm).to.equal(0);
    expect(log.append(term(3), 10, null)).to.equal(1);
    expect(log.termAt(logIndex(0))).to.equal(0);
    expect(log.termAt(logIndex(1))).to.equal(3);
    expect(log.termAt(logIndex(2))).to.equal(null);
  });

  it("termAt returns the term of an entry or of the base, and null outside the log", () => {
    const log = logOf([2, 2, 5, 5, 5, 9], { baseIndex: 100, baseTerm: 1 });
    expect(termsOf(log)).to.deep.equal([2, 2, 5, 5, 5, 9]);
    expect(log.termAt(logIndex(100))).to.equal(1);
    expect(log.termAt(logIndex(99))).to.equal(null);
    expect(log.termAt(logIndex(107))).to.equal(null);
  });

  it("append throws if the term is lower than the last one", () => {
    expect(() => logOf([3, 2])).to.throw(InvariantViolation, "never fall");
  });

  it("runsIn returns the runs of equal terms, clipped to the range", () => {
    expect(logOf([1, 1, 1, 4, 4, 6]).runsIn(logIndex(2), logIndex(6))).to.deep.equal([
      { term: 1, from: 2, to: 4 },
      { term: 4, from: 4, to: 6 },
    ]);
    expect(logOf([1]).runsIn(logIndex(2), logIndex(2))).to.deep.equal([]);
  });

  it("truncate at a chunk boundary keeps the earlier entries and their sizes", () => {
    const log = logOf([]);
    for (let index = 1; index <= 10_000; index += 1) log.append(term(1), index, null);
    log.truncate(logIndex(4096));
    expect(log.lastIndex).to.equal(4095);
    expect(log.sizeAt(logIndex(4095))).to.equal(4095);
    log.append(term(2), 7, null);
    expect(log.sizeAt(logIndex(4096))).to.equal(7);
    expect(log.bytesIn(logIndex(4094), logIndex(4097))).to.equal(4094 + 4095 + 7);
    expect(log.runsIn(logIndex(4095), logIndex(4097))).to.deep.equal([
      { term: 1, from: 4095, to: 4096 },
      { term: 2, from: 4096, to: 4097 },
    ]);
  });

  for (const at of [1, 4094, 4095, 4096, 4097, 8191, 8192, 9999, 10_000]) {
    it(`compact at ${at} of 10,000 sets the base, and later lookups, appends and truncations work`, () => {
      // Entry n has n bytes. Term 2 begins at entry 5,000, and entry 100 changes the configuration from ONE to TWO.
      const termOf = (index: number): number => (index < 5000 ? 1 : 2);
      const bytesThrough = (index: number): number => (index * (index + 1)) / 2;
      const log = logOf([]);
      for (let index = 1; index <= 10_000; index += 1) {
        log.append(term(termOf(index)), index, index === 100 ? TWO : null);
      }

      log.compact(logIndex(at));
      expect(log.base).to.deep.equal({ index: at, term: termOf(at), configuration: at < 100 ? ONE : TWO });
      expect(log.configuration).to.equal(TWO);
      expect(log.termAt(logIndex(at - 1))).to.equal(null);

      log.append(term(3), 77, null);
      expect(log.sizeAt(logIndex(10_001))).to.equal(77);
      if (at < 10_000) expect(log.sizeAt(logIndex(at + 1))).to.equal(at + 1);
      const bytesLeft = bytesThrough(10_000) - bytesThrough(at) + 77;
      expect(log.bytesIn(logIndex(at + 1), logIndex(10_002))).to.equal(bytesLeft);
      // No entry has term 0, so the search ends below the base.
      expect(log.lastAtOrBelow(logIndex(10_001), term(0))).to.equal(at - 1);

      log.truncate(logIndex(at + 1));
      expect(log.lastIndex).to.equal(at);
      expect(log.lastTerm).to.equal(termOf(at));
    });
  }

  it("reset replaces the whole log with a base (R23)", () => {
    const log = logOf([1, 1, 2]);
    log.reset({ index: logIndex(4095), term: term(5), configuration: TWO });
    expect(log.base.index).to.equal(4095);
    expect(log.lastIndex).to.equal(4095);
    expect(log.lastTerm).to.equal(5);
    expect(log.configurationIndex).to.equal(4095);
    log.append(term(6), 10, null);
    expect(log.sizeAt(logIndex(4096))).to.equal(10);
    expect(log.termAt(logIndex(4096))).to.equal(6);
  });

  it("the latest configuration applies, and truncating it restores the previous one (R21)", () => {
    const log = logOf([1]);
    log.append(term(1), 10, TWO);
    log.append(term(2), 10, null);
    log.append(term(2), 10, THREE);
    expect(log.configuration).to.equal(THREE);
    expect(log.configurationIndex).to.equal(4);
    log.truncate(logIndex(4));
    expect(log.configuration).to.equal(TWO);
    log.truncate(logIndex(2));
    expect(log.configuration).to.equal(ONE);
    expect(log.configurationIndex).to.equal(0);
  });

  it("endWithin stops at the byte limit, but includes a first entry that exceeds it", () => {
    const log = logOf([]);
    for (const bytes of [10, 10, 100, 10]) log.append(term(1), bytes, null);
    expect(log.endWithin(logIndex(1), 25)).to.equal(3);
    expect(log.endWithin(logIndex(3), 25)).to.equal(4);
    expect(log.endWithin(logIndex(4), 25)).to.equal(5);
    expect(log.endWithin(logIndex(5), 25)).to.equal(5);
  });

  it("shapes and appendShapes copy terms, sizes and configurations to another log", () => {
    const log = logOf([1, 1]);
    log.append(term(2), 77, TWO);
    log.append(term(2), 10, null);
    const copy = logOf([1]);
    copy.appendShapes(log.shapes(logIndex(1), logIndex(5)), logIndex(2));
    expect(termsOf(copy)).to.deep.equal([1, 1, 2, 2]);
    expect(copy.sizeAt(logIndex(3))).to.equal(77);
    expect(copy.configuration).to.equal(TWO);
    expect(copy.configurationIndex).to.equal(3);
  });

  it("lastAtOrBelow finds the last entry with at most the given index and term (R13)", () => {
    const log = logOf([1, 1, 4, 4, 4, 6]);
    const find = (max: { index: number; term: number }): number =>
      log.lastAtOrBelow(logIndex(max.index), term(max.term));
    expect(find({ index: 6, term: 6 })).to.equal(6);
    expect(find({ index: 6, term: 5 })).to.equal(5);
    expect(find({ index: 6, term: 3 })).to.equal(2);
    expect(find({ index: 99, term: 1 })).to.equal(2);
    expect(find({ index: 6, term: 0 })).to.equal(0);
  });
});
