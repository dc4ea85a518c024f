import { expect } from "chai";
import type { MutationBatch, Store } from "@raftkv/store";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { durableNow, openWithGroup } from "../support/log.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const VALUE = Buffer.alloc(100);

describe("Store.usage", () => {
  let directory: string;
  let store: Store;

  /** Applies that many log entries, whose changes `entry` makes. */
  async function apply(entries: number, entry: (batch: MutationBatch, at: number) => unknown): Promise<void> {
    const batch = store.beginBatch();
    const { index } = store.applied;
    for (let at = 0; at < entries; at++) {
      batch.beginEntry(index + at + 1, 1);
      entry(batch, at);
    }
    await store.applyMutationsRaft(batch);
  }

  /** Moves the changes into LevelDB's tables, whose sizes guide the sampling. */
  async function reopen(): Promise<void> {
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory);
  }

  const usage = ({ prefix = "", sampleBytes = Infinity, isWanted = (): boolean => true } = {}) =>
    store.usage({ prefix: bytes(prefix), sampleBytes, isWanted });

  beforeEach(async () => {
    directory = await makeDirectory();
    store = await openWithGroup(directory);
  });

  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  // The bytes are those of keys and values, and a deletion counts as an old version. The folder "" has the keys
  // directly under the prefix. A folder whose name exceeds 256 bytes counts only in the total.
  it("counts live and old versions separately by folder, under the prefix only", async () => {
    const longFolder = `a/${"n".repeat(300)}/`;
    const keys = ["a/x/1", "a/x/1", "a/x/y/2", "a/\xff/1", "a/z", "b/x/1", longFolder];
    await apply(keys.length, (batch, at) => batch.put(bytes(keys[at] ?? ""), VALUE));
    await apply(1, (batch) => batch.delete(bytes("a/\xff/1")));
    const bytesOfPut = (key: string): number => key.length + VALUE.length;
    const x = { liveBytes: bytesOfPut("a/x/1") + bytesOfPut("a/x/y/2"), oldBytes: bytesOfPut("a/x/1") };
    const deletedBytes = bytesOfPut("a/\xff/1") + "a/\xff/1".length;
    expect(await usage({ prefix: "a/" })).to.deep.equal({
      revision: 8,
      isEstimate: false,
      total: {
        keys: 4,
        liveBytes: x.liveBytes + bytesOfPut("a/z") + bytesOfPut(longFolder),
        oldVersions: 3,
        oldBytes: x.oldBytes + deletedBytes,
      },
      folders: [
        { name: "x/", keys: 2, liveBytes: x.liveBytes, oldVersions: 1, oldBytes: x.oldBytes },
        { name: "\xff/", keys: 0, liveBytes: 0, oldVersions: 2, oldBytes: deletedBytes },
        { name: "", keys: 1, liveBytes: bytesOfPut("a/z"), oldVersions: 0, oldBytes: 0 },
      ],
    });
  });

  it("describes the revision at which it began, whatever is written meanwhile", async () => {
    await apply(3_000, (batch, at) => batch.put(bytes(`a/${at}`), VALUE));
    const counting = usage();
    await apply(3_000, (batch, at) => batch.delete(bytes(`a/${at}`)));
    expect((await counting).total).to.include({ keys: 3_000, oldVersions: 0 });
  });

  it("estimates small and large values, a huge revision and the newest writes from a sample @long", async () => {
    const large = Buffer.alloc(20_000);
    await apply(40_000, (batch, at) =>
      at % 200 === 0 ? batch.put(bytes(`large/${at}`), large) : batch.put(bytes(`hot/${at % 100}`), VALUE),
    );
    await apply(1, (batch) => {
      for (let at = 0; at < 20_000; at++) batch.put(bytes(`${at % 2 === 0 ? "first" : "last"}/${at}`), VALUE);
    });
    await reopen();
    await apply(100, (batch, at) => batch.put(bytes(`new/${at}`), large.subarray(0, 1_000)));
    const [exact, sampled] = [await usage(), await usage({ sampleBytes: 3 * 1024 * 1024 })];
    expect([exact.isEstimate, sampled.isEstimate]).to.deep.equal([false, true]);
    for (const { liveBytes, name, oldBytes } of exact.folders) {
      const found = sampled.folders.find((folder) => folder.name === name);
      const ratio = ((found?.liveBytes ?? 0) + (found?.oldBytes ?? 0)) / (liveBytes + oldBytes);
      expect(ratio, name).to.be.closeTo(1, 0.2);
    }
  });

  // The store tracks 8,192 folders and lists 1,000. The 20 "late" folders end up largest, but get 100 bytes at a time.
  it("finds large folders that grow late and slowly, among more folders than it can track @long", async () => {
    await apply(6_000, (batch, at) => batch.put(bytes(`early${at}/`), Buffer.alloc(1_000 + (at >> 2))));
    await apply(60_000, (batch, at) =>
      batch.put(bytes(at % 1_000 < 20 ? `late${at % 1_000}/${at}` : `${at}/`), VALUE),
    );
    const { folders, isEstimate, total } = await usage();
    expect(total.keys).to.equal(6_000 + 60_000);
    expect(folders.filter(({ name }) => name.startsWith("late"))).to.have.length(20);
    expect(isEstimate).to.equal(true);
    expect(folders.length).to.be.at.most(1_000);
  });

  it("yields to the event loop every few hundred changes (C5)", async () => {
    await apply(20_000, (batch, at) => batch.put(bytes(`a/${at}`), VALUE));
    await reopen();
    const loop = { turns: 0, isOver: false };
    const counting = usage().finally(() => (loop.isOver = true));
    for (; !loop.isOver; loop.turns++) await new Promise(setImmediate);
    expect((await counting).total.keys).to.equal(20_000);
    expect(loop.turns).to.be.above(20_000 / 500);
  });

  it("stops early when isWanted returns false (C7)", async () => {
    await apply(5_000, (batch, at) => batch.put(bytes(`a/${at}`), VALUE));
    let asked = 0;
    expect((await usage({ isWanted: () => asked++ < 3 })).total.keys).to.be.within(1, 1_000);
  });
});
