// `Shipper` copies a leader's log to the backup, and `shipped` is the index after which it continues. A new leader
// first "adopts" the existing backup, given its last restorable index, its highest index and its last log object.
import { codeOf, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { BackupError } from "../../../dist/backup/errors.js";
import { Shipper } from "../../../dist/backup/ship/shipper.js";
import { VERSION } from "../../../dist/base/version.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

const DAY_MS = 24 * 3_600_000;
const LAST_LOG = { name: "log/last", first: 5, index: 7 };

/** Returns the shipper of a leader that has applied 10 entries, and compacted those up to `base`. */
function leader(base = 3) {
  const group = {
    term: 2,
    leads: true,
    appliedIndex: 10,
    status: { commitIndex: 11, base: { index: base } },
    time: { nowMs: () => DAY_MS },
    readByMajority: (read: { granted(): void; refused(): void }) => read.granted(),
  };
  const machine = { calendar: { originMs: 100 }, logTimeMs: 0, settings: { leaseBase: 0 } };
  const written: Buffer[] = [];
  const folder = {
    neighbours: async (): Promise<string[]> => [],
    read: async () => encodedEntries(5, 7),
    write: async (_: string, pieces: Buffer[]) => written.push(Buffer.concat(pieces)),
  };
  const log = logInMemory([encodedEntries(1, 11)], { base });
  const shipper = new Shipper(
    folder as never,
    { group, log, store: {}, data: { replica: { machine } } } as never,
  );
  const adopt = (index: number, highestIndex = index, lastLog: object | null = null) =>
    shipper.adopt({ end: index === 0 ? null : { index }, highestIndex, lastLog } as never);
  return { adopt, folder, group, machine, shipper, written };
}

describe("Shipper", () => {
  const clock = stoppedClock();

  it("follows the cluster's time while it leads, then extrapolates, and never precedes an entry (B8)", () => {
    clock.nowMs = 10;
    const { group, machine, shipper } = leader();
    group.time.nowMs = () => 5_000;
    expect(shipper.nowMs()).to.equal(5_000);
    group.leads = false;
    clock.nowMs += 30;
    expect(shipper.nowMs()).to.equal(5_030);
    machine.logTimeMs = 6_000;
    expect(shipper.nowMs()).to.equal(6_100);
  });

  it("begins with the first snapshot's last entry, if the log still has it", () => {
    for (const [index, shipped] of [
      [2, 2],
      [3, 3],
      [4, 3],
      [7, 6],
    ] as const) {
      const { shipper } = leader();
      shipper.beginAt(index);
      shipper.beginAt(9);
      expect(shipper.shipped).to.equal(shipped);
    }
  });

  it("continues at the restorable end, or else at the highest index, if the log reaches back so far", async () => {
    for (const [base, end, highest, shipped] of [
      [0, 0, 0, null],
      [0, 0, 1, 1],
      [3, 3, 10, 3],
      [3, 2, 7, 7],
      [3, 2, 2, null],
    ] as const) {
      const { adopt, shipper } = leader(base);
      expect([await adopt(end, highest), shipper.shipped]).to.deep.equal([true, shipped]);
    }
  });

  it("adopts nothing unless a majority confirms that it leads in its own term", async () => {
    for (const change of [
      { leads: false },
      { term: 3 },
      { readByMajority: (read: { refused(): void }) => read.refused() },
    ]) {
      const { adopt, group, shipper } = leader();
      Object.assign(group, change);
      expect([await adopt(7), shipper.shipped]).to.deep.equal([false, null]);
    }
  });

  it("waits for committed entries, and refuses a backup that reaches beyond them (B3)", async () => {
    expect(await leader().adopt(11)).to.equal(false);
    expect(await codeOf(leader().adopt(12))).to.equal("BACKUP_DIVERGED");
  });

  it("refuses a backup whose last object differs from the log (B3)", async () => {
    expect(await leader().adopt(7, 7, LAST_LOG)).to.equal(true);
    const { adopt, folder } = leader(6);
    folder.read = async () => encodedEntries(5, 7, Buffer.from("other"));
    expect(await codeOf(adopt(7, 7, LAST_LOG))).to.equal("BACKUP_DIVERGED");
  });

  it("starts beside another cluster's backup only if it continues another's data", async () => {
    const { adopt, folder, machine } = leader();
    folder.neighbours = async () => ["other"];
    expect(await codeOf(adopt(0))).to.equal("BACKUP_EXISTS");
    expect(await adopt(7)).to.equal(true);
    // A nonzero `leaseBase` marks a cluster that continues another's data, such as a restored one (F12).
    machine.settings.leaseBase = 1;
    expect(await adopt(0)).to.equal(true);
  });

  it("ships a damaged object's entries again if it still has them (B2)", async () => {
    for (const [base, isDamaged, shipped] of [
      [5, true, 5],
      [6, true, 7],
      [5, false, 7],
    ] as const) {
      const { adopt, folder, shipper } = leader(base);
      if (isDamaged) folder.read = () => Promise.reject(new BackupError("BACKUP_DAMAGED", "damaged"));
      await adopt(7, 7, LAST_LOG);
      expect(shipper.shipped).to.equal(shipped);
    }
  });

  it("ships the applied entries, and repeats the last shipped one unless it is compacted (B1, B2)", async () => {
    for (const [shipped, first] of [
      [3, 4],
      [4, 4],
      [9, 9],
    ] as const) {
      const { shipper, written } = leader();
      const stored: object[] = [];
      shipper.shipped = shipped;
      await shipper.ship({ applied: { index: 10 }, revision: 8 } as never, (object) => stored.push(object));
      expect(written).to.deep.equal([encodedEntries(first, 10)]);
      expect(stored[0]).to.include({ first, index: 10, revision: 8, timeMs: DAY_MS });
    }
  });

  it("needs a new beginning only if compaction took an unshipped entry", async () => {
    // The log is compacted up to 5, which the group's status may not show yet.
    for (const [shownBase, before, after] of [
      [5, 4, null],
      [4, 4, null],
      [4, 5, 5],
    ] as const) {
      const { group, shipper } = leader(5);
      group.status.base.index = shownBase;
      shipper.shipped = before;
      await shipper.ship({ applied: { index: 10 } } as never, () => expect.fail("nothing can be stored"));
      expect(shipper.shipped).to.equal(after);
    }
  });

  it("gives a reason for a new snapshot exactly when one of its conditions is met", () => {
    const { shipper } = leader();
    const much = 256 * 1024 * 1024;
    // Each default is just short of being a reason. The final 3 says that damage makes earlier snapshots unusable.
    const why = (view: object, snapshot = {}, keepMs = 7 * DAY_MS) =>
      shipper.whySnapshot(
        {
          end: { index: 3 },
          logBytes: much,
          snapshot: { index: 3, version: VERSION, bytes: 1, timeMs: 1, ...snapshot },
          ...view,
        } as never,
        keepMs,
        3,
      );
    expect(why({})).to.include("gone");
    shipper.shipped = 3;
    expect(why({})).to.equal(null);
    expect(why({ snapshot: null })).to.include("none");
    expect(why({ end: null })).to.include("none");
    expect(why({ end: { index: 2 } })).to.include("gone");
    expect(why({}, { index: 2 })).to.include("damaged");
    expect(why({}, { version: "0.0.1" })).to.include("0.0.1");
    expect(why({ logBytes: much + 1 })).to.include("much");
    expect(why({ logBytes: much + 1 }, { bytes: much + 1 })).to.equal(null);
    expect(why({}, { timeMs: 0 })).to.include("old");
    expect(why({}, {}, 1_000)).to.include("old");
    expect(why({}, { timeMs: 0, index: 10 })).to.equal(null);
  });
});
