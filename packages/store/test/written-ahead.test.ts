// `writeAhead` writes a large entry's changes over several event-loop turns. They take effect at `beginEntry`.

import { expect } from "chai";
import type { Change, KeyRange, MutationBatch, Store } from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { expectContents } from "./support/expect-contents.js";
import {
  KEYS,
  LEASES,
  applyChange,
  applyInSplits,
  applyTo,
  durableNow,
  modelOf,
  openWithGroup,
  randomLog,
} from "./support/log.js";
import type { KeyOperation, Model, Operation } from "./support/model.js";
import { withSeeds } from "./support/random.js";
import type { Random } from "./support/random.js";

const ALL: KeyRange = { start: Buffer.alloc(0), end: null };
const NO_LIMIT = { maxChanges: Infinity, maxBytes: Infinity };

const copied = (changes: readonly Change[]): Change[] =>
  changes.map((change) => ({ ...change, key: Buffer.from(change.key), value: Buffer.from(change.value) }));

/** A change of each key. */
function changesOfAll(random: Random): KeyOperation[] {
  return KEYS.map((key): KeyOperation => {
    if (random.chance(0.6)) return { kind: "delete", key };
    const lease = random.chance(0.5) ? random.pick(LEASES) : 0;
    return { kind: "put", key, value: Buffer.alloc(random.below(100), "new"), lease };
  });
}

/** Asserts that every kind of read shows the model's state after entry `index`, and nothing later. */
async function expectStateAfterEntry(store: Store, model: Model, index: number): Promise<void> {
  const revision = model.revisionAt[index] ?? 0;
  const floor = model.floorAt[index] ?? 0;
  const entries = model.range({ range: ALL, revision });
  expect(store.applied.index).to.equal(index);
  expect(store.revision).to.equal(revision);
  expect(store.keys).to.equal(entries.length);

  const latest = await store.changes(revision, NO_LIMIT);
  expect(copied(latest.changes)).to.deep.equal(
    model.changes.filter((change) => change.revision === revision),
  );
  expect(latest.nextRevision).to.equal(revision + 1);

  for (const key of KEYS) expect(store.get(key)).to.deep.equal(model.get(key, revision));
  expect((await store.range({ range: ALL })).entries).to.deep.equal(entries);
  expect((await store.hash()).hash).to.equal(model.hash(revision));
  for (const lease of LEASES) {
    const { keys } = await store.keysOfLease(lease, { maxKeys: 100, maxBytes: 10_000 });
    expect(keys).to.deep.equal(entries.filter((entry) => entry.lease === lease).map(({ key }) => key));
  }

  const all = await store.changes(floor + 1, NO_LIMIT);
  expect(all.nextRevision).to.be.at.most(revision + 1);
  const expected = model.changes.filter(({ revision: at }) => at > floor && at < all.nextRevision);
  expect(copied(all.changes)).to.deep.equal(expected);
}

/** Applies the first half of the operations, waits until `pause.isOver`, and then applies the rest. */
function* inTwoHalves(
  batch: MutationBatch,
  operations: readonly KeyOperation[],
  pause: { readonly isOver: boolean },
): Generator<void, void, void> {
  for (const [i, operation] of operations.entries()) {
    const isSecondHalf = 2 * i >= operations.length;
    if (isSecondHalf) while (!pause.isOver) yield;
    applyChange(batch, operation);
    yield;
  }
}

describe("Store.writeAhead", () => {
  afterEach(removeDirectories);

  // The log has 201 ordinary entries. Entry 202 is written ahead, and stops halfway until the reads have been checked.
  it("S5: hides the changes until beginEntry, and checkpoints and snapshots wait for all of them", async () => {
    await withSeeds(byTier(1, 6), async (random) => {
      const before: Operation[] = [
        ...randomLog(random, 200),
        { kind: "put", key: KEYS[1] as Buffer, value: Buffer.from("v") },
      ];
      const operations = changesOfAll(random);
      const log: Operation[] = [...before, { kind: "txn", operations }];
      const model = modelOf(log);
      const directory = await makeDirectory();
      const options = {
        headerBytesMax: random.pick([0, 3_000, 1_000_000]),
        memtableBytesMax: random.pick([3_000, 1_000_000]),
      };
      let store = await openWithGroup(directory, options);
      await applyInSplits(store, log, 200, random);
      if (random.chance(0.3)) await store.checkpoint(durableNow);
      await applyTo(store, log, 201);

      const batch = store.beginBatch();
      const pause = { isOver: false };
      const writing = store.writeAhead(batch, inTwoHalves(batch, operations, pause));
      const checkpointing = store.checkpoint(durableNow);
      const openingSnapshot = store.openSnapshot();
      await expectStateAfterEntry(store, model, 201).finally(() => (pause.isOver = true));
      await writing;
      expect(store.applied.index).to.equal(201);

      batch.beginEntry(202, 1);
      expect(store.get(KEYS[0] as Buffer)).to.deep.equal(model.get(KEYS[0] as Buffer));
      await store.applyMutationsRaft(batch);
      expect(await checkpointing).to.include({ index: 202, revision: model.revision });
      const reader = await openingSnapshot;
      expect(reader.position).to.include({ index: 202, revision: model.revision });
      await reader.close();

      await expectContents(store, model, random);
      await store.close();
      store = await openWithGroup(directory, options);
      await expectContents(store, model, random);
      await store.close();
    });
  });

  it("C5: skips onChanges for an entry with thousands of changes, but changes() lists them", async () => {
    const store = await openWithGroup(await makeDirectory());
    const reported: number[] = [];
    store.onChanges = (changes) => reported.push(...changes.map(({ revision }) => revision));
    const keys = Array.from({ length: 5_000 }, (_, i) => Buffer.from(`k${(i * 7_919) % 5_000}`));
    const operations = keys.map((key): KeyOperation => ({ kind: "put", key, value: key }));
    const batch = store.beginBatch();
    await store.writeAhead(batch, inTwoHalves(batch, operations, { isOver: true }));
    batch.beginEntry(1, 1);
    await store.applyMutationsRaft(batch);
    const { changes, nextRevision } = await store.changes(1, { maxChanges: 1, maxBytes: 1 });
    expect(changes.map(({ key }) => Buffer.from(key).toString())).to.deep.equal(keys.map(String));
    expect(nextRevision).to.equal(2);

    // An ordinary entry 2 is reported. The no-op only stands in for entry 1, which is already applied.
    await applyTo(store, [{ kind: "noop" }, operations[0] as KeyOperation], 2);
    expect(reported).to.deep.equal([2]);
    await store.close();
  });
});
