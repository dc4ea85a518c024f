// The tests damage three kinds of record: a change in the history (`changeKey`), a key's latest version (`latestKey`),
// and a mark, which lists a key in the index of its lease (`attachedKey`). "The rollback" happens when a store is
// opened, and undoes everything after its checkpoint.
import { cp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  Store,
  StoreCorruptError,
  installSnapshot,
  receiveSnapshot,
  settleSnapshot,
  verifyStoreFiles,
} from "@raftkv/store";
import type { Checkpoint, StoreOptions } from "@raftkv/store";
import { expect } from "chai";
import { openDatabase } from "../../dist/disk/open-database.js";
import { MARK, attachedKey, changeKey, latestKey } from "../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, openWithGroup } from "../support/log.js";
import type { KeyOperation, Operation } from "../support/model.js";
import { EXISTING, editRecords, locationOf } from "../support/raw-records.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const put = (key: string, lease = 0): KeyOperation => ({
  kind: "put",
  key: bytes(key),
  value: Buffer.alloc(100, key),
  lease,
});
const ALL = { maxChanges: Infinity, maxBytes: Infinity };
const LEASE = 7;

/**
 * The log of the store that each test damages a copy of. The compaction floor is 3. Revision 4 has three changes, which
 * are not in key order. Revisions 8 to 15 form a pack: one LevelDB record, stored under revision 8 and the empty key.
 * The last revision is 16.
 */
const LOG: Operation[] = [
  put("old"),
  put("replaced"),
  put("leased", LEASE),
  { kind: "compact", behind: 0 },
  { kind: "txn", operations: [put("b"), put("c"), put("a")] },
  put("replaced"),
  ...Array.from({ length: 11 }, (_, i) => put(`key-${i + 6}`)),
];

/** Returns the `StoreCorruptError` that `read` must throw. */
async function damageOf(read: () => unknown): Promise<StoreCorruptError> {
  try {
    await read();
  } catch (error) {
    if (error instanceof StoreCorruptError) return error;
    throw error;
  }
  throw new Error("the damage was not noticed");
}

/** Sends a snapshot of `store` into `directory`, and leaves it there to be installed. */
async function send(
  store: Store,
  directory: string,
  change?: (head: Checkpoint) => Checkpoint,
): Promise<Checkpoint> {
  const [reader, writer] = [await store.openSnapshot(), await receiveSnapshot(directory)];
  while (!writer.complete) await writer.add((await reader.chunk(writer.next)) ?? Buffer.alloc(0));
  await reader.close();
  return writer.finish(change);
}

describe("Store with a damaged or missing record", () => {
  let original = "";
  const opened: Store[] = [];
  before(async () => {
    original = join(await makeDirectory(), "1");
    const store = await openWithGroup(original);
    await applyTo(store, LOG, LOG.length);
    await store.checkpoint(durableNow);
    await whenCollected(store);
    await store.close({ checkpoint: durableNow });
  });
  afterEach(() => Promise.all(opened.splice(0).map((store) => store.close())));
  after(removeDirectories);

  async function copy(): Promise<string> {
    const directory = join(await makeDirectory(), "1");
    await cp(original, directory, { recursive: true });
    return directory;
  }

  async function open(directory: string, options: Partial<StoreOptions> = {}): Promise<Store> {
    const store = await openWithGroup(directory, options, undefined, {
      keysOfLease: (lease) => (lease === LEASE ? 1 : null),
    });
    opened.push(store);
    return store;
  }

  /** Deletes one LevelDB record, by default in a fresh copy of the store, and opens the store. */
  async function openWithout(
    key: Buffer,
    directory?: string,
    options?: Partial<StoreOptions>,
  ): Promise<Store> {
    const target = directory ?? (await copy());
    await editRecords(target, (_, batch) => batch.del(key));
    return open(target, options);
  }

  it("S11: get rejects a record that was copied from another key, and names key and revision", async () => {
    const directory = await copy();
    await editRecords(directory, (records, batch) => {
      const [, ofB = MARK] = records.find(([key]) => key.equals(changeKey(4, bytes("b")))) ?? [];
      batch.put(changeKey(4, bytes("a")), ofB);
    });
    const store = await open(directory);
    const damage = await damageOf(() => store.get(bytes("a")));
    expect(damage).to.deep.include({ keys: [bytes("a")], revisions: { from: 4, to: 4 } });
    expect(damage.message).to.include('the change of the key "a" at revision 4 with its checksum');
  });

  it("S13: changes fails at a missing change, and names the affected revisions", async () => {
    // Each row has the deleted record's revision and key, and the last revision that the record covers.
    const missing = [
      [4, "a", 4],
      [4, "b", 4],
      [5, "replaced", 5],
      [8, "", 15],
      [16, "key-16", 16],
    ] as const;
    for (const [from, key, to] of missing) {
      const store = await openWithout(changeKey(from, bytes(key)));
      expect((await damageOf(() => store.changes(4, ALL))).revisions).to.deep.equal({ from, to });
    }
  });

  it("S13: verify fails if any record that a read could need is missing", async () => {
    const missing = [
      changeKey(1, bytes("old")),
      changeKey(2, bytes("replaced")),
      changeKey(4, bytes("a")),
      changeKey(4, bytes("b")),
      changeKey(5, bytes("replaced")),
      changeKey(8, bytes("")),
      changeKey(16, bytes("key-16")),
      attachedKey(LEASE, bytes("leased")),
    ];
    for (const key of missing) {
      const store = await openWithout(key);
      expect(await damageOf(() => store.verify())).to.equal(store.damage);
    }
  });

  it("S11: verify fails on a wrong checksum in any kind of record", async () => {
    const keys = [
      attachedKey(LEASE, bytes("leased")),
      changeKey(4, bytes("a")),
      changeKey(8, bytes("")),
      bytes("K"),
    ];
    for (const key of keys) {
      const directory = await copy();
      await editRecords(directory, (_, batch) => batch.put(key, bytes("other bytes")));
      const store = await open(directory);
      expect((await damageOf(() => store.verify())).message).to.include("with its checksum");
    }
  });

  it("S13: verify fails on a latest version that is malformed or newer than the store", async () => {
    const ofRevision100 = Buffer.from("0064006401000000", "hex");
    for (const record of [Buffer.from([0xff]), ofRevision100]) {
      const directory = await copy();
      const database = await openDatabase(await locationOf(directory), EXISTING);
      const batch = database.batch();
      batch.put(latestKey(bytes("new")), record);
      await batch.write({ sync: true });
      await database.close();
      const store = await open(directory);
      expect((await damageOf(() => store.verify())).keys).to.deep.equal([bytes("new")]);
    }
  });

  it("S13: loadLease and keysOfLease fail if they find fewer keys than the group has counted", async () => {
    const mark = attachedKey(LEASE, bytes("leased"));
    const [one, other] = [await openWithout(mark), await openWithout(mark)];
    expect((await damageOf(() => one.loadLease(LEASE))).message).to.include("1 keys of lease 7");
    await damageOf(() => other.keysOfLease(LEASE, { maxKeys: 10, maxBytes: 1_000 }));
  });

  it("S13: hash fails if an expiring key has no lease index record, unless that is still queued", async () => {
    // Lease ids just above 2^51 encode a key's own expiry time.
    const [directory, due] = [await copy(), 2 ** 51 + 1];
    const before = await open(directory);
    await applyTo(before, [...LOG, put("due", due)], LOG.length + 1);
    await before.hash();
    await before.close({ checkpoint: durableNow });
    const store = await openWithout(attachedKey(due, bytes("due")), directory);
    expect((await damageOf(() => store.hash())).keys).to.deep.equal([bytes("due")]);
  });

  /** Returns a closed store whose sorted tables have `key` at revision 17, which is after the checkpoint. */
  async function flushedAfterCheckpoint(key: string): Promise<string> {
    const directory = await copy();
    const store = await openWithGroup(directory);
    await applyTo(store, [...LOG, put(key)], LOG.length + 1);
    await store.checkpoint(() => Promise.reject(new Error("the log is behind"))).catch(() => undefined);
    await store.close();
    return directory;
  }

  it("S13: the rollback does not mistake a missing change below the floor for a deletion", async () => {
    const directory = await flushedAfterCheckpoint("old");
    const damage = await damageOf(() => openWithout(changeKey(1, bytes("old")), directory));
    expect(damage.keys).to.deep.equal([bytes("old")]);
  });

  it("S13: ranges and puts reject a latest version that the rollback could not undo", async () => {
    const directory = await flushedAfterCheckpoint("old");
    const loading = await openWithout(changeKey(17, bytes("old")), directory);
    await damageOf(() => loading.rangeForEntry({ range: { start: bytes("old"), end: null } }));
    await loading.close();
    const store = await open(directory);
    store.fail(await damageOf(() => applyTo(store, [...LOG, put("old")], LOG.length + 1)));
  });

  it("S14: calls onDamage once instead of onFailure, and rejects every later call", async () => {
    const reported: unknown[] = [];
    const options = {
      onDamage: (error: unknown) => void reported.push(error),
      onFailure: () => void reported.push("failure"),
    };
    const store = await openWithout(changeKey(1, bytes("old")), undefined, options);
    expect(store.get(bytes("a"))).to.include({ modRevision: 4 });
    const damage = await damageOf(() => store.get(bytes("old")));
    for (const use of [
      () => store.get(bytes("a")),
      () => store.hash(),
      () => store.beginBatch(),
      () => store.checkpoint(durableNow),
    ])
      expect(await damageOf(use)).to.equal(damage);
    expect(reported).to.deep.equal([damage]);
  });

  it("S14: can be replaced by a snapshot, even if its checkpoint file is unreadable", async () => {
    const directory = await copy();
    await writeFile(join(directory, "checkpoint"), "damaged");
    const { index, term } = await send(await open(await copy()), directory);
    expect(await readdir(directory)).to.include("store-1");
    await damageOf(() => settleSnapshot(directory, { index: index - 1, term }));
    expect(await settleSnapshot(directory, { index, term })).to.equal(true);
    await (await open(directory)).verify();
  });

  it("S13: detects a missing change after a restore, but accepts the revisions that it skipped", async () => {
    const directory = join(await makeDirectory(), "1");
    await send(await open(await copy()), directory, (head) => ({ ...head, revision: 1_000 }));
    await installSnapshot(directory);
    const restored = await open(directory);
    await applyTo(restored, [...LOG, put("new")], LOG.length + 1);
    await restored.checkpoint(durableNow);
    expect((await restored.changes(4, ALL)).changes).to.have.length(16);
    await restored.verify();
    await restored.close();
    const store = await openWithout(changeKey(4, bytes("a")), directory);
    await damageOf(() => store.changes(4, ALL));
  });

  it("S13: does not take a direct write that changed no key for damage, even after reopening", async () => {
    const directory = await makeDirectory();
    const before = await Store.open(directory);
    await before.applyMutations([]);
    await before.applyMutations([put("a"), put("b"), put("a")]);
    await before.close();
    const { changes } = await (await open(directory)).changes(1, ALL);
    expect(changes.map(({ revision, sub }) => [revision, sub])).to.deep.equal([
      [2, 0],
      [2, 1],
    ]);
  });

  it("verifyStoreFiles finds a damaged or missing LevelDB table, and ignores an unfinished one", async () => {
    const directory = await copy();
    const location = await locationOf(directory);
    const file = join(location, (await readdir(location)).find((name) => name.endsWith(".ldb")) ?? "");
    await writeFile(join(location, "999999.ldb"), "unfinished");
    await verifyStoreFiles(directory);
    const table = await readFile(file);
    table[5] = (table[5] ?? 0) ^ 1;
    await writeFile(file, table);
    expect((await damageOf(() => verifyStoreFiles(directory))).message).to.include(
      `${file}: expected the data block at byte 0`,
    );
    await rm(file);
    expect(await damageOf(() => verifyStoreFiles(directory))).to.include({ file });
  });
});
