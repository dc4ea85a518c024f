import type { KeyValue as Entry } from "@raftkv/store";
import { singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import type { LeaseIds } from "../api/lease-ids.js";
import type { Init, KeyValue } from "../wire/index.js";

export interface Keys {
  readonly key: Uint8Array;
  /** An empty `range_end` selects only `key`. A single zero byte selects all keys from `key` onward. */
  readonly range_end: Uint8Array;
}

/** Returns null if the range is empty because its end is not after its start. */
export function rangeOf({ key, range_end: end }: Keys): KeyRange | null {
  if (end.length === 0) return singleKey(key);
  if (end.length === 1 && end[0] === 0) return { start: key, end: null };
  return Buffer.compare(key, end) < 0 ? { start: key, end } : null;
}

export function toKeyValue(entry: Entry, ids: LeaseIds, keysOnly = false): Init<KeyValue> {
  return {
    key: entry.key,
    create_revision: entry.createRevision,
    mod_revision: entry.modRevision,
    version: entry.version,
    value: keysOnly ? undefined : entry.value,
    lease: ids.of(entry.lease),
  };
}
