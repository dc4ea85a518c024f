import { expect } from "chai";
import { groupId, WalCorruptError } from "raft-ts";
import type { GroupId, LogWriter } from "raft-ts";
import { failure } from "@raftkv/kit";
import { LOSE_ALL, SimulatedDisk } from "./simulated-disk.js";
import { base, batch, commit, durable, entries, names, openLog, readAll } from "./support.js";

const GROUPS = [groupId(1), groupId(2), groupId(3)] as const;
const [ONE, TWO, THREE] = GROUPS;
const LAST = 20;

function open(disk: SimulatedDisk): Promise<LogWriter> {
  return openLog({ fileSystem: disk.mount(), segmentBytes: 4096, enableMemtable: false });
}

/** Registers the groups in order of id. Then each group, in `order`, fills a few segments with entries 1 to LAST. */
async function filled(disk: SimulatedDisk, order: readonly GroupId[]): Promise<LogWriter> {
  const log = await open(disk);
  for (const group of GROUPS) await commit(log, batch([], { group, base: base(0, 0) }));
  for (const group of order) {
    for (let index = 1; index <= LAST; index += 1)
      await commit(log, batch(entries(index, index + 1, 1, 400, group)));
  }
  return log;
}

describe("LogWriter with several Raft groups", () => {
  for (const order of [
    [ONE, TWO, THREE],
    [TWO, THREE, ONE],
    [THREE, ONE, TWO],
  ] as const) {
    const [oldest, middle, newest] = order;

    it(`deletes no segment until group ${oldest}, which has the oldest entries, is compacted (W5)`, async () => {
      const disk = new SimulatedDisk();
      const log = await filled(disk, order);
      expect(log.stats().pinnedBy).to.equal(oldest);
      expect(await log.compact(middle, base(LAST / 2, 1))).to.include({ segments: 0 });
      expect((await log.compact(oldest, base(LAST, 1))).segments).to.be.at.least(2);
      expect(log.stats().pinnedBy).to.equal(middle);
      disk.powerLoss(LOSE_ALL);
      const again = await open(disk);
      expect(names(await readAll(again, middle))).to.deep.equal(names(entries(LAST / 2 + 1, LAST + 1)));
      expect(names(await readAll(again, newest))).to.deep.equal(names(entries(1, LAST + 1)));
      await again.close();
    });

    it(`detects a missing first segment in which only group ${oldest} had entries (W5)`, async () => {
      const disk = new SimulatedDisk();
      await (await filled(disk, order)).close();
      disk.remove(disk.files()[0] ?? "");
      const error = await failure(open(disk));
      expect(error).to.be.instanceOf(WalCorruptError);
      expect(error.message).to.contain(`entries of group ${oldest} from 1 on`);
    });
  }

  it("deletes each segment once under concurrent compactions, and keeps those still needed (W5)", async () => {
    const disk = new SimulatedDisk();
    const log = await filled(disk, GROUPS);
    const before = log.stats().segments;
    const results = await Promise.all([
      log.compact(ONE, base(LAST, 1)),
      log.compact(TWO, base(LAST / 2, 1)),
      log.compact(TWO, base(LAST, 1)),
    ]);
    const deleted = results.reduce((sum, { segments }) => sum + segments, 0);
    const unlinks = disk.operations.filter((operation) => /^unlink .*\.wal$/.test(operation));
    expect(deleted).to.be.within(4, before - 2);
    expect([unlinks.length, new Set(unlinks).size]).to.deep.equal([deleted, deleted]);
    expect(names(await readAll(log, THREE))).to.deep.equal(names(entries(1, LAST + 1)));
    await log.close();
  });

  it("writes the appends of three groups as one batch, and reads back each group's own entries", async () => {
    const log = await open(new SimulatedDisk());
    const written = GROUPS.map((group) => entries(1, 2 + group, group, 40, group));
    const { batches } = log.stats();
    await Promise.all(written.map((frames) => durable(log, log.append(batch(frames)))));
    expect(log.stats().batches).to.equal(batches + 1);
    expect(log.stats().groups.map(({ durableIndex }) => durableIndex)).to.deep.equal([2, 3, 4]);
    for (const [at, group] of GROUPS.entries()) {
      const frames = await readAll(log, group);
      expect(frames.map(({ bytes }) => bytes)).to.deep.equal(written[at]?.map(({ bytes }) => bytes));
    }
    await log.close();
  });
});
