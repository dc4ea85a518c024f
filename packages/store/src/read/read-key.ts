import { asBuffer } from "../bytes/bytes.js";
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
  const { latest, history } = source;
  const newest = latest.get(bytes);
  const found = aliveBy(history, newest, bytes, revision);
  if (found === null) return null;
  const version = history.withValue(found, bytes);
  if (version !== found && found === newest) latest.keep(version);
  return valued(source, version, bytes);
}

/** Like `readKey`, but returns an empty value. */
export function peekKey({ latest, history }: KeySource, key: Uint8Array, revision: number): KeyValue | null {
  const bytes = asBuffer(key);
  const found = aliveBy(history, latest.get(bytes), bytes, revision);
  return found === null ? null : keyValueOf(found, bytes, NO_VALUE);
}

function aliveBy(history: History, newest: Version | null, key: Buffer, revision: number): Version | null {
  const found = newest === null ? null : history.at(newest, key, revision);
  return found === null || isDeletion(found) ? null : found;
}
