import { expect } from "chai";
import { logIndex, serverId, term } from "../../dist/core/index.js";
import type { LogBase, Proposal } from "../../dist/core/index.js";
import { LogShape } from "../../dist/core/log-shape.js";
import { Outbox } from "../../dist/core/outbox.js";
import { configurationOf } from "./support/cluster.js";

function baseAt(index: number, inTerm: number): LogBase {
  return { index: logIndex(index), term: term(inTerm), configuration: configurationOf(["a", "b", "c"]) };
}

describe("several writes under way (R15)", () => {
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

  beforeEach(() => {
    log = new LogShape(baseAt(0, 0));
    outbox = new Outbox(logIndex(0));
    for (let write = 1; write <= 3; write += 1) writeTwo(1);
  });

  for (const [from, expected] of [
    [1, [0, 0, 0, 2]],
    [2, [1, 1, 1, 3]],
    [4, [2, 3, 3, 5]],
  ] as const) {
    it(`none of them counts for entries that were overwritten from ${from} on`, () => {
      log.truncate(logIndex(from));
      outbox.truncated(logIndex(from));
      writeTwo(2);
      expect(durableAfterEach()).to.deep.equal(expected);
    });
  }

  for (const index of [1, 3, 9]) {
    it(`none of them counts once a snapshot at ${index} has replaced the log (R23)`, () => {
      log.reset(baseAt(index, 2));
      outbox.replaced(log.base);
      outbox.takeWrite(log);
      expect(durableAfterEach()).to.deep.equal([0, 0, 0, index]);
    });
  }

  it("those that complete together tell the newest term and vote among them, and nothing of the next (R1)", () => {
    const vote = (inTerm: number, votedFor: string): void => {
      outbox.saveHardState(term(inTerm), serverId(votedFor));
      outbox.takeWrite(log);
    };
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
