import { expect } from "chai";
import {
  FutureRevisionError,
  GroupAttachedError,
  InvariantViolation,
  Store,
  StoreClosedError,
} from "@raftkv/store";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { durableNow, openWithGroup } from "./support/log.js";
import { LookupCountingDisk } from "./support/lookup-counting-disk.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

/** Applies one entry with these changes: a value puts, null deletes. */
async function applyEntry(store: Store, changes: readonly [string, string | null][]): Promise<void> {
  const batch = store.beginBatch();
  batch.beginEntry(store.applied.index + 1, 1);
  for (const [key, value] of changes) {
    if (value === null) batch.delete(bytes(key));
    else batch.put(bytes(key), bytes(value));
  }
  await store.applyMutationsRaft(batch);
}

/** Returns the key's value as text, with its create and mod revisions and its version, or null if there is none. */
function read(store: Store, key: string, revision?: number): unknown {
  const found = store.get(bytes(key), revision === undefined ? {} : { revision });
  if (found === null) return null;
  const value = Buffer.from(found.value).toString("latin1");
  return { value, created: found.createRevision, modified: found.modRevision, version: found.version };
}

describe("Store", () => {
  let directory: string;
  let store: Store;
  beforeEach(async () => {
    directory = await makeDirectory();
    store = await openWithGroup(directory);
  });
  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  it("counts createRevision, modRevision and version as etcd does, restarting after a delete", async () => {
    await applyEntry(store, [["k", "1"]]);
    await applyEntry(store, [["other", "x"]]);
    await applyEntry(store, [["k", "2"]]);
    expect(read(store, "k")).to.deep.equal({ value: "2", created: 1, modified: 3, version: 2 });
    await applyEntry(store, [["k", null]]);
    expect(read(store, "k")).to.equal(null);
    await applyEntry(store, [["k", "3"]]);
    expect(read(store, "k")).to.deep.equal({ value: "3", created: 5, modified: 5, version: 1 });
    expect(store.revision).to.equal(5);
  });

  it("F2: an empty entry, or a delete of a missing key, advances the index but not the revision", async () => {
    await applyEntry(store, [["k", "1"]]);
    await applyEntry(store, []);
    await applyEntry(store, [["missing", null]]);
    expect([store.revision, store.applied]).to.deep.equal([1, { index: 3, term: 1 }]);
    await applyEntry(store, [["k", null]]);
    await applyEntry(store, [["k", null]]);
    expect([store.revision, store.applied.index]).to.deep.equal([2, 5]);
  });

  it("gives all changes of one entry one revision", async () => {
    await applyEntry(store, [
      ["a", "1"],
      ["b", "2"],
      ["missing", null],
    ]);
    expect([read(store, "a"), read(store, "b")]).to.deep.equal([
      { value: "1", created: 1, modified: 1, version: 1 },
      { value: "2", created: 1, modified: 1, version: 1 },
    ]);
    expect(store.revision).to.equal(1);
  });

  it("S7: keys that extend each other do not interfere, and come in byte order", async () => {
    const keys = [
      "",
      "\x00",
      "a",
      "a\x00",
      "a\x00\x00",
      "a\x01",
      "a\xff",
      "a\xff\xff",
      "b",
      "\xff",
      "\xff\xff",
    ];
    for (const key of keys) await applyEntry(store, [[key, `value of ${key}`]]);
    const { entries } = await store.range({ range: { start: bytes(""), end: null } });
    expect(entries.map(({ key }) => Buffer.from(key).toString("latin1"))).to.deep.equal(keys);
    for (const key of keys) await applyEntry(store, [[key, null]]);
    for (const [i, key] of keys.entries()) {
      for (const other of keys) expect(read(store, other), `deleted ${other}`).to.equal(null);
      await applyEntry(store, [[key, "again"]]);
      const [now, first] = [store.revision, i + 1];
      expect(read(store, key)).to.deep.equal({ value: "again", created: now, modified: now, version: 1 });
      const asFirstPut = { value: `value of ${key}`, created: first, modified: first, version: 1 };
      expect(read(store, key, first)).to.deep.equal(asFirstPut);
      await applyEntry(store, [[key, null]]);
    }
  });

  it("reads a key at any revision, before and after LevelDB has its changes", async () => {
    // Every tenth revision deletes the key, so it is created anew at 1, 11, 21 and so on.
    for (let i = 1; i <= 200; i++) await applyEntry(store, [["k", i % 10 === 0 ? null : `v${i}`]]);
    expect(store.unwrittenBytes, "bytes that LevelDB has not got").to.be.above(0);
    const expectAll = (): void => {
      for (let i = 1; i <= 200; i++) {
        const created = i - (i % 10) + 1;
        const expected = i % 10 === 0 ? null : { value: `v${i}`, created, modified: i, version: i % 10 };
        expect(read(store, "k", i)).to.deep.equal(expected);
      }
      expect(read(store, "k", 0)).to.equal(null);
    };
    expectAll();
    await store.checkpoint(durableNow);
    expect(store.unwrittenBytes).to.equal(0);
    expectAll();
  });

  it("S8: a read of a future revision is refused, naming the current one", async () => {
    await applyEntry(store, [["k", "1"]]);
    expect(() => store.get(bytes("k"), { revision: 2 }))
      .to.throw(FutureRevisionError, "revision 2 is not there yet, the current one is 1")
      .with.property("code", "FUTURE_REVISION");
    const error = await store.hash(2).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(FutureRevisionError);
  });

  it("reads a large value right after its put, after reopening, and at an old revision", async () => {
    const large = "x".repeat(100_000);
    await applyEntry(store, [["k", large]]);
    expect(read(store, "k")).to.deep.equal({ value: large, created: 1, modified: 1, version: 1 });
    await applyEntry(store, [["k", "small"]]);
    await applyEntry(store, [["k", large]]);
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory);
    expect(read(store, "k")).to.deep.equal({ value: large, created: 1, modified: 3, version: 3 });
    expect(read(store, "k", 2)).to.deep.equal({ value: "small", created: 1, modified: 2, version: 2 });
    expect(read(store, "k", 1)).to.deep.equal({ value: large, created: 1, modified: 1, version: 1 });
  });

  it("serves a key's second read from memory, for values of any size including 0", async () => {
    const ownDirectory = await makeDirectory();
    const before = await openWithGroup(ownDirectory);
    const batch = before.beginBatch();
    batch.beginEntry(1, 1);
    const lengths = [0, 1, 64, 65, 8_192, 8_193, 70_000];
    for (const length of lengths) batch.put(Buffer.from(`${length}`), Buffer.alloc(length, "v"));
    await before.applyMutationsRaft(batch);
    await before.close({ checkpoint: durableNow });

    const disk = new LookupCountingDisk();
    const reopened = await openWithGroup(ownDirectory, {}, disk);
    const lookupsToRead = (length: number): number =>
      disk.lookupsDuring(() => expect(reopened.get(Buffer.from(`${length}`))?.value.length).to.equal(length));
    for (const length of lengths)
      expect(lookupsToRead(length), `first read of ${length} bytes`).to.be.above(0);
    for (const length of lengths) expect(lookupsToRead(length), `second read of ${length} bytes`).to.equal(0);
    await reopened.close();
  });

  it("copies the caller's buffers, and returns copies of its own", async () => {
    const key = bytes("key");
    const value = bytes("value");
    const batch = store.beginBatch();
    batch.beginEntry(1, 1);
    batch.put(key, value);
    await store.applyMutationsRaft(batch);
    key.fill(0);
    value.fill(0);
    store.get(bytes("key"))?.value.fill(0);
    expect(read(store, "key")).to.deep.equal({ value: "value", created: 1, modified: 1, version: 1 });
  });

  it("S6: direct writes are refused while a group is attached", async () => {
    const error = await store
      .applyMutations([{ kind: "put", key: bytes("k"), value: bytes("v") }])
      .catch((e: unknown) => e);
    expect(error).to.be.instanceOf(GroupAttachedError).with.property("code", "GROUP_ATTACHED");
    expect([store.revision, read(store, "k")]).to.deep.equal([0, null]);
  });

  it("S6: beginBatch throws without a group, and attachGroup throws for a second group", async () => {
    const other = await Store.open(await makeDirectory());
    expect(() => other.beginBatch()).to.throw(InvariantViolation);
    const group = { metadata: () => new Map<string, Uint8Array>() };
    other.attachGroup(group);
    expect(() => other.attachGroup(group)).to.throw(InvariantViolation);
    await other.close();
  });

  it("beginEntry throws for a repeated or skipped index, and for a lower term", async () => {
    await applyEntry(store, [["k", "1"]]);
    for (const { index, term } of [
      { index: 1, term: 1 },
      { index: 3, term: 1 },
      { index: 2, term: 0 },
    ]) {
      const other = await openWithGroup(await makeDirectory());
      const first = other.beginBatch();
      first.beginEntry(1, 1);
      expect(() => first.beginEntry(index, term), `${index} ${term}`).to.throw(InvariantViolation);
      await other.close();
    }
  });

  it("after close everything fails with CLOSED, and closing again does no harm", async () => {
    await applyEntry(store, [["k", "1"]]);
    await store.close();
    await store.close();
    const calls = [() => store.get(bytes("k")), () => store.beginBatch(), () => store.state("x")];
    for (const call of calls) expect(call).to.throw(StoreClosedError).with.property("code", "CLOSED");
    for (const call of [store.hash(), store.checkpoint(durableNow), store.applyMutations([])]) {
      expect(await call.catch((reason: unknown) => reason)).to.be.instanceOf(StoreClosedError);
    }
  });
});
