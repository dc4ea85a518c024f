// `Shipper` copies a leader's log to the backup, and `shipped` is the index after which it continues. A new leader
// first "adopts" the existing backup.
import { codeOf, standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { BackupError } from "../../../dist/backup/errors.js";
import { Shipper } from "../../../dist/backup/ship/shipper.js";
import { VERSION } from "../../../dist/base/version.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

const DAY_MS = 24 * 3_600_000;
const LAST_LOG = { name: "log/last", first: 5, index: 7, revision: 7, timeMs: 0, bytes: 1, id: "" };
const NO_SNAPSHOT = { snapshot: null, hasSnapshots: false, logBytes: 0, lastLog: null, highestIndex: 0 };

/** What a leader finds in the backup. An index of 0 means that there is none. */
interface Found {
  /** The last restorable index. */
  readonly end: number;
  /** The highest index in any object, which lies beyond `end` if there is a gap. */
  readonly highestIndex?: number;
  readonly lastLog?: typeof LAST_LOG;
}

/**
 * Returns the shipper of a leader in term 2 that has committed 11 entries, applied 10, and compacted those up to
 * `base`. Every object that it reads from the backup has the entries 5 to 7.
 */
function leader({ base = 3 } = {}) {
  const group = {
    term: 2,
    leads: true,
    appliedIndex: 10,
    status: { commitIndex: 11, base: { index: base } },
    time: { nowMs: () => DAY_MS, hasAgreed: true },
    readByMajority: (read: { granted(): void; refused(): void }) => read.granted(),
  };
  const machine = { calendar: { originMs: 100 }, logTimeMs: 0, settings: { leaseBase: 0 } };
  const written: Buffer[] = [];
  const folder = {
    neighbours: async (): Promise<string[]> => [],
    read: async () => encodedEntries(5, 7),
    write: async (_: string, pieces: readonly Uint8Array[]) => void written.push(Buffer.concat(pieces)),
  };
  const log = logInMemory([encodedEntries(1, 11)], { base });
  const shipper = new Shipper(folder, standIn({ group, log, store: {}, data: { replica: { machine } } }));
  const adopt = ({ end, highestIndex = end, lastLog }: Found) =>
    shipper.adopt({
      ...NO_SNAPSHOT,
      end: end === 0 ? null : { ...LAST_LOG, index: end },
      highestIndex,
      lastLog: lastLog ?? null,
    });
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
    expect(shipper.nowMs()).to.equal(5_000 + 30);
    machine.logTimeMs = 6_000;
    expect(shipper.nowMs()).to.equal(machine.calendar.originMs + 6_000);
  });

  it("begins with the first snapshot's last entry, if the log still has it", () => {
    for (const { snapshotIndex, shipped } of [
      { snapshotIndex: 2, shipped: 2 },
      { snapshotIndex: 3, shipped: 3 },
      { snapshotIndex: 4, shipped: 3 },
      { snapshotIndex: 7, shipped: 6 },
    ]) {
      const { shipper } = leader({ base: 3 });
      shipper.beginAt(snapshotIndex);
      // A later snapshot changes nothing.
      shipper.beginAt(9);
      expect(shipper.shipped).to.equal(shipped);
    }
  });

  it("continues at the restorable end, or else at the highest index, if the log reaches back so far", async () => {
    for (const { base, end, highestIndex, shipped } of [
      { base: 0, end: 0, highestIndex: 0, shipped: null },
      { base: 0, end: 0, highestIndex: 1, shipped: 1 },
      { base: 3, end: 3, highestIndex: 10, shipped: 3 },
      { base: 3, end: 2, highestIndex: 7, shipped: 7 },
      { base: 3, end: 2, highestIndex: 2, shipped: null },
    ]) {
      const { adopt, shipper } = leader({ base });
      expect(await adopt({ end, highestIndex })).to.equal(true);
      expect(shipper.shipped).to.equal(shipped);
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
      expect(await adopt({ end: 7 })).to.equal(false);
      expect(shipper.shipped).to.equal(null);
    }
  });

  it("waits for committed entries, and refuses a backup that reaches beyond them (B3)", async () => {
    expect(await leader().adopt({ end: 11 })).to.equal(false);
    expect(await codeOf(leader().adopt({ end: 12 }))).to.equal("BACKUP_DIVERGED");
  });

  it("refuses a backup whose last object differs from the log (B3)", async () => {
    expect(await leader().adopt({ end: 7, lastLog: LAST_LOG })).to.equal(true);
    const { adopt, folder } = leader({ base: 6 });
    folder.read = async () => encodedEntries(5, 7, Buffer.from("other"));
    expect(await codeOf(adopt({ end: 7, lastLog: LAST_LOG }))).to.equal("BACKUP_DIVERGED");
  });

  it("starts beside another cluster's backup only if it continues another's data", async () => {
    const { adopt, folder, machine } = leader();
    folder.neighbours = async () => ["other"];
    expect(await codeOf(adopt({ end: 0 }))).to.equal("BACKUP_EXISTS");
    expect(await adopt({ end: 7 })).to.equal(true);
    // A nonzero `leaseBase` marks a cluster that continues another's data, such as a restored one (F12).
    machine.settings.leaseBase = 1;
    expect(await adopt({ end: 0 })).to.equal(true);
  });

  it("ships a damaged object's entries again if it still has them (B2)", async () => {
    for (const { base, isDamaged, shipped } of [
      { base: 5, isDamaged: true, shipped: 5 },
      { base: 6, isDamaged: true, shipped: 7 },
      { base: 5, isDamaged: false, shipped: 7 },
    ]) {
      const { adopt, folder, shipper } = leader({ base });
      if (isDamaged) folder.read = () => Promise.reject(new BackupError("BACKUP_DAMAGED", "damaged"));
      await adopt({ end: 7, lastLog: LAST_LOG });
      expect(shipper.shipped).to.equal(shipped);
    }
  });

  it("ships the applied entries, and repeats the last shipped one unless it is compacted (B1, B2)", async () => {
    for (const { shipped, first } of [
      { shipped: 3, first: 4 },
      { shipped: 4, first: 4 },
      { shipped: 9, first: 9 },
    ]) {
      const { shipper, written } = leader({ base: 3 });
      const stored: object[] = [];
      shipper.shipped = shipped;
      await shipper.ship({ applied: { index: 10 }, revision: 8 }, (object) => stored.push(object));
      expect(written).to.deep.equal([encodedEntries(first, 10)]);
      expect(stored[0]).to.include({ first, index: 10, revision: 8, timeMs: DAY_MS });
    }
  });

  it("ships a switch of formats apart, without a revision (B2)", async () => {
    const { machine, shipper } = leader();
    Object.assign(machine, { formatSwitch: { index: 7, revision: 5 } });
    shipper.shipped = 4;
    const stored: string[] = [];
    await shipper.ship({ applied: { index: 10 }, revision: 8 }, ({ first, index, revision }) =>
      stored.push(`${first}-${index} ${revision}`),
    );
    expect(stored).to.deep.equal(["4-6 0", "6-7 0", "7-10 8"]);
  });

  it("needs a new beginning only if compaction took an unshipped entry", async () => {
    // The log is compacted up to 5, which the group's status may not show yet.
    for (const { shownBase, shippedBefore, shippedAfter } of [
      { shownBase: 5, shippedBefore: 4, shippedAfter: null },
      { shownBase: 4, shippedBefore: 4, shippedAfter: null },
      { shownBase: 4, shippedBefore: 5, shippedAfter: 5 },
    ]) {
      const { group, shipper } = leader({ base: 5 });
      group.status.base.index = shownBase;
      shipper.shipped = shippedBefore;
      await shipper.ship({ applied: { index: 10 }, revision: 8 }, () => expect.fail("nothing can be stored"));
      expect(shipper.shipped).to.equal(shippedAfter);
    }
  });

  describe("whySnapshot", () => {
    const MUCH_BYTES = 256 * 1024 * 1024;

    /** Returns the reason for a new snapshot. Each default is just short of being one, at the time `DAY_MS`. */
    function reasonWith({ view = {}, snapshot = {}, keepMs = 7 * DAY_MS, isShipping = true }) {
      const { shipper } = leader({ base: 3 });
      shipper.shipped = isShipping ? 3 : null;
      const lastSnapshot = { ...LAST_LOG, index: 3, version: VERSION, bytes: 1, timeMs: 1, ...snapshot };
      const found = {
        ...NO_SNAPSHOT,
        end: { ...LAST_LOG, index: 3 },
        logBytes: MUCH_BYTES,
        snapshot: lastSnapshot,
        ...view,
      };
      const firstUndamagedIndex = 3;
      return shipper.whySnapshot(found, keepMs, firstUndamagedIndex);
    }

    it("gives no reason just short of every condition", () => {
      expect(reasonWith({})).to.equal(null);
    });

    it("asks for a snapshot if the backup cannot be restored or continued", () => {
      expect(reasonWith({ view: { snapshot: null } })).to.include("none");
      expect(reasonWith({ view: { end: null } })).to.include("none");
      expect(reasonWith({ isShipping: false })).to.include("gone");
      expect(reasonWith({ view: { end: { index: 2 } } })).to.include("gone");
      expect(reasonWith({ snapshot: { index: 2 } })).to.include("damaged");
    });

    it("asks for a snapshot if another version took the last one", () => {
      expect(reasonWith({ snapshot: { version: "0.0.1" } })).to.include("0.0.1");
    });

    it("asks for a snapshot once the log exceeds both 256 MiB and the last snapshot", () => {
      const view = { logBytes: MUCH_BYTES + 1 };
      expect(reasonWith({ view })).to.include("much");
      expect(reasonWith({ view, snapshot: { bytes: MUCH_BYTES + 1 } })).to.equal(null);
    });

    it("asks for a snapshot after a day or the retention, unless the last one has all applied entries", () => {
      expect(reasonWith({ snapshot: { timeMs: 0 } })).to.include("old");
      expect(reasonWith({ keepMs: 1_000 })).to.include("old");
      expect(reasonWith({ snapshot: { timeMs: 0, index: 10 } })).to.equal(null);
    });
  });
});
