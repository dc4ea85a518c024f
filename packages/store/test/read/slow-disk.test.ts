import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { REAL_DISK } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";

const READ_MS = 10;
const KEYS = 100;

describe("Ranges on a disk that takes 10 ms for a read (C5)", () => {
  const now = performance.now.bind(performance);
  const { fileSystem } = REAL_DISK;
  const openFile = fileSystem.openFile.bind(fileSystem);
  afterEach(() => {
    performance.now = now;
    fileSystem.openFile = openFile;
  });
  afterEach(removeDirectories);

  it("hold the thread for a few reads at a time, in every shape, and give the model's answers", async () => {
    const disk = { onRead: (): void => undefined };
    // The sorted tables open their files themselves, and not through the store's disk.
    fileSystem.openFile = async (path) => {
      const file = await openFile(path);
      const readSync = file.readSync.bind(file);
      file.readSync = (target, position) => (disk.onRead(), readSync(target, position));
      return file;
    };
    const slowDisk: StoreDisk = {
      ...REAL_DISK,
      async openDatabase(...args) {
        const database = await REAL_DISK.openDatabase(...args);
        const getSync = database.getSync.bind(database);
        database.getSync = (key) => (disk.onRead(), getSync(key));
        return database;
      },
    };
    const store = await openWithGroup(await makeDirectory(), { cacheBytes: 0, headerBytesMax: 0 }, slowDisk);
    const puts = Array.from({ length: 2 * KEYS }, (_, at): Operation => {
      return { kind: "put", key: Buffer.of(at % KEYS), value: Buffer.alloc(2_000, at), lease: 0 };
    });
    await applyTo(store, puts, puts.length);
    await store.checkpoint(durableNow);

    let clockMs = now();
    performance.now = () => clockMs;
    const reads = { inTurn: 0, most: 0, total: 0, areOver: false };
    disk.onRead = () => {
      clockMs += READ_MS;
      reads.total += 1;
      reads.most = Math.max(reads.most, ++reads.inTurn);
    };
    const turns = (async () => {
      for (; !reads.areOver; reads.inTurn = 0) await nextTurn();
    })();
    const [model, range] = [modelOf(puts), { start: Buffer.alloc(0), end: null }];
    const shapes = [
      {},
      { order: "descending" },
      { limit: 40 },
      { skips: { left: Infinity } },
      { revision: store.revision - KEYS },
    ] as const;
    const queries = shapes.map((shape) => ({ range, revision: store.revision, ...shape }));
    const results = await Promise.all(queries.map((query) => store.range(query)));
    // These need no values, so all of their reads are those of the tables.
    await Promise.all(Array.from({ length: 20 }, () => store.range({ range, keysOnly: true })));
    const capped = await store.range({ range, maxBytes: 100_100 });
    reads.areOver = true;
    await turns;
    performance.now = now;

    for (const [at, query] of queries.entries())
      expect(results[at]?.entries).to.deep.equal(model.range(query).slice(0, "limit" in query ? 40 : KEYS));
    expect([capped.entries.length, capped.more]).to.deep.equal([50, true]);
    expect(reads.total).to.be.above(3 * KEYS);
    // One key can take three reads, and a turn as it is counted here can touch two budgets.
    expect(reads.most).to.be.at.most(6);
    await store.close();
  });
});
