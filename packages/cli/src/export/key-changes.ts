import { compare, put, streamOfKey } from "@raftkv/client";
import type { Operation } from "@raftkv/client";
import type { Compare } from "@raftkv/client/internal";
import { toOperation, txn } from "@raftkv/client/internal";
import type { ExportEntry } from "./export-reader.js";
import type { KeyChange } from "./key-batches.js";
import { naming, quoted } from "./naming.js";

export function changeOf(entry: ExportEntry): KeyChange {
  const { key, line, value } = entry;
  return { operation: putOf(entry), key, bytes: key.length + value.length, line };
}

/** Writes all entries together if none of the `absent` keys exists, and the `further` compares hold. */
export function ifAbsent(
  absent: readonly Buffer[],
  entries: readonly [ExportEntry, ...ExportEntry[]],
  further: readonly Compare[] = [],
): KeyChange {
  const compares = [...absent.map((key) => compare(key).version.equals(0)), ...further];
  const all = txn<Uint8Array>()
    .if(...compares)
    .then(...entries.map(putOf));
  const bytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  const [{ key, line }] = entries;
  return { operation: toOperation(all), key, bytes, line, weight: 1 + compares.length + entries.length };
}

/**
 * Wraps a change in the `else` branch of a transaction without compares, where the cluster checks it but never runs it.
 * A change's `weight` counts its operations and compares, so the wrapping transaction adds one.
 */
export function inUnusedBranch({ operation, weight = 1, ...rest }: KeyChange): KeyChange {
  return { ...rest, operation: toOperation(txn().else(operation)), weight: weight + 1 };
}

function putOf({ key, line, ttlMs, value }: ExportEntry): Operation<Uint8Array> {
  try {
    // A version without streams may have written an ordinary key that looks like a stream's internal key. `put` rejects
    // such a key unless `anyKey` is set.
    return put(key, value, {
      anyKey: streamOfKey(key) !== null,
      ...(ttlMs === 0 ? {} : { ttlSeconds: ttlMs / 1000 }),
    });
  } catch (error) {
    throw naming(`the key ${quoted(key)} (line ${line})`, error);
  }
}
