import { expect } from "chai";
import { logIndex, serverId, term } from "../../dist/core/index.js";
import type { LogBase, Proposal } from "../../dist/core/index.js";
import { LogShape } from "../../dist/core/log-shape.js";
import { Outbox } from "../../dist/core/outbox.js";
import { configurationOf } from "./support/cluster.js";

function baseAt(index: number, inTerm: number): LogBase {
  return { index: logIndex(index), term: term(inTerm), configuration: configurationOf(["a", "b", "c"]) };
}

describe("Outbox with several pending writes (R15)", () => {
  let log: LogShape;
  let outbox: Outbox<Proposal>;

  /** Adds two entries, and hands them out as one write. */
  function writeTwo(inTerm: number): void {
    outbox.saveEntriesFrom(log.append(term(inTerm), 40, null));
    outbox.saveEntriesFrom(log.append(term(inTerm), 40, null));
    outbox.takeWrite(log);
  }

  /** Returns the durable index after each of the writes 1 to 4 completes. */
  function durableAfterEach(): number[] {
    return [1, 2, 3, 4].map((writeSeq) => {
      outbox.persisted(writeSeq);
      return outbox.durableIndex;
    });
  }

  // Each test starts with writes 1 to 3 pending. They hold entries 1 to 6, two each.
  beforeEach(() => {
    log = new LogShape(baseAt(0, 0));
    outbox = new Outbox(logIndex(0));
    for (let write = 1; write <= 3; write += 1) writeTwo(1);
  });

  // Write 4 replaces the entries from `from` on. `expected` is the durable index after each of the four writes.
  for (const [from, expected] of [
    [1, [0, 0, 0, 2]],
    [2, [1, 1, 1, 3]],
    [4, [2, 3, 3, 5]],
  ] as const) {
    it(`an earlier write does not make entries durable that were overwritten from index ${from} on`, () => {
      log.truncate(logIndex(from));
      outbox.truncated(logIndex(from));
      writeTwo(2);
      expect(durableAfterEach()).to.deep.equal(expected);
    });
  }

  for (const index of [1, 3, 9]) {
    it(`an earlier write makes nothing durable after a snapshot at ${index} has replaced the log (R23)`, () => {
      log.reset(baseAt(index, 2));
      outbox.replaced(log.base);
      outbox.takeWrite(log);
      expect(durableAfterEach()).to.deep.equal([0, 0, 0, index]);
    });
  }

  it("persisted returns the latest term and vote of the completed writes, ignoring later ones (R1)", () => {
    const vote = (inTerm: number, votedFor: string): void => {
      outbox.saveHardState(term(inTerm), serverId(votedFor));
      outbox.takeWrite(log);
    };
    // These are writes 4 to 8.
    vote(2, "b");
    vote(3, "c");
    writeTwo(3);
    vote(4, "a");
    writeTwo(4);
    expect(outbox.persisted(6)).to.deep.equal({ currentTerm: 3, votedFor: "c" });
    expect(outbox.durableIndex).to.equal(8);
    expect(outbox.persisted(8)).to.deep.equal({ currentTerm: 4, votedFor: "a" });
    expect(outbox.durableIndex).to.equal(10);
  });
});
