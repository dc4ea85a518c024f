import { nextTurn } from "../bytes/turns.js";
import { findEntry } from "./entries.js";
import { hashKey } from "./key-order.js";
import { BlockScratch } from "./table.js";
import type { TablesView } from "./table-scan.js";
import { performance } from "../bytes/timers.js";

/** So long one turn of the event loop looks up keys (C5). By time, since one that is not in the page cache takes as long as hundreds that are. */
const LOOKUP_MS = 1;

/** The value of a key, a copy; undefined when it is not there. */
export function find({ memory, tables }: TablesView, key: Buffer): Buffer | undefined {
  const written = findInMemory(memory, key);
  if (written !== undefined) return written ?? undefined;
  if (tables.length === 0) return undefined;
  const hash = hashKey(key, 0, key.length);
  for (const table of tables) {
    const found = table.get(key, hash);
    if (found !== undefined) return found ?? undefined;
  }
  return undefined;
}

/** The same of many keys, in short turns: one table after the other, so that keys in their order cost one reading of a block for all that it has of them. */
export async function findMany(
  { memory, tables }: TablesView,
  keys: readonly Buffer[],
): Promise<(Buffer | undefined)[]> {
  const found = keys.map((key) => findInMemory(memory, key));
  const hashes = keys.map((key) => hashKey(key, 0, key.length));
  const scratch = new BlockScratch();
  let left = found.flatMap((value, at) => (value === undefined ? [at] : []));
  let until = 0;
  for (const table of tables) {
    scratch.forget();
    const missing: number[] = [];
    for (const at of left) {
      if (performance.now() >= until) {
        await nextTurn();
        until = performance.now() + LOOKUP_MS;
      }
      found[at] = table.get(keys[at] as Buffer, hashes[at] ?? 0, scratch);
      if (found[at] === undefined) missing.push(at);
    }
    left = missing;
  }
  return found.map((value) => value ?? undefined);
}

/** A copy; null when the key is removed, undefined when it is not there. */
function findInMemory(memory: TablesView["memory"], key: Buffer): Buffer | null | undefined {
  for (const entries of memory) {
    const found = findEntry(entries, key);
    if (found !== undefined) return found === null ? null : Buffer.from(found);
  }
  return undefined;
}
