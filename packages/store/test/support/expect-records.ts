import { decodeRecord } from "../../dist/record/record.js";
import { attachedKey, changeKey, isMark, latestKey } from "../../dist/record/record-keys.js";
import type { Change, Store } from "@raftkv/store";
import { until } from "@raftkv/kit";
import { durableNow } from "./log.js";
import type { Model } from "./model.js";
import { expectEqual } from "./equal.js";

/**
 * Checks that LevelDB holds exactly the expected records after all history below `model.floor` is collected. These are
 * the lease index and, for each key, its changes from the floor on, its newest earlier change (unless a deletion), and
 * its latest version (unless a deletion at or below the floor). Facts that differ between replicas are ignored.
 */
export function expectRecords(records: ReadonlyMap<string, Buffer>, model: Model): void {
  const expected = new Map<string, unknown>();
  const changesOf = new Map(model.keys.map((key) => [key.toString("hex"), new Array<Change>()]));
  for (const change of model.changes) changesOf.get(Buffer.from(change.key).toString("hex"))?.push(change);
  for (const key of model.keys) {
    const changes = changesOf.get(key.toString("hex")) ?? [];
    const kept = changes.filter(({ revision, kind }, i) => {
      const next = changes[i + 1]?.revision ?? Number.POSITIVE_INFINITY;
      return revision >= model.floor || (next > model.floor && kind === "put");
    });
    for (const [i, change] of kept.entries()) {
      const { revision, sub, version, lease } = change;
      const facts = { revision, sub, version, lease, created: change.createRevision };
      const value = Buffer.from(change.value).toString("latin1");
      expected.set(changeKey(revision, key).toString("hex"), { ...facts, value });
      if (i < kept.length - 1 || (change.kind === "delete" && revision === model.floor)) continue;
      expected.set(latestKey(key).toString("hex"), facts);
      if (lease !== 0) expected.set(attachedKey(lease, key).toString("hex"), null);
    }
  }
  expectEqual([...records.keys()].sort(), [...expected.keys()].sort());
  for (const [key, record] of records) expectEqual(factsOf(key, record), expected.get(key), key);
}

/** Decodes the fields that are equal on all replicas. `key` is in hex, and the key of a change starts with 48 ("H"). */
function factsOf(key: string, record: Buffer): unknown {
  if (isMark(record)) return null;
  const { modRevision, sub, version, lease, createRevision, valueStart } = decodeRecord("", record, "");
  const facts = { revision: modRevision, sub, version, lease, created: createRevision };
  return key.startsWith("48") ? { ...facts, value: record.toString("latin1", valueStart) } : facts;
}

/** Resolves when the garbage collector has reached the compaction floor of the last checkpoint. */
export async function whenCollected(store: Store): Promise<void> {
  await until("history is collected", () => store.collected >= (store.checkpointed?.floor ?? 0));
}

/** Writes a checkpoint, waits until all compacted history is collected, and closes the store. */
export async function collectAndClose(store: Store): Promise<void> {
  await store.checkpoint(durableNow);
  await whenCollected(store);
  await store.close({ checkpoint: durableNow });
}
