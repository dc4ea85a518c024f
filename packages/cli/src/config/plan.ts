import { usageError } from "@raftkv/base/command";
import type { ExportEntry } from "../export/export-reader.js";
import { quoted } from "../export/naming.js";
import { keysOfTypes, typesIn } from "../formats/types.js";
import type { Types } from "../formats/types.js";
import { settingsIn } from "./settings.js";
import { holdsTypes, idOf, isOfQueue } from "./stored.js";
import type { Stored } from "./stored.js";

/** A null `value` deletes the key, and a null `previous` means that it is new. */
export interface Change {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  readonly previous: Uint8Array | null;
}

/** What makes the stored keys agree with a file. */
export interface Plan {
  /** The puts come first, so that a release in steps removes no setting before its successor exists. */
  readonly changes: readonly Change[];
  /** The file's keys that need no change. */
  readonly kept: readonly Change[];
}

/** @throws {CliError} BAD_INPUT if the file has a key that belongs to a lease or a queue, which no undo restores. */
export function planOf(
  entries: readonly ExportEntry[],
  stored: Stored,
  isPruning: boolean,
  types: Types = new Map(),
): Plan {
  const reserved = entries.find(holdsTypes);
  if (reserved !== undefined)
    throw usageError(`line ${reserved.line} has a name that is reserved for types`, "BAD_INPUT");
  // The settings that the file lacks keep their types.
  const earlier = isPruning ? [] : typesIn(settingsIn(stored, "", ["types"]).values);
  const typeEntries = keysOfTypes(new Map([...earlier, ...types])).map(([key, value]) => ({
    key: Buffer.from(key),
    value: Buffer.from(value),
    line: 0,
  }));
  const changes: Change[] = [];
  const kept: Change[] = [];
  const unnamed = new Map(stored.keys);
  for (const { key, line, value } of [...entries, ...typeEntries]) {
    const id = idOf(key);
    const { kind, kv } = stored.keys.get(id) ?? { kind: isOfQueue(id) ? "queue" : null, kv: null };
    if (kind === "lease" || kind === "queue")
      throw usageError(`line ${line} has the key ${quoted(key)}, which belongs to a ${kind}`, "BAD_INPUT");
    // A key that expires is written again, since a setting must stay.
    const isKept = kind !== "ttl" && kv !== null && value.equals(kv.value);
    (isKept ? kept : changes).push({ key, value, previous: kv?.value ?? null });
    unnamed.delete(id);
  }
  for (const { kind, kv } of unnamed.values())
    if (kind === "types" || (isPruning && kind === "setting"))
      changes.push({ key: kv.key, value: null, previous: kv.value });
  return { changes, kept };
}
