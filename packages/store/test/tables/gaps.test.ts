// A gap is a key range in which the sorted tables have only deleted keys. Scans jump over the gaps that are known.

import { byTier, itLong, until } from "@raftkv/kit";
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

const EVERY_KEY = { start: Buffer.alloc(0), end: null };
/** Each odd key is the immediate successor of the one before it. */
const keyOf = (at: number): Buffer =>
  Buffer.from(`lock/${String(at >> 1).padStart(30, "0")}${at % 2 === 0 ? "" : "\0"}`);

/** Returns a transaction that puts or deletes `count` consecutive keys. */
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
      return Object.assign(scan, { advance: () => ((this.#steps += 1), advance()) });
    };
    return (this.database = database);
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
    const [directory, disk] = [await makeDirectory(), new CountingDisk()];
    const log = [
      change("put", 0, 20_000),
      change("delete", 0, 20_000),
      change("put", 5_000, 1),
      change("put", 12_000, 3),
    ];
    let store = await openWithGroup(directory, {}, disk);
    const flush = (index: number): Promise<unknown> =>
      applyTo(store, log, index).then(() => store.checkpoint(durableNow));
    await flush(1);
    await flush(2);
    await until("the gap is found", () => disk.isOneGap());
    await store.close();
    store = await openWithGroup(directory, {}, disk);
    await until("the gap is found again", () => disk.isOneGap());
    await flush(3);
    await flush(4);
    for (const order of ["ascending", "descending"] as const)
      expect(await disk.stepsOf(store, order)).to.be.within(4, 30);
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

  itLong("S21: matches the model at any revision, during flushes, merges and garbage collection", () =>
    withSeeds(byTier(2, 6), async (random) => {
      const store = await openWithGroup(await makeDirectory());
      const [model, log, running] = [new Model(), [] as Operation[], [] as Promise<unknown>[]];
      for (let step = 0; step < 120; step++) {
        const [from, dice] = [random.below(1_000), random.fraction()];
        if (step === 0) log.push(change("put", 0, 1_000));
        else if (dice < 0.02) log.push({ kind: "compact", behind: random.below(20) });
        else if (dice < 0.6) log.push(change("put", from, random.pick([1, 1, 2, 100])));
        else log.push(change("delete", Math.max(0, from - 200), 500));
        model.apply(log.at(-1) as Operation);
        await applyTo(store, log, log.length);
        if (random.chance(0.4)) running.push(store.checkpoint(durableNow));
        for (let reads = 0; reads < 3; reads++) {
          const start = random.pick([0, from, random.below(1_000)]);
          const query = {
            range: { start: keyOf(start), end: random.chance(0.5) ? null : keyOf(start + random.below(800)) },
            order: random.pick(["ascending", "descending"] as const),
            limit: random.pick([0, 0, 1, 5]),
            revision: Math.max(
              1,
              store.compactionFloor,
              store.revision - random.pick([0, 0, random.below(12)]),
            ),
          };
          const shown = (entries: readonly { key: Uint8Array; modRevision: number }[]): string =>
            entries
              .map(({ key, modRevision }) => `${Buffer.from(key).toString().slice(-5)}@${modRevision}`)
              .join();
          const expected = shown(model.range(query).slice(0, query.limit || Infinity));
          running.push(store.range(query).then(({ entries }) => expect(shown(entries)).to.equal(expected)));
        }
        if (random.chance(0.7)) await Promise.all(running.splice(0));
      }
      await Promise.all(running);
      await store.close();
    }),
  );
});
