import { expect } from "chai";
import type { LogWriter, StorageWrite } from "raft-ts";
import { LogWrites } from "../../../dist/group/writes/log-writes.js";
import type { LogWritesOptions } from "../../../dist/group/writes/log-writes.js";

describe("LogWrites", () => {
  const write = { hardState: null, base: null, entries: [] } as unknown as StorageWrite;

  it("is stalled only if writes are pending and the disk has finished none for many ticks (W12)", () => {
    const waiting: ((error: Error | null) => void)[] = [];
    const log = {
      durability: { wait: (_seq: number, done: (error: Error | null) => void) => waiting.push(done) },
    };
    const writes = new LogWrites({
      log: log as unknown as LogWriter,
      onPersisted: () => undefined,
    } as unknown as LogWritesOptions);
    const ticks = (count: number): boolean => {
      for (let i = 0; i < count; i += 1) writes.tick();
      return writes.isStalled;
    };
    expect(ticks(1_000)).to.equal(false);
    writes.write(write);
    writes.write(write);
    expect(ticks(100)).to.equal(false);
    expect(ticks(1_000)).to.equal(true);
    waiting.shift()?.(null);
    expect(ticks(100), "it has done something").to.equal(false);
    expect(ticks(1_000), "and hangs in the second").to.equal(true);
    waiting.shift()?.(null);
    expect(ticks(1_000)).to.equal(false);
  });

  it("appends a vote or a new base even without entries, and nothing for an empty write (R1)", () => {
    const appended: object[] = [];
    const log = { append: (batch: object) => appended.push(batch), durability: { wait() {} } };
    const writes = new LogWrites({ log, bodies: { collect: () => [] } } as never);
    const [hardState, base] = [{ term: 2 }, { index: 10 }];
    for (const part of [{ hardState }, {}, { base }]) writes.write({ ...write, ...part } as never);
    expect(appended).to.have.length(2);
    expect(appended[0]).to.include({ hardState });
    expect(appended[1]).to.include({ base });
  });
});
