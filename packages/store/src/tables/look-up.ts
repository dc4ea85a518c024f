import { nextTurn, performance } from "@raftkv/base/timers";
import { findEntry } from "./entries.js";
import { hashKey } from "./key-order.js";
import { BlockScratch } from "./table.js";
import type { TablesView } from "./table-scan.js";

/** The time that `findMany` may use per event-loop turn (C5). It limits time, not keys, as lookup costs vary widely. */
const LOOKUP_MS = 1;

/**
 * Returns a copy of the key's value, or undefined if the key is absent. The write buffers (`memory`) and the tables are
 * searched newest first. A result of null is a removal (a tombstone), which ends the search and counts as absent.
 */
export function find({ memory, tables }: TablesView, key: Buffer): Buffer | undefined {
  const buffered = findInMemory(memory, key);
  if (buffered !== undefined) return buffered ?? undefined;
  if (tables.length === 0) return undefined;
  const hash = hashKey(key, 0, key.length);
  for (const table of tables) {
    const found = table.get(key, hash);
    if (found !== undefined) return found ?? undefined;
  }
  return undefined;
}

/** Looks up many keys, yielding to the event loop. It searches table by table, so nearby keys share block reads. */
export async function findMany(
  { memory, tables }: TablesView,
  keys: readonly Buffer[],
): Promise<(Buffer | undefined)[]> {
  const found = keys.map((key) => findInMemory(memory, key));
  const hashes = keys.map((key) => hashKey(key, 0, key.length));
  const scratch = new BlockScratch();
  let unresolved = found.flatMap((value, at) => (value === undefined ? [at] : []));
  let turnEndMs = 0;
  for (const table of tables) {
    scratch.forget();
    const missing: number[] = [];
    for (const at of unresolved) {
      if (performance.now() >= turnEndMs) {
        await nextTurn();
        turnEndMs = performance.now() + LOOKUP_MS;
      }
      found[at] = table.get(keys[at] as Buffer, hashes[at] ?? 0, scratch);
      if (found[at] === undefined) missing.push(at);
    }
    unresolved = missing;
  }
  return found.map((value) => value ?? undefined);
}

/** Returns a copy of the value, null for a removal, or undefined if there is no entry. */
function findInMemory(memory: TablesView["memory"], key: Buffer): Buffer | null | undefined {
  for (const entries of memory) {
    const found = findEntry(entries, key);
    if (found !== undefined) return found === null ? null : Buffer.from(found);
  }
  return undefined;
}
