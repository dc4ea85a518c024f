import { expect } from "chai";
import { until } from "@raftkv/kit";
import { nextTurn } from "../../dist/bytes/turns.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { RecordingDisk } from "../support/recording-disk.js";

/** Counts what the collection does between its last removal and a merge. */
class CountingDisk extends RecordingDisk {
  openScans = 0;
  mergesBegun = 0;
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
        return database.repackedChanges(...args);
      },
    };
  };
}

const PUTS = 60;
const OPERATIONS: readonly Operation[] = [
  ...Array.from({ length: PUTS }, (_, i): Operation => ({
    kind: "put",
    key: Buffer.from(`key-${i % 2}`),
    value: Buffer.alloc(10_000, "v"),
  })),
  { kind: "compact", behind: 0 },
];

describe("The merge of what the collection removed (S8)", () => {
  afterEach(removeDirectories);

  it("begins although every run of the collection is followed by another", async () => {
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

  for (const openedAt of [[PUTS], [1], [PUTS / 2, PUTS]]) {
    it(`begins only when the snapshots at ${openedAt.join(" and ")} are closed`, async () => {
      const disk = new CountingDisk();
      // With this answer at once, a merge that is due begins in the turn in which the collection closes its scan.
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
