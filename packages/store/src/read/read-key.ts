import { asBuffer } from "@raftkv/base";
import type { History } from "./history.js";
import type { KeyValue } from "../record/key-value.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { keyValueOf, valued } from "./range.js";
import { isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";

interface KeySource {
  readonly latest: LatestVersions;
  readonly history: History;
}

const NO_VALUE = Buffer.alloc(0);

/** Reads a key at `revision`, or returns null if it did not exist then. The value is a copy. */
export function readKey(source: KeySource, key: Uint8Array, revision: number): KeyValue | null {
  const bytes = asBuffer(key);
  const found = findWithValue(source, bytes, revision);
  return found === null ? null : valued(source, found, bytes);
}

/** Like `readKey`, but the value is a view of the store's memory, which is never written again once it has been read. */
export function viewKey(source: KeySource, key: Uint8Array, revision: number): KeyValue | null {
  const bytes = asBuffer(key);
  const found = findWithValue(source, bytes, revision);
  return found === null
    ? null
    : keyValueOf(found, bytes, found.source.subarray(found.valueStart, found.valueEnd));
}

function findWithValue({ latest, history }: KeySource, bytes: Buffer, revision: number): Version | null {
  const newest = latest.get(bytes);
  const found = liveAt(history, newest, bytes, revision);
  if (found === null) return null;
  const withValue = history.withValue(found, bytes);
  // A different object means that the value had to be fetched. It is cached for the next read, unless it is an old one.
  if (withValue !== found && found === newest) latest.keep(withValue);
  return withValue;
}

/** Like `readKey`, but returns an empty value, which may save a read of the history. */
export function peekKey({ latest, history }: KeySource, key: Uint8Array, revision: number): KeyValue | null {
  const bytes = asBuffer(key);
  const found = liveAt(history, latest.get(bytes), bytes, revision);
  return found === null ? null : keyValueOf(found, bytes, NO_VALUE);
}

/** Steps back from the key's `newest` version to the one at `revision`. Returns null if the key did not exist then. */
function liveAt(history: History, newest: Version | null, key: Buffer, revision: number): Version | null {
  const found = newest === null ? null : history.at(newest, key, revision);
  return found === null || isDeletion(found) ? null : found;
}
