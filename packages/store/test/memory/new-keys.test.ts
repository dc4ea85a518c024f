// `putNew` is a faster put for a key of which the store has no record (`isBlank`). If the key is "numbered", like the
// chunks of a stream, it also bypasses the in-memory key index.

import { expect } from "chai";
import type { MutationBatch, Store } from "@raftkv/store";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectContents } from "../support/expect-contents.js";
import { whenCollected } from "../support/expect-records.js";
import { applyChange, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { KeyOperation } from "../support/model.js";
import { withSeeds } from "../support/random.js";

const numbered = (number: number): Buffer => Buffer.from(`s\0${String(number).padStart(16, "0")}`);
const putOf = (key: Buffer, text: string): KeyOperation => ({
  kind: "put",
  key,
  value: Buffer.alloc(100, text),
  lease: 0,
});

function putNew(batch: MutationBatch, key: Uint8Array, value: Uint8Array): void {
  const keyPlace = { keySource: key, keyFrom: 0, keyTo: key.length };
  batch.putNew({ ...keyPlace, valueSource: value, valueFrom: 0, valueTo: value.length });
}

const isBlank = (store: Store, key: Uint8Array): Promise<boolean> =>
  store.isBlank({ start: key, end: Buffer.concat([key, Buffer.of(0)]) });

/** Applies the rest of the log, using `putNew` wherever the key is blank. */
async function catchUp(store: Store, log: readonly KeyOperation[]): Promise<void> {
  for (const change of log.slice(store.applied.index)) {
    const isNew = await isBlank(store, change.key);
    const batch = store.beginBatch();
    batch.beginEntry(store.applied.index + 1, 1);
    if (change.kind === "put" && isNew) putNew(batch, change.key, change.value);
    else applyChange(batch, change);
    await store.applyMutationsRaft(batch);
  }
}

describe("MutationBatch.putNew", () => {
  afterEach(removeDirectories);

  it("S3: writes keys that can be read, replaced and deleted, across flushes and restarts", async () => {
    const [a, b, c, d, plain] = [numbered(0), numbered(1), numbered(2), numbered(3), Buffer.from("plain")];
    const gone = (key: Buffer): KeyOperation => ({ kind: "delete", key });
    await withSeeds(1, async (random) => {
      const directory = await makeDirectory();
      const log: KeyOperation[] = [];
      let store = await openWithGroup(directory);
      const catchUpAndCompare = async (): Promise<void> => {
        await catchUp(store, log);
        const model = modelOf(log);
        await expectContents(store, model, random);
        for (let revision = 1; revision <= store.revision; revision++)
          expect(store.get(b, { revision })).to.deep.equal(model.get(b, revision));
      };
      const write = async (...changes: KeyOperation[]): Promise<void> => {
        log.push(...changes);
        await catchUpAndCompare();
      };
      const flush = async (): Promise<void> => {
        await store.checkpoint(durableNow);
        await catchUpAndCompare();
      };
      const restart = async (): Promise<void> => {
        await store.close();
        store = await openWithGroup(directory);
      };
      try {
        await write(putOf(a, "a1"), putOf(b, "b1"), putOf(c, "c1"), putOf(plain, "p1"));
        await write(putOf(a, "a2"), gone(b), putOf(plain, "p2"));
        await flush();
        await write(putOf(d, "d1"), gone(c), gone(a), putOf(a, "a3"));
        await flush();

        // No read follows this restart, so the index is empty and only the sorted tables have the deletions.
        await restart();
        await write(putOf(b, "b2"), putOf(c, "c2"), putOf(numbered(4), "e1"), gone(numbered(4)), gone(d));

        // This restart undoes those five changes, so they are applied again.
        await restart();
        await catchUpAndCompare();
        await flush();
      } finally {
        await store.close();
      }
    });
  });

  for (const isFlushed of [false, true]) {
    it(`S3: overrides a collected deletion in the index, ${isFlushed ? "after" : "before"} a flush`, async () => {
      const [read, replaced] = [numbered(0), numbered(1)];
      const store = await openWithGroup(await makeDirectory());
      const entry = async (write: (batch: MutationBatch) => void): Promise<void> => {
        const batch = store.beginBatch();
        batch.beginEntry(store.applied.index + 1, 1);
        write(batch);
        await store.applyMutationsRaft(batch);
      };
      try {
        await entry((batch) => [read, replaced].map((key) => batch.put(key, Buffer.from("old"))));
        await entry((batch) => [read, replaced].map((key) => batch.delete(key)));
        await entry((batch) => batch.compact(2));
        await store.checkpoint(durableNow);
        await whenCollected(store);
        await entry((batch) => [read, replaced].map((key) => putNew(batch, key, Buffer.from("new"))));
        if (isFlushed) await store.checkpoint(durableNow);
        await entry((batch) => batch.put(replaced, Buffer.from("newer")));
        expect(store.get(read)).to.include({ modRevision: 3, version: 1 });
        expect(store.get(replaced)).to.include({ createRevision: 3, version: 2 });
      } finally {
        await store.close();
      }
    });
  }

  it("does not add numbered keys to the index", async () => {
    const keys = Array.from({ length: 500 }, (_, at) => numbered(at));
    // An index with this limit has one partition, which would grow after 200 keys.
    const store = await openWithGroup(await makeDirectory(), { headerBytesMax: 30_000 });
    try {
      const { headerBytes } = await store.sizes();
      const log = keys.map((key) => putOf(key, "v"));
      await catchUp(store, log);
      expect(await store.sizes()).to.include({ keys: keys.length, headerBytes });
      await store.checkpoint(durableNow);
      const { entries } = await store.range({ range: { start: Buffer.alloc(0), end: null } });
      expect(entries).to.have.length(keys.length);
      expect(await store.sizes(), "after a range has read them").to.include({ headerBytes });
    } finally {
      await store.close();
    }
  });
});
