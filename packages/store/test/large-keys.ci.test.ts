import { join } from "node:path";
import { expect } from "chai";
import type { RecordRef } from "../dist/record/record-cursor.js";
import { Store, StoreCorruptError } from "@raftkv/store";
import { REAL_DISK } from "../dist/options.js";
import type { StoreDisk } from "../dist/options.js";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { durableNow, openWithGroup, whenWritten } from "./support/log.js";
import { RecordingDisk } from "./support/recording-disk.js";

const KEY_BYTES = 60_000;
const KEYS = 40;

/** Returns keys that differ only in their last byte. */
function longKeys(): Buffer[] {
  return Array.from({ length: KEYS }, (_, i) =>
    Buffer.concat([Buffer.alloc(KEY_BYTES, 97), Buffer.from([i])]),
  );
}

function put(store: Store, keys: readonly Buffer[]): Promise<unknown> {
  return store.applyMutations(keys.map((key) => ({ kind: "put", key, value: Buffer.alloc(10) })));
}

/** Returns the real disk, except that `afterRead` runs after each record of a scan of changes, and may fail or damage it. */
function diskWithScanHook(afterRead: (record: RecordRef) => void): StoreDisk {
  const openDatabase: StoreDisk["openDatabase"] = async (location, options) => {
    const database = await REAL_DISK.openDatabase(location, options);
    const scanChanges = database.scanChanges!.bind(database);
    const hooked: typeof scanChanges = async (range) => {
      const real = await scanChanges(range);
      const next = (): RecordRef | null => {
        const record = real.next();
        if (record !== null) afterRead(record);
        return record;
      };
      return { next, load: () => real.load(), close: () => real.close() };
    };
    return Object.assign(database, { scanChanges: hooked });
  };
  return { ...REAL_DISK, openDatabase };
}

describe("Store with keys of 60,000 bytes", () => {
  afterEach(removeDirectories);

  it("C7: the rollback to the checkpoint limits each batch to about 8 MiB of keys", async () => {
    const directory = join(await makeDirectory(), "1");
    const store = await openWithGroup(directory);
    await store.checkpoint(durableNow);
    const keys = Array.from({ length: 4 }, (_, i) =>
      longKeys().map((key) => Buffer.concat([key, Buffer.from([i])])),
    ).flat();
    const batch = store.beginBatch();
    for (const [at, key] of keys.entries()) {
      batch.beginEntry(at + 1, 1);
      batch.put(key, Buffer.alloc(10));
    }
    await store.applyMutationsRaft(batch);
    await whenWritten(store);
    await store.close();
    const disk = new RecordingDisk();
    const opened = await openWithGroup(directory, {}, disk);
    expect(opened.undoneChanges).to.equal(keys.length);
    const written = disk.events.flatMap((event) =>
      event.kind === "written" ? [event.batch.operations] : [],
    );
    expect(written.flat()).to.have.length.at.least(keys.length);
    const keyBytes = written.map((operations) => operations.reduce((sum, { key }) => sum + key.length, 0));
    expect(Math.max(...keyBytes)).to.be.below(9.5 * 1024 * 1024);
    await opened.close();
  });

  for (const fault of ["a read error", "a damaged record"])
    it(`S10: a snapshot stream keeps failing after ${fault}, instead of skipping records`, async () => {
      const reads = { count: 0, failAt: Number.POSITIVE_INFINITY };
      const disk = diskWithScanHook(({ bytes, from, to }) => {
        reads.count += 1;
        if (reads.count !== reads.failAt) return;
        if (fault === "a read error") throw new Error("a bad sector");
        bytes.fill(0xff, from, to);
      });
      const store = await Store.open(join(await makeDirectory(), "1"), {}, disk);
      await put(store, longKeys());
      const reader = await store.openSnapshot();
      reads.failAt = reads.count + 4;

      const chunkOrError = (number: number) => reader.chunk(number).catch((reason: unknown) => reason);
      let number = 0;
      let result = await chunkOrError(number);
      while (!(result instanceof Error)) {
        expect(result, "the stream does not end before the error").to.not.equal(null);
        number += 1;
        result = await chunkOrError(number);
      }
      if (fault === "a read error") expect(result).to.have.property("message", "a bad sector");
      else expect(result).to.be.instanceOf(StoreCorruptError);
      for (let retry = 0; retry < 3; retry++) expect(await chunkOrError(number)).to.equal(result);
      await reader.close();
      await store.close();
    });
});
