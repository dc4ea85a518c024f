import { expect } from "chai";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { collectAndClose, expectRecords, whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, modelOf, openWithGroup, whenWritten } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { dumpRecords } from "../support/recording-disk.js";

const put = (key: string, lease = 0): Operation => ({
  kind: "put",
  key: Buffer.from(key),
  value: Buffer.from("v"),
  lease,
});
const remove = (key: string): Operation => ({ kind: "delete", key: Buffer.from(key) });
const compact: Operation = { kind: "compact", behind: 0 };

/**
 * Each case has the entries up to the checkpoint (`kept`), and the later entries that the rollback must undo, with one
 * change each (`undone`). Compacted history is garbage-collected between the two.
 */
const LOGS: readonly (readonly [title: string, kept: Operation[], undone: Operation[]])[] = [
  ["S4: undoes a put after a deletion at the floor", [put("a"), remove("a"), compact], [put("a")]],
  [
    "S4: undoes puts after a deletion that was collected below the floor",
    [put("a"), remove("a"), put("b"), compact],
    [put("a"), put("a"), put("b")],
  ],
  [
    "S4: distinguishes a collected deletion from one above the floor",
    [put("a"), put("b"), remove("a"), compact, remove("b")],
    [put("b"), put("a"), remove("a")],
  ],
  [
    "S3: attaches each key to the lease that it had, and to no other",
    [put("moved", 1), put("freed", 1), put("deleted", 2), put("attached")],
    [put("moved", 2), put("freed"), remove("deleted"), put("attached", 1), put("new", 3)],
  ],
];

// The rollback takes a different path if versions newer than the checkpoint were flushed to the sorted tables.
for (const [tables, options] of [
  ["unchanged", {}],
  ["ahead of the checkpoint", { memtableBytesMax: 0 }],
] as const) {
  describe(`returnToCheckpoint, when the sorted tables are ${tables}`, () => {
    afterEach(removeDirectories);

    for (const [title, kept, undone] of LOGS) {
      it(title, async () => {
        const directory = await makeDirectory();
        const operations = [...kept, ...undone];
        const store = await openWithGroup(directory, options);
        await applyTo(store, operations, kept.length);
        await store.checkpoint(durableNow);
        await whenCollected(store);
        // A collected deletion is still in memory, so the key's next change names it as the version to roll back to.
        await applyTo(store, operations, operations.length);
        await whenWritten(store);
        await store.close();
        const opened = await openWithGroup(directory);
        expect([opened.applied.index, opened.undoneChanges]).to.deep.equal([kept.length, undone.length]);
        await collectAndClose(opened);
        expectRecords(await dumpRecords(directory), modelOf(kept));
      });
    }
  });
}
