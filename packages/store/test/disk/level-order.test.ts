import { join } from "node:path";
import { expect } from "chai";
import { openDatabase, openLevel } from "../../dist/disk/open-database.js";
import { REAL_DISK, storeOptions } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";
import { MARK, attachedKey, changesAfter } from "../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, openWithGroup, whenWritten } from "../support/log.js";
import type { Operation } from "../support/model.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const DURABLE = 10;
const puts: Operation[] = Array.from({ length: 2_000 }, (_, i) => ({
  kind: "put",
  key: bytes(`key-${i}`),
  value: Buffer.alloc(1_000, i),
}));

/** Returns a closed store that has all of `puts` in LevelDB, and a checkpoint after the first `DURABLE` of them. */
async function directoryBeyondCheckpoint(): Promise<string> {
  const directory = join(await makeDirectory(), "1");
  const store = await openWithGroup(directory);
  await applyTo(store, puts, DURABLE);
  await store.checkpoint(durableNow);
  await applyTo(store, puts, puts.length);
  await whenWritten(store);
  await store.close();
  return directory;
}

/** Returns LevelDB's disk usage for the changes after the checkpoint, including deleted records. */
async function bytesAfterCheckpoint(directory: string): Promise<number> {
  const level = await openLevel(join(directory, "store-1"), { ...storeOptions({}), create: false });
  const { gte, lt } = changesAfter(DURABLE);
  const bytesThere = await level.approximateSize(gte, lt);
  await level.close();
  return bytesThere;
}

/** LevelDB 1.20 can order a deletion ahead of a later write of the same key, and drop the deletion when it compacts. */
describe("Store, given that LevelDB can misorder deletions", () => {
  afterEach(removeDirectories);

  it("S3: compacts away a rollback's deletions, because the log will write those keys again", async () => {
    const directory = await directoryBeyondCheckpoint();
    const opened = await openWithGroup(directory);
    expect([opened.revision, opened.undoneChanges]).to.deep.equal([DURABLE, puts.length - DURABLE]);
    await opened.close();
    expect(await bytesAfterCheckpoint(directory)).to.equal(0);
  });

  it("S3: compacts them at the next open if the process was killed right after the rollback", async () => {
    const directory = await directoryBeyondCheckpoint();
    const killed: StoreDisk = {
      ...REAL_DISK,
      openDatabase: async (...args) =>
        Object.assign(await REAL_DISK.openDatabase(...args), {
          mergeChanges: () => Promise.reject(new Error("killed")),
        }),
    };
    const failure = await openWithGroup(directory, {}, killed).catch((error: unknown) => error);
    expect(failure).to.have.property("message", "killed");
    const opened = await openWithGroup(directory);
    expect([opened.revision, opened.undoneChanges]).to.deep.equal([DURABLE, 0]);
    await opened.close();
    expect(await bytesAfterCheckpoint(directory)).to.equal(0);
  });

  it("F4: loadLease skips a stale lease index record", async () => {
    const directory = join(await makeDirectory(), "1");
    const store = await openWithGroup(directory);
    await applyTo(store, [{ kind: "put", key: bytes("a"), value: bytes("v"), lease: 5 }, ...puts], 2);
    await store.close({ checkpoint: durableNow });
    const level = await openDatabase(join(directory, "store-1"), { ...storeOptions({}), create: false });
    const batch = level.batch();
    batch.put(attachedKey(5, bytes("key-0")), MARK);
    await batch.write({ sync: true });
    await level.close();
    const opened = await openWithGroup(directory);
    expect((await opened.loadLease(5)).map(({ key }) => Buffer.from(key).toString())).to.deep.equal(["a"]);
    await opened.close();
  });
});
