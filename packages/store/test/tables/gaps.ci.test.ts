// A gap is a key range in which the sorted tables have only deleted keys. Scans jump over the gaps that are known.

import { byTier, until } from "@raftkv/kit";
import { expect } from "chai";
import type { Database } from "../../dist/disk/database.js";
import { REAL_DISK } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";
import { ALL_LATEST } from "../../dist/record/record-keys.js";
import type { Store } from "../../dist/store.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, openWithGroup } from "../support/log.js";
import { Model } from "../support/model.js";
import type { Operation } from "../support/model.js";
import { withSeeds } from "../support/random.js";
import type { Random } from "../support/random.js";

const EVERY_KEY = { start: Buffer.alloc(0), end: null };
/** Keys 0 and 1 are "lock/0…0" and "lock/0…0\0", and so on: each odd key immediately follows the one before it. */
const keyOf = (at: number): Buffer =>
  Buffer.from(`lock/${String(at >> 1).padStart(30, "0")}${at % 2 === 0 ? "" : "\0"}`);

/** Returns a transaction that puts or deletes the keys numbered [from, from + count). */
function change(kind: "put" | "delete", from: number, count: number): Operation {
  return {
    kind: "txn",
    operations: Array.from({ length: count }, (_, at) => ({
      kind,
      key: keyOf(from + at),
      value: Buffer.from("v"),
    })),
  };
}

/** Draws a rare compaction, a put of a few keys from `near` on, or a deletion of 500 keys around it. */
function randomOperation(random: Random, near: number, dice: number): Operation {
  if (dice < 0.02) return { kind: "compact", behind: random.below(20) };
  if (dice < 0.6) return change("put", near, random.pick([1, 1, 2, 100]));
  return change("delete", Math.max(0, near - 200), 500);
}

/** Draws a range that often starts at the key `near`, at the current revision or at a recent one. */
function randomQuery(random: Random, near: number, store: Store) {
  const start = random.pick([0, near, random.below(1_000)]);
  const end = random.chance(0.5) ? null : keyOf(start + random.below(800));
  const order = random.pick(["ascending", "descending"] as const);
  const limit = random.pick([0, 0, 1, 5]);
  const behind = random.pick([0, 0, random.below(12)]);
  const revision = Math.max(1, store.compactionFloor, store.revision - behind);
  return { range: { start: keyOf(start), end }, order, limit, revision };
}

/** Shortens a result to the last characters of each key and its revision. */
function summaryOf(entries: readonly { key: Uint8Array; modRevision: number }[]): string {
  return entries
    .map(({ key, modRevision }) => `${Buffer.from(key).toString().slice(-5)}@${modRevision}`)
    .join();
}

/** Counts the entries of the tables that ranges step over. */
class CountingDisk implements StoreDisk {
  readonly fileSystem = REAL_DISK.fileSystem;
  database: Database | null = null;
  #steps = 0;

  readonly openDatabase: StoreDisk["openDatabase"] = async (...args) => {
    const database = await REAL_DISK.openDatabase(...args);
    const latest = database.latest.bind(database);
    database.latest = (options) => {
      const scan = latest(options);
      const advance = scan.advance.bind(scan);
      const countedAdvance = () => {
        this.#steps += 1;
        return advance();
      };
      return Object.assign(scan, { advance: countedAdvance });
    };
    this.database = database;
    return database;
  };

  async stepsOf(store: Store, order: "ascending" | "descending"): Promise<number> {
    this.#steps = 0;
    await store.range({ range: EVERY_KEY, order });
    return this.#steps;
  }

  /** Returns true if one known gap covers all keys. It reads at most one entry, so it cannot discover a gap itself. */
  async isOneGap(): Promise<boolean> {
    const scan = (this.database as Database).latest({
      ...ALL_LATEST,
      reverse: false,
      isLong: false,
      liveAt: Infinity,
    });
    await scan.load();
    await scan.close();
    return scan.current === null;
  }
}

describe("A range over deleted keys", () => {
  afterEach(removeDirectories);

  it("S21: visits few of them, even on the first read, after a restart, and between new keys", async () => {
    const directory = await makeDirectory();
    const disk = new CountingDisk();
    const log: Operation[] = [];
    const flush = async (store: Store, operation: Operation): Promise<void> => {
      log.push(operation);
      await applyTo(store, log, log.length);
      await store.checkpoint(durableNow);
    };

    const first = await openWithGroup(directory, {}, disk);
    await flush(first, change("put", 0, 20_000));
    await flush(first, change("delete", 0, 20_000));
    await until("the gap is found", () => disk.isOneGap());
    await first.close();

    const store = await openWithGroup(directory, {}, disk);
    await until("the gap is found again", () => disk.isOneGap());
    await flush(store, change("put", 5_000, 1));
    await flush(store, change("put", 12_000, 3));
    const liveKeys = 1 + 3;
    expect(await disk.stepsOf(store, "ascending")).to.be.within(liveKeys, 30);
    expect(await disk.stepsOf(store, "descending")).to.be.within(liveKeys, 30);
    await store.close();
  });

  it("S21: triggers a flush if it keeps visiting deletions in the memtable", async () => {
    const disk = new CountingDisk();
    const store = await openWithGroup(await makeDirectory(), {}, disk);
    await applyTo(store, [change("put", 0, 5_000), change("delete", 0, 5_000)], 2);
    for (let reads = 0; reads < 110; reads++) await store.range({ range: EVERY_KEY });
    await until("the tables have them", () => disk.database?.latestRevision === 2);
    await store.close();
  });

  it("S21: matches the model at any revision, during flushes, merges and garbage collection", () =>
    withSeeds(byTier(2, 6), async (random) => {
      const store = await openWithGroup(await makeDirectory());
      const model = new Model();
      const log: Operation[] = [];
      // Checkpoints and reads are not awaited at once, so that they overlap with later steps.
      const running: Promise<unknown>[] = [];
      for (let step = 0; step < 120; step++) {
        const near = random.below(1_000);
        const dice = random.fraction();
        const operation = step === 0 ? change("put", 0, 1_000) : randomOperation(random, near, dice);
        log.push(operation);
        model.apply(operation);
        await applyTo(store, log, log.length);
        if (random.chance(0.4)) running.push(store.checkpoint(durableNow));

        for (let reads = 0; reads < 3; reads++) {
          const query = randomQuery(random, near, store);
          const expected = summaryOf(model.range(query).slice(0, query.limit || Infinity));
          running.push(
            store.range(query).then(({ entries }) => expect(summaryOf(entries)).to.equal(expected)),
          );
        }
        if (random.chance(0.7)) await Promise.all(running.splice(0));
      }
      await Promise.all(running);
      await store.close();
    }));
});
