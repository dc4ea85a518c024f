import { expect } from "chai";
import type { MutationBatch, Store } from "@raftkv/store";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { durableNow, openWithGroup } from "../support/log.js";

const SMALL = Buffer.alloc(100, "s");
const LARGE = Buffer.alloc(50_000, "l");
const keyOf = (number: number): Buffer => Buffer.from(`key-${number}`);

type Entry = (batch: MutationBatch, at: number) => unknown;

const CASES: readonly (readonly [what: string, share: number, entry: Entry])[] = [
  ["keys that are written once", 0, (batch, at) => batch.put(keyOf(at), SMALL)],
  ["a few keys that are written often", 1, (batch, at) => batch.put(keyOf(at % 10), SMALL)],
  ["new keys in turn with one old key", 0.5, (batch, at) => batch.put(keyOf(at % 2 === 0 ? 0 : at), SMALL)],
  [
    "keys that are deleted again",
    1,
    (batch, at) => (at % 2 === 0 ? batch.put(keyOf(at), SMALL) : batch.delete(keyOf(at - 1))),
  ],
  [
    "a few large values among many replaced small ones",
    0.1,
    (batch, at) => (at % 40 === 0 ? batch.put(keyOf(at + 1), LARGE) : batch.put(keyOf(0), SMALL)),
  ],
];

describe("Store.oldVersionsShare", () => {
  let directory: string;
  let store: Store;

  /** Applies 8,000 entries, and reopens the store so that LevelDB has them in its tables. */
  async function fill(entry: Entry): Promise<void> {
    const batch = store.beginBatch();
    for (let at = 0; at < 8_000; at++) {
      batch.beginEntry(at + 1, 1);
      entry(batch, at);
    }
    await store.applyMutationsRaft(batch);
    await reopen();
  }

  async function reopen(): Promise<void> {
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory);
  }

  beforeEach(async () => {
    directory = await makeDirectory();
    store = await openWithGroup(directory);
  });

  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  for (const [what, share, entry] of CASES) {
    it(`is about ${share} for ${what}`, async () => {
      await fill(entry);
      expect(await store.oldVersionsShare()).to.be.closeTo(share, 0.12);
    });
  }

  it("is 0 once the history has been compacted and collected", async () => {
    await fill((batch, at) => batch.put(keyOf(at % 7 === 0 ? at : 0), SMALL));
    expect(await store.oldVersionsShare()).to.be.above(0.75);
    const batch = store.beginBatch();
    batch.beginEntry(store.applied.index + 1, 1);
    batch.compact(store.revision);
    await store.applyMutationsRaft(batch);
    await reopen();
    await whenCollected(store);
    expect(await store.oldVersionsShare()).to.equal(0);
  });
});
