import { join } from "node:path";
import type { Store } from "@raftkv/store";
import { expect } from "chai";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { durableNow, openWithGroup } from "./support/log.js";
import { LookupCountingDisk } from "./support/lookup-counting-disk.js";

describe("The size of a key in a store that was opened again (F19)", () => {
  afterEach(removeDirectories);

  it("is exact, and is known without reading a large value", async () => {
    const directory = join(await makeDirectory(), "1");
    const lengths = [0, 64, 65, 1_024, 1_025, 200_000];
    const keyOf = (length: number): Buffer => Buffer.from(String(length).padStart(6, "0"));
    let store: Store = await openWithGroup(directory);
    let batch = store.beginBatch();
    batch.beginEntry(1, 1);
    for (const length of lengths) batch.put(keyOf(length), Buffer.alloc(length, 1));
    await store.applyMutationsRaft(batch);
    await store.close({ checkpoint: durableNow });

    const disk = new LookupCountingDisk();
    store = await openWithGroup(directory, {}, disk);
    batch = store.beginBatch();
    const lookups = (): number[] =>
      lengths.map((length) =>
        disk.lookupsDuring(() => expect(batch.sizeOf(keyOf(length))).to.equal(6 + length)),
      );
    // The first round finds each key in the tables, and the second in the index.
    expect([lookups(), lookups()]).to.deep.equal([
      [1, 1, 2, 2, 1, 1],
      [0, 0, 1, 1, 0, 0],
    ]);
    await store.applyMutationsRaft(batch);
    for (const length of lengths)
      expect(store.get(keyOf(length))?.value).to.deep.equal(Buffer.alloc(length, 1));
    await store.close();
  });
});
