// The log's files are append-only, so an overwritten entry has several versions on disk. `entries(from, to, term)`
// makes the entries [from, to), and `names` prints entries as "term/index".
import { expect } from "chai";
import { groupId, logIndex } from "raft-ts";
import type { Frame, LogBatch, LogWriter } from "raft-ts";
import { until } from "@raftkv/kit";
import { SimulatedDisk } from "./simulated-disk.js";
import {
  base,
  batch,
  commit,
  durable,
  entries,
  GROUP,
  hardState,
  names,
  openLog,
  readAll,
} from "./support.js";

/** Without a memtable every read goes to the disk, which still holds the overwritten versions. */
function open(disk: SimulatedDisk): Promise<LogWriter> {
  return openLog({ fileSystem: disk.mount(), enableMemtable: false });
}

function read(log: LogWriter, from: number, to: number): Promise<Frame[]> {
  return log.read(GROUP, { from: logIndex(from), to: logIndex(to) }, { maxBytes: 1_000_000 });
}

/** Appends that follow entries 1 to 3 of term 1, and the log that they leave. */
const OVERWRITES: readonly { what: string; appends: readonly LogBatch[]; left: readonly string[] }[] = [
  {
    what: "two versions",
    appends: [batch(entries(4, 7, 1)), batch(entries(5, 7, 2))],
    left: ["1/1", "1/2", "1/3", "1/4", "2/5", "2/6"],
  },
  {
    what: "three versions of the last entry",
    appends: [batch(entries(4, 5, 1)), batch(entries(4, 5, 2)), batch(entries(4, 5, 3))],
    left: ["1/1", "1/2", "1/3", "3/4"],
  },
  {
    what: "a later version that reaches further back",
    appends: [batch(entries(3, 6, 2)), batch(entries(5, 7, 3)), batch(entries(2, 6, 4))],
    left: ["1/1", "4/2", "4/3", "4/4", "4/5"],
  },
  {
    what: "versions that come with a vote and a base",
    appends: [
      batch(entries(4, 7, 2), { hardState: hardState(2, "b"), base: base(1, 1) }),
      batch(entries(5, 7, 3), { hardState: hardState(3, "c"), base: base(2, 1) }),
      batch(entries(6, 7, 4)),
    ],
    left: ["1/3", "2/4", "3/5", "4/6"],
  },
];

describe("several versions of an entry in one batch (W2)", () => {
  /** Writes the appends as one batch, and reads the log from each entry on, before and after a restart. */
  async function expectLeft(
    disk: SimulatedDisk,
    log: LogWriter,
    appends: readonly LogBatch[],
    left: readonly string[],
  ): Promise<void> {
    const { batches } = log.stats();
    await Promise.all(appends.map((append) => durable(log, log.append(append))));
    expect(log.stats().batches, "the appends are one batch").to.equal(batches + 1);
    const expectReads = async (from: LogWriter, when: string): Promise<void> => {
      for (const maxBytes of [1, 1_000_000])
        expect(names(await readAll(from, GROUP, maxBytes)), when).to.deep.equal(left);
      await from.close();
    };
    await expectReads(log, "as it was written");
    await expectReads(await open(disk), "as it was recovered");
  }

  for (const { what, appends, left } of OVERWRITES) {
    it(`a read returns the latest version: ${what}`, async () => {
      const disk = new SimulatedDisk();
      const log = await open(disk);
      await commit(log, batch(entries(1, 4)));
      await expectLeft(disk, log, appends, left);
    });

    it(`a read returns the latest version if the batch starts a segment of three groups: ${what}`, async () => {
      const disk = new SimulatedDisk();
      const log = await open(disk);
      await commit(log, batch(entries(1, 4)));
      await commit(log, batch(entries(1, 2, 1, 40, groupId(2))));
      // This entry leaves less room in the segment than the appends need.
      await commit(log, batch(entries(1, 2, 1, 16_384 - log.stats().bytes - 200, groupId(3))));
      expect(log.stats().segments).to.equal(1);
      await expectLeft(disk, log, appends, left);
      const first = appends[0]?.entries[0]?.bytes ?? "";
      expect(disk.contents(disk.files()[1] ?? "").includes(first), "in the second segment").to.equal(true);
    });
  }
});

describe("several overwrites that are not on disk yet (R15)", () => {
  for (const [first, second] of [
    [4, 7],
    [7, 4],
    [5, 5],
  ] as const) {
    it(`a read returns no old version during overwrites from index ${first} and then from ${second}`, async () => {
      const disk = new SimulatedDisk();
      const log = await open(disk);
      await commit(log, batch(entries(1, 9)));
      disk.holdSyncs = true;
      const earlier = log.append(batch(entries(9, 11)));
      await until("an earlier append is being synced", () => disk.heldSyncs === 1);
      log.append(batch(entries(first, 11, 2)));
      log.append(batch(entries(second, 11, 3)));
      const lowest = Math.min(first, second);
      const expectReadable = async (when: string): Promise<void> => {
        expect(names(await read(log, 1, 11)), when).to.deep.equal(names(entries(1, lowest)));
        expect(log.stats().groups[0]?.durableIndex, when).to.equal(lowest - 1);
      };
      await expectReadable("while they are queued");
      disk.held.shift()?.();
      await durable(log, earlier);
      await expectReadable("once the append before them is durable");
      const waiting = read(log, lowest, 11);
      disk.releaseSyncs();
      expect(names(await waiting)).to.deep.equal(
        names([...entries(lowest, second, 2), ...entries(second, 11, 3)]),
      );
      await log.close();
    });
  }

  it("a read in progress restarts after every overwrite, not only after the log's first", async () => {
    const log = await open(new SimulatedDisk());
    await commit(log, batch(entries(1, 11)));
    for (const inTerm of [2, 3, 4]) {
      const reading = read(log, 5, 11);
      log.append(batch(entries(5, 11, inTerm)));
      expect(names(await reading)).to.deep.equal(names(entries(5, 11, inTerm)));
    }
    await log.close();
  });
});
