import { expect } from "chai";
import type { MutationBatch, Store, StoreOptions } from "@raftkv/store";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectContents } from "../support/expect-contents.js";
import { whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { Model, Operation } from "../support/model.js";
import type { Random } from "../support/random.js";
import { withSeeds } from "../support/random.js";

/** An index with this limit has one partition, which starts at 2 KiB. */
const ONE_PARTITION = { headerBytesMax: 30_000 };
const VALUE = Buffer.alloc(100, "v");
const EVERYTHING = { start: Buffer.alloc(0), end: null };

const plain = (number: number): Buffer => Buffer.from(`key-${number}`);
/** Returns a key in the form of a stream's chunk, which the store avoids adding to its in-memory index. */
const numbered = (number: number): Buffer => Buffer.from(`s\0${String(number).padStart(16, "0")}`);
const keysFrom = (from: number, count: number, keyOf = plain): Buffer[] =>
  Array.from({ length: count }, (_, at) => keyOf(from + at));
const indexBytes = async (store: Store): Promise<number> => (await store.sizes()).headerBytes;

/** Applies one log entry with the changes that `write` makes. */
async function applyEntry(store: Store, write: (batch: MutationBatch) => unknown): Promise<void> {
  const batch = store.beginBatch();
  batch.beginEntry(store.applied.index + 1, 1);
  write(batch);
  await store.applyMutationsRaft(batch);
}

const putAll = (store: Store, keys: readonly Buffer[], value = VALUE): Promise<void> =>
  applyEntry(store, (batch) => keys.map((key) => batch.put(key, value)));
const deleteAll = (store: Store, keys: readonly Buffer[]): Promise<void> =>
  applyEntry(store, (batch) => keys.map((key) => batch.delete(key)));

function drawChange(random: Random, keys: readonly Buffer[], putChance: number, text: string): Operation {
  const key = random.pick(keys);
  if (random.chance(putChance)) return { kind: "put", key, value: Buffer.alloc(100, text), lease: 0 };
  return { kind: "delete", key };
}

/** Compares the current contents with the model, and then each key at a random revision above the floor. */
async function expectReads(store: Store, model: Model, keys: Buffer[], random: Random): Promise<void> {
  await expectContents(store, model, random);
  for (const key of keys) {
    const revision = store.revision - random.below(store.revision - store.compactionFloor);
    expect(store.get(key, { revision })).to.deep.equal(model.get(key, revision));
  }
}

/** The stores to close after the test, with their directories. */
const opened = new Map<Store, string>();

async function open(options: Partial<StoreOptions> = {}, directory?: string): Promise<Store> {
  const path = directory ?? (await makeDirectory());
  const store = await openWithGroup(path, options);
  opened.set(store, path);
  return store;
}

async function reopen(store: Store, options: Partial<StoreOptions>): Promise<Store> {
  await store.close({ checkpoint: durableNow });
  return open(options, opened.get(store));
}

describe("Store's in-memory key index and value cache", () => {
  afterEach(async () => {
    for (const store of opened.keys()) await store.close();
    opened.clear();
    await removeDirectories();
  });

  it("S15: the index starts at 1 MiB, and hardly grows for 2,000 keys", async () => {
    const store = await open();
    expect(await store.sizes()).to.include({ headerBytes: 2 ** 20, cachedBytes: 0 });
    await putAll(store, keysFrom(0, 2_000));
    expect(await indexBytes(store)).to.be.below(1.05 * 2 ** 20);
  });

  for (const isCompacted of [false, true]) {
    it(`S15: the index shrinks after deletions, ${isCompacted ? "with" : "without"} compaction @${isCompacted ? "long" : "ci"}`, async () => {
      const store = await open({ headerBytesMax: 2 ** 20 });
      const empty = await indexBytes(store);
      for (let round = 0; round < 3; round++) {
        const keys = keysFrom(round * 6_000, 6_000);
        const [keptKey, deletedKey] = [keys[0] as Buffer, keys[10] as Buffer];
        await putAll(store, keys);
        const putAt = store.revision;
        expect(await indexBytes(store)).to.be.above(3 * empty);

        await deleteAll(store, keys.slice(10));
        if (isCompacted) await applyEntry(store, (batch) => batch.compact(batch.revision));
        await store.checkpoint(durableNow);
        if (isCompacted) await whenCollected(store);
        expect(await indexBytes(store)).to.equal(empty);
        expect(store.get(keptKey)).to.include({ modRevision: putAt });
        expect(store.get(deletedKey)).to.equal(null);
        if (!isCompacted) expect(store.get(deletedKey, { revision: putAt })?.value).to.deep.equal(VALUE);
      }
    });
  }

  it("S15: the index does not grow when deleted keys are read after a restart", async () => {
    const keys = keysFrom(0, 500);
    const before = await open(ONE_PARTITION);
    await putAll(before, keys);
    await deleteAll(before, keys);
    const store = await reopen(before, ONE_PARTITION);
    const empty = await indexBytes(store);
    for (const key of keys) expect(store.get(key)).to.equal(null);
    expect(await indexBytes(store)).to.equal(empty);
  });

  it("S15: the index keeps a deletion until the sorted tables have it", async () => {
    const keys = keysFrom(0, 100);
    const store = await open(ONE_PARTITION);
    await putAll(store, keys);
    await store.checkpoint(durableNow);
    await deleteAll(store, keys);
    // These puts make the index look for deletions to drop.
    await putAll(store, keysFrom(100, 150));
    for (const key of keys) expect(store.get(key)).to.equal(null);
  });

  it("S15: deleting preloaded stream chunks takes effect without adding them to the index", async () => {
    const keys = keysFrom(0, 200, numbered);
    const before = await open(ONE_PARTITION);
    await putAll(before, keys);
    const store = await reopen(before, ONE_PARTITION);
    const empty = await indexBytes(store);
    // This preloads the keys for the next entry.
    await store.rangeForEntry({ range: EVERYTHING, keysOnly: true });
    await applyEntry(store, (batch) => {
      for (const key of keys) {
        expect(batch.delete(key), "the key existed").to.equal(true);
        expect(batch.delete(key), "the key is gone").to.equal(false);
      }
    });
    expect(await store.sizes()).to.include({ keys: 0, headerBytes: empty });
    for (const key of keys) expect(store.get(key)).to.equal(null);
  });

  it("S15: a flush shrinks the cache to about eight times the size of the live values", async () => {
    const store = await open();
    const keys = keysFrom(0, 200);
    const value = Buffer.alloc(4_000, "v");
    const liveBytes = keys.length * value.length;
    // The cache keeps headroom in proportion to the last flush, so only a small flush shrinks it fully.
    const flushLittle = async (): Promise<void> => {
      await store.checkpoint(durableNow);
      await putAll(store, [plain(-1)]);
      await store.checkpoint(durableNow);
    };
    for (let round = 0; round < 20; round++) await putAll(store, keys, value);
    await store.checkpoint(durableNow);
    expect(store.cachedBytes, "a busy store keeps its slabs").to.be.above(20 * liveBytes);
    await flushLittle();
    expect(store.cachedBytes).to.be.within(7 * liveBytes, 9 * liveBytes);
    await deleteAll(store, keys);
    await flushLittle();
    expect(store.cachedBytes).to.be.below(liveBytes / 4);
  });

  it("S15: shrinking changes no read, at the current or at an old revision @long", async () => {
    await withSeeds(2, async (random) => {
      const options = { headerBytesMax: random.pick([3_000, 30_000]), memtableBytesMax: 8_000 };
      const keys = [...keysFrom(0, 100), ...keysFrom(0, 30, numbered)];
      const log: Operation[] = [];
      let store = await open(options);
      for (let wave = 0; wave < 8; wave++) {
        // Waves of mostly puts and of mostly deletes take turns, so the index grows and shrinks.
        const putChance = wave % 2 === 0 ? 0.9 : 0.1;
        for (let i = 0; i < 200; i++) {
          log.push(drawChange(random, keys, putChance, `${i}`));
          if (random.chance(0.1)) await applyTo(store, log, log.length);
        }
        if (random.chance(0.3)) log.push({ kind: "compact", behind: random.below(100) });
        await applyTo(store, log, log.length);
        if (random.chance(0.5)) await store.checkpoint(durableNow);
        else if (random.chance(0.3)) store = await reopen(store, options);
        await expectReads(store, modelOf(log), keys, random);
      }
      await store.close();
    });
  });
});
