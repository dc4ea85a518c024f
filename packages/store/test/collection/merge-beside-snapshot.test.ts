import { expect } from "chai";
import { until } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { revisionOfChange } from "../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { RecordingDisk } from "../support/recording-disk.js";

/** Counts the collector's open scans, and its merges (manual LevelDB compactions, which free the disk space). */
class CountingDisk extends RecordingDisk {
  openScans = 0;
  mergesBegun = 0;
  mergedUpTo = 0;
  beforeScanEnds = (): Promise<void> => Promise.resolve();

  override readonly openDatabase: RecordingDisk["openDatabase"] = async (location, options) => {
    const database = await this.openRecorded(location, options);
    return {
      ...database,
      storedChanges: (range) => {
        const scan = database.storedChanges(range);
        this.openScans += 1;
        return {
          nextv: (count) => scan.nextv(count),
          close: async () => {
            await this.beforeScanEnds();
            await scan.close();
            this.openScans -= 1;
          },
        };
      },
      repackedChanges: (...args) => {
        this.mergesBegun += 1;
        this.mergedUpTo = revisionOfChange(args[1]);
        return database.repackedChanges(...args);
      },
    };
  };
}

const PUTS = 60;
/** Overwrites two keys with large values and then compacts, which leaves enough garbage for a merge. */
const OPERATIONS: readonly Operation[] = [
  ...Array.from({ length: PUTS }, (_, i): Operation => ({
    kind: "put",
    key: Buffer.from(`key-${i % 2}`),
    value: Buffer.alloc(10_000, "v"),
  })),
  { kind: "compact", behind: 0 },
];

describe("Collector's merges (S8)", () => {
  afterEach(removeDirectories);

  it("a merge begins even if new garbage arrives before each collection run ends", async () => {
    const disk = new CountingDisk();
    const store = await openWithGroup(
      await makeDirectory(),
      { tableBytes: 16 * 1024 },
      { openDatabase: disk.openDatabase, fileSystem: disk.fileSystem },
    );
    const roundsMax = 12;
    const operations = Array.from({ length: roundsMax }, () => OPERATIONS).flat();
    let rounds = 0;
    disk.beforeScanEnds = async () => {
      if (disk.mergesBegun > 0 || rounds === roundsMax) return;
      rounds += 1;
      await applyTo(store, operations, rounds * OPERATIONS.length);
      await store.checkpoint(durableNow);
    };
    await disk.beforeScanEnds();
    await until("a merge begins", () => disk.mergesBegun > 0);
    await store.close();
    expect(rounds, "the rounds of writes before the first merge").to.be.below(roundsMax);
  });

  it("C29: a collector that loses ground says so, joins its merges, and frees the space", async () => {
    const disk = new CountingDisk();
    const store = await openWithGroup(
      await makeDirectory(),
      { tableBytes: 16 * 1024 },
      { openDatabase: disk.openDatabase, fileSystem: disk.fileSystem },
    );
    // Each run meets twice as much garbage as the last. A second checkpoint takes the clock out of the schedule.
    const rounds = [1, 3, 7, 15];
    const operations = Array.from({ length: 15 }, () => OPERATIONS).flat();
    const wasBehind: boolean[] = [];
    const writeRound = async (): Promise<void> => {
      const round = rounds.shift();
      if (round === undefined) return;
      await applyTo(store, operations, round * OPERATIONS.length);
      await store.checkpoint(durableNow);
      await store.checkpoint(durableNow);
      wasBehind.push(store.isCollectionBehind);
    };
    // The pin keeps the first run from beginning between the two checkpoints.
    const pin = store.hold(store.revision);
    await writeRound();
    disk.beforeScanEnds = writeRound;
    pin.release();
    await until("all is written", () => wasBehind.length === 4);
    await whenCollected(store);
    // LevelDB may free the space by itself, so only this shows that the count of merges is complete.
    await until("the merges reach the last round", () => disk.mergedUpTo > store.revision - PUTS);
    await until("the space is free", async () => (await store.sizes()).historyBytes < 1_000_000);
    await until("it keeps up again", () => !store.isCollectionBehind);
    await store.close();
    expect([wasBehind[1], wasBehind[3]]).to.deep.equal([false, true]);
    expect(disk.mergesBegun, "9 MB are 70 merges of the usual size").to.be.below(55);
  });

  for (const openedAt of [[PUTS], [1], [PUTS / 2, PUTS]]) {
    it(`a merge waits until the snapshots at index ${openedAt.join(" and ")} are closed`, async () => {
      const disk = new CountingDisk();
      // This answers without I/O, so a due merge begins in the event-loop turn in which the collector closes its scan.
      const freeBytes = (): Promise<number> => Promise.resolve(Number.MAX_SAFE_INTEGER);
      const store = await openWithGroup(
        await makeDirectory(),
        { tableBytes: 16 * 1024 },
        { openDatabase: disk.openDatabase, fileSystem: { ...disk.fileSystem, freeBytes } },
      );
      const snapshots = [];
      for (const index of openedAt) {
        await applyTo(store, OPERATIONS, index);
        snapshots.push(await store.openSnapshot());
      }
      await applyTo(store, OPERATIONS, OPERATIONS.length);
      await store.checkpoint(durableNow);
      await whenCollected(store);
      await until("the collection has closed its scan", () => disk.openScans === 0);
      for (const snapshot of snapshots) {
        await nextTurn();
        expect(disk.mergesBegun, "merges beside a snapshot").to.equal(0);
        await snapshot.close();
      }
      await until("a merge begins", () => disk.mergesBegun > 0);
      await store.close();
    });
  }
});
