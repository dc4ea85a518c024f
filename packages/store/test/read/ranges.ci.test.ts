import { expect } from "chai";
import { CompactedError, FutureRevisionError } from "@raftkv/store";
import { prefixRange } from "@raftkv/base";
import type { Change, KeyRange, Store } from "@raftkv/store";
import { byTier, codeOf } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectEqual } from "../support/equal.js";
import {
  KEYS,
  TEST_INLINE_BYTES_MAX,
  applyInSplits,
  applyTo,
  durableNow,
  modelOf,
  openWithGroup,
  randomLog,
  whenWritten,
} from "../support/log.js";
import { LookupCountingDisk } from "../support/lookup-counting-disk.js";
import type { Operation } from "../support/model.js";
import { Random, withSeeds } from "../support/random.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const ALL: KeyRange = { start: Buffer.alloc(0), end: null };
const textOf = (key: Uint8Array): string => Buffer.from(key).toString("latin1");
const put = (key: Buffer, value: Buffer, lease = 0): Operation => ({ kind: "put", key, value, lease });

/** Applies `count` entries, each of which puts a key with itself as the value. */
async function putKeys(store: Store, count: number, nameOf: (i: number) => string): Promise<void> {
  const keys = Array.from({ length: count }, (_, i) => bytes(nameOf(i)));
  const puts = keys.map((key) => put(key, key));
  await applyTo(store, puts, count);
}

/** Writes three unrelated keys to disk one by one, which evicts all others from the smallest caches. */
async function evictCachedKeys(store: Store): Promise<void> {
  for (const other of ["x", "y", "z"]) {
    const batch = store.beginBatch();
    batch.beginEntry(store.applied.index + 1, 1);
    batch.put(bytes(other), bytes(other));
    await store.applyMutationsRaft(batch);
    await whenWritten(store);
  }
}

/** Runs `work`, and counts the calls of `Buffer.toString` until it returns. */
function countingToString<Result>(work: () => Result): { result: Result; calls: number } {
  const original = Reflect.get(Buffer.prototype, "toString") as (...args: unknown[]) => string;
  let calls = 0;
  Reflect.set(Buffer.prototype, "toString", function (this: Buffer, ...args: unknown[]): string {
    calls += 1;
    return original.apply(this, args);
  });
  try {
    const result = work();
    return { result, calls };
  } finally {
    Reflect.set(Buffer.prototype, "toString", original);
  }
}

// `applyTo` and `applyInSplits` apply a log up to the given index, in one batch or in random ones. `modelOf` is the
// reference store for that log. The "floor" is the oldest revision that compaction has left readable.
describe("Store's range reads, leases and change listener", () => {
  afterEach(removeDirectories);

  it("S8: a range stays at its revision while writes go on and the floor passes it", async () => {
    await withSeeds(byTier(2, 8), async (random) => {
      const operations = randomLog(random, 600);
      const store = await openWithGroup(await makeDirectory(), {
        unwrittenBytesMax: 4_000,
        memtableBytesMax: random.pick([20_000, 1_000_000]),
        cacheBytes: 10_000,
        headerBytesMax: 3_000,
      });
      await applyInSplits(store, operations, 200 + random.below(200), random);
      const { revision, compactionFloor } = store;
      const older = compactionFloor + random.below(revision - compactionFloor + 1);
      const order = random.pick(["ascending", "descending"] as const);
      const reads = [revision, older].map((at) => store.range({ range: ALL, revision: at, order }));
      const loading = store.loadRange(ALL);
      const hashing = store.hash();

      await applyInSplits(store, operations, 600, random);

      const model = modelOf(operations);
      for (const [i, at] of [revision, older].entries()) {
        const entries = model.range({ range: ALL, revision: at, order });
        expect(await reads[i]).to.deep.equal({ revision: at, entries, more: false, count: entries.length });
      }
      const withoutValue = (entry: object): object => ({ ...entry, value: null });
      const alive = model.range({ range: ALL, revision });
      expect((await loading).map(withoutValue)).to.deep.equal(alive.map(withoutValue));
      expect((await hashing).hash).to.equal(model.hash(revision));
      await store.close();
    });
  });

  it("S8: reads through Store.hold see one revision, despite later writes and compactions", async () => {
    await withSeeds(byTier(2, 8), async (random) => {
      const operations = randomLog(random, 600);
      const store = await openWithGroup(await makeDirectory(), {
        memtableBytesMax: random.pick([20_000, 1_000_000]),
        cacheBytes: 10_000,
        headerBytesMax: 3_000,
      });
      await applyInSplits(store, operations, 300, random);
      const { revision } = store;
      const held = store.hold(revision);
      await applyInSplits(store, operations, 600, random);
      await store.checkpoint(durableNow);
      const all = await held.range({ range: ALL });
      const found = KEYS.map((key) => ({ got: held.get(key), peeked: held.peek(key) }));
      held.release();
      const model = modelOf(operations);
      const entries = model.range({ range: ALL, revision });
      expect(all).to.deep.equal({ revision, entries, more: false, count: entries.length });
      const wanted = KEYS.map((key) => {
        const entry = model.get(key, revision);
        return { got: entry, peeked: entry === null ? null : { ...entry, value: Buffer.alloc(0) } };
      });
      expect(found).to.deep.equal(wanted);
      await store.close();
    });
  });

  it("S8: a put during a range is not in its result, but later reads see it", async () => {
    const keys = Array.from({ length: 1_000 }, (_, i) => bytes(`k${1_000 + i}`));
    // Values of this size are stored apart from their keys, so the range fetches them in a later turn.
    const oldValue = Buffer.alloc(TEST_INLINE_BYTES_MAX + 1, "old");
    const newValue = Buffer.alloc(TEST_INLINE_BYTES_MAX + 1, "new");
    for (const cacheBytes of [0, 1_000_000]) {
      for (let turns = 0; turns < 12; turns += 1) {
        const store = await openWithGroup(await makeDirectory(), { cacheBytes, memtableBytesMax: 0 });
        const puts = keys.map((key) => put(key, oldValue));
        await applyTo(store, puts, keys.length);
        await whenWritten(store);
        const reading = store.range({ range: ALL });
        for (let turn = 0; turn < turns; turn += 1) await new Promise((resolve) => setImmediate(resolve));
        const batch = store.beginBatch();
        batch.beginEntry(store.applied.index + 1, 1);
        for (const key of keys) batch.put(key, newValue);
        await store.applyMutationsRaft(batch);
        const { entries } = await reading;
        expectEqual(
          entries.map(({ value }) => value),
          keys.map(() => oldValue),
        );
        expectEqual(
          keys.map((key) => store.get(key)?.value),
          keys.map(() => newValue),
        );
        await store.close();
      }
    }
  });

  it("C7: a range with few matches does not keep its read buffers alive @long", async () => {
    const store = await openWithGroup(await makeDirectory(), { memtableBytesMax: 0 });
    // The keys are put in scattered order, so only a few keys of each table block match.
    await putKeys(store, 50_000, (i) => `key-${100_000 + ((i * 7_919) % 50_000)}`);
    await whenWritten(store);
    const { entries } = await store.rangeList({ range: ALL, maxModRevision: 100 });
    expect(entries.length).to.equal(100);
    const kept = new Set(entries.sources.map(({ buffer }) => buffer));
    const keptBytes = [...kept].reduce((sum, { byteLength }) => sum + byteLength, 0);
    expect(keptBytes).to.be.lessThanOrEqual(64 * 1024);
    await store.close();
  });

  it("C5: keys preloaded for an entry need no lookup during it, and are released after it", async () => {
    const disk = new LookupCountingDisk();
    const smallestCaches = { cacheBytes: 0, headerBytesMax: 0, memtableBytesMax: 0 };
    const store = await openWithGroup(await makeDirectory(), smallestCaches, disk);
    const lease = 5;
    const keys = Array.from({ length: 600 }, (_, i) => bytes(`k${i}`));
    const leasedKeys = keys.filter((_, i) => i % 2 === 1);
    const puts = keys.map((key, i) => put(key, key, i % 2 === 1 ? lease : 0));
    await applyTo(store, puts, keys.length);
    await whenWritten(store);
    await evictCachedKeys(store);

    // Both calls preload their keys for the next entry. The range also finds the three keys of the eviction.
    expect(await store.loadLease(lease)).to.have.length(300);
    expect((await store.rangeForEntry({ range: ALL, keysOnly: true })).entries).to.have.length(600 + 3);
    const batch = store.beginBatch();
    batch.beginEntry(store.applied.index + 1, 1);
    const lookupsInEntry = disk.lookupsDuring(() => {
      for (const key of leasedKeys) {
        expect(batch.peek(key)).to.include({ lease, version: 1 });
        expect(batch.delete(key)).to.equal(true);
        expect(batch.peek(key)).to.equal(null);
      }
    });
    expect(lookupsInEntry).to.equal(0);
    await store.applyMutationsRaft(batch);
    await whenWritten(store);

    // The preloaded version is outdated, so after an eviction a get must read the disk.
    await evictCachedKeys(store);
    const lookupsAfterEntry = disk.lookupsDuring(() => expect(store.get(bytes("k1"))).to.equal(null));
    expect(lookupsAfterEntry).to.equal(1);
    await store.close();
  });

  it("S7: prefixRange handles trailing 0xff bytes and the empty prefix", () => {
    const endOf = (prefix: string): string | null => {
      const { end } = prefixRange(bytes(prefix));
      return end === null ? null : textOf(end);
    };
    expect(endOf("a")).to.equal("b");
    expect(endOf("a\xff")).to.equal("b");
    expect(endOf("\xff\xff")).to.equal(null);
    expect(endOf("")).to.equal(null);
  });

  it("S8: reads fail with COMPACTED below the floor, and with FUTURE_REVISION above the revision", async () => {
    const store = await openWithGroup(await makeDirectory());
    await applyTo(store, [...randomLog(new Random(3), 100), { kind: "compact", behind: 10 }], 101);
    const { revision, compactionFloor: floor } = store;
    expect(floor).to.equal(revision - 10);
    for (const at of [0, floor - 1]) {
      expect(() => store.get(bytes("a"), { revision: at })).to.throw(CompactedError, `floor is ${floor}`);
      expect(await codeOf(store.range({ range: ALL, revision: at }))).to.equal("COMPACTED");
      expect(await codeOf(store.hash(at))).to.equal("COMPACTED");
    }
    expect(await codeOf(store.changes(floor, { maxChanges: 1, maxBytes: 1 }))).to.equal("COMPACTED");
    expect(await codeOf(store.changes(floor + 1, { maxChanges: 1, maxBytes: 1 }))).to.equal("none");
    for (const read of [store.range({ range: ALL, revision: floor }), store.hash(floor)]) {
      expect(await codeOf(read)).to.equal("none");
    }
    expect(() => store.get(bytes("a"), { revision: revision + 1 })).to.throw(FutureRevisionError);
    expect(await codeOf(store.range({ range: ALL, revision: revision + 1 }))).to.equal("FUTURE_REVISION");
    await store.close();
  });

  it("a range finishes or fails with CLOSED if the store closes, and later ranges fail", async () => {
    const store = await openWithGroup(await makeDirectory());
    await applyTo(store, randomLog(new Random(4), 300), 300);
    const reading = codeOf(store.range({ range: ALL }));
    await store.close();
    expect(await reading).to.be.oneOf(["none", "CLOSED"]);
    expect(await codeOf(store.range({ range: ALL }))).to.equal("CLOSED");
  });

  it("C5: a range with a small limit and few matches needs few event-loop turns", async () => {
    const store = await openWithGroup(await makeDirectory());
    const batch = store.beginBatch();
    for (let index = 1; index <= 2_000; index += 1) {
      batch.beginEntry(index, 1);
      batch.put(bytes(`k${String(index).padStart(4, "0")}`), bytes("v"));
    }
    await store.applyMutationsRaft(batch);
    await whenWritten(store);
    let turns = 0;
    let isReading = true;
    const count = (): void => {
      turns += 1;
      if (isReading) setImmediate(count);
    };
    setImmediate(count);
    const found = await store.range({ range: ALL, limit: 1, minModRevision: 2_000 });
    isReading = false;
    expect(found.entries.map(({ key }) => textOf(key))).to.deep.equal(["k2000"]);
    expect(turns).to.be.at.most(30);
    await store.close();
  });

  it("C7: a range stops when isWanted returns false, and gives cancelledAt but no count", async () => {
    const store = await openWithGroup(await makeDirectory());
    await putKeys(store, 2_000, (i) => `k${10_000 + i}`);
    let asked = 0;
    const isWanted = (): boolean => {
      asked += 1;
      return asked < 3;
    };
    const { cancelledAt: _, ...found } = await store.range({ range: ALL, countOnly: true, isWanted });
    expect(found).to.deep.equal({ revision: store.revision, entries: [], more: true, count: null });
    expect(asked).to.equal(3);
    asked = 0;
    const { cancelledAt, entries } = await store.range({ range: ALL, isWanted });
    expect(Buffer.from(cancelledAt ?? []).toString()).to.equal(`k${10_000 + entries.length}`);
    await store.close();
  });

  it("C5: consecutive small ranges yield to the event loop, even if all data is in memory", async () => {
    const store = await openWithGroup(await makeDirectory());
    await putKeys(store, 200, (i) => `k${1_000 + i}`);
    const turn = { isOver: false };
    setImmediate(() => (turn.isOver = true));
    for (let reads = 0; !turn.isOver; reads += 1) {
      expect(reads, "no turn came in between").to.be.lessThan(20_000);
      await store.range({ range: ALL });
    }
    await store.close();
  });

  it("a batch reads its own earlier writes", async () => {
    const store = await openWithGroup(await makeDirectory());
    const batch = store.beginBatch();
    batch.beginEntry(1, 1);
    expect(batch.get(bytes("k"))).to.equal(null);
    batch.put(bytes("k"), bytes("1"), 7);
    batch.put(bytes("k"), bytes("2"), 8);
    expect(batch.get(bytes("k"))).to.deep.equal({
      key: bytes("k"),
      value: bytes("2"),
      createRevision: 1,
      modRevision: 1,
      version: 2,
      lease: 8,
    });
    batch.delete(bytes("k"));
    expect(batch.get(bytes("k"))).to.equal(null);
    await store.applyMutationsRaft(batch);
    expect([(await store.loadLease(7)).length, (await store.loadLease(8)).length]).to.deep.equal([0, 0]);
    await store.close();
  });

  it("C5: loadLease does not make a string of every key in the write queue", async () => {
    const store = await openWithGroup(await makeDirectory());
    const leaseOfKey: Record<number, number> = { 10: 5, 20: 5, 30: 6 };
    const puts = Array.from({ length: 3_000 }, (_, i) =>
      put(bytes(`key-${i}`), bytes("v"), leaseOfKey[i] ?? 0),
    );
    const detachFromLease = put(bytes("key-20"), bytes("v"));
    await applyTo(store, [...puts, detachFromLease], puts.length + 1);
    // `loadLease` searches the write queue before it returns its promise.
    const { result: loading, calls } = countingToString(() => store.loadLease(5));
    expect((await loading).map(({ key }) => textOf(key))).to.deep.equal(["key-10"]);
    expect(calls).to.be.below(30);
    await store.close();
  });

  for (const mode of ["sync", "nosync"] as const) {
    it(`in ${mode} mode, onChanges gets every change in order, from when it is set`, async () => {
      const random = new Random(21);
      const operations = randomLog(random, 300);
      const store = await openWithGroup(await makeDirectory(), { mode });
      const reported: Change[] = [];
      await applyInSplits(store, operations, 100, random);
      const from = store.revision;
      store.onChanges = (changes) => {
        expect(changes).to.have.length.above(0);
        reported.push(...changes.map((change) => ({ ...change, value: Buffer.from(change.value) })));
      };
      await applyInSplits(store, operations, 300, random);
      expect(reported).to.deep.equal(modelOf(operations).changes.filter(({ revision }) => revision > from));
      store.onChanges = null;
      await store.close();
    });
  }

  it("hashState captures one applied index, and gives the same hash after a restart and replay", async () => {
    const directory = await makeDirectory();
    const random = new Random(22);
    const operations = randomLog(random, 300);
    const hashAt200WhileApplying = async (store: Store) => {
      await applyInSplits(store, operations, 200, random);
      const hashing = store.hashState();
      await applyInSplits(store, operations, 210, random);
      return hashing;
    };

    const original = await openWithGroup(directory);
    await applyInSplits(original, operations, 150, random);
    await original.checkpoint(durableNow);
    const hashes = await hashAt200WhileApplying(original);
    await original.close();
    expect(hashes.appliedIndex).to.equal(200);
    expect(hashes.contents).to.equal(modelOf(operations).hash(hashes.revision));

    // A plain `close` takes no checkpoint, so each opening is back at entry 150.
    const restarted = await openWithGroup(directory);
    expect(await hashAt200WhileApplying(restarted)).to.deep.equal(hashes);
    await restarted.close();

    // A no-op entry changes only the metadata, which in these tests is the applied index.
    const store = await openWithGroup(directory);
    expect(operations[151], "the entry that the no-op replaces").to.not.equal(undefined);
    await applyTo(store, operations, 151);
    const beforeNoop = await store.hashState();
    await applyTo(store, [...operations.slice(0, 151), { kind: "noop" }], 152);
    const afterNoop = await store.hashState();
    expect(afterNoop.contents).to.equal(beforeNoop.contents);
    expect(afterNoop.state).to.not.equal(beforeNoop.state);
    expect(afterNoop.hash).to.not.equal(beforeNoop.hash);
    await store.close();
  });
});
