import { nextTurn } from "@raftkv/base/timers";
import type { KeyRange } from "@raftkv/base";
import { LatestScan } from "../memory/latest-scan.js";
import type { ScanSource } from "../memory/latest-scan.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import type { KeyValue } from "../record/key-value.js";
import { attachedTo, userKeyOf } from "../record/record-keys.js";
import type { Position } from "../record/position.js";
import { aliveAt } from "./history.js";
import { peekKey } from "./read-key.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";
import type { Version } from "../record/version.js";

const KEYS_PER_TURN = 256;
const FORWARDS = { reverse: false, highWaterMarkBytes: 64 * 1024 };

/** A key that existed when the range was loaded. */
export interface LoadedKey extends Omit<KeyValue, "value"> {
  /** Returns a copy of the value, reading LevelDB unless the value is small or cached. */
  readonly value: () => Uint8Array;
}

/** The live keys of a range in key order, preloaded for a log entry that reads the range. */
export type LoadedRange = readonly LoadedKey[];

export interface LeaseKeys {
  readonly keys: readonly Uint8Array[];
  readonly more: boolean;
}

/** Loads all live keys of a range at `revision`, which must be the current revision. */
export async function loadRange(source: ScanSource, range: KeyRange, revision: number): Promise<LoadedRange> {
  const loadedKeys: LoadedKey[] = [];
  const scan = new LatestScan(source, range, { isForEntry: true, liveAt: revision });
  try {
    while (await scan.nextStep()) {
      for (; scan.isAtKey; scan.advance()) {
        const version = aliveAt(source, scan.at, revision);
        if (version !== null) loadedKeys.push(loadedKey(source, version, scan.at.key));
      }
    }
    return loadedKeys;
  } finally {
    await scan.close();
  }
}

/** Loads a lease's keys and keeps their versions in memory. No log entry may be applied until this resolves. */
export async function loadLease(
  source: ScanSource & { readonly latest: LatestVersions },
  lease: number,
): Promise<LoadedRange> {
  const { database, queue, latest } = source;
  const iterator = database.iterator({ ...attachedTo(lease), ...FORWARDS });
  const versionsByKey = new Map<string, Version>();
  const add = (key: Buffer): void => {
    const version = latest.get(key);
    // Skip a stale index record. The key may have been detached, or LevelDB may have revived a deleted record.
    if (version?.lease !== lease) return;
    latest.hold(version);
    versionsByKey.set(version.key, version);
  };
  // The lease index is in LevelDB, except for its newest records, which are still in the write queue.
  for (const recordKey of queue.attachedTo(lease)) add(userKeyOf(recordKey));
  try {
    for (;;) {
      const records = await iterator.nextv(KEYS_PER_TURN);
      if (records.length === 0) break;
      for (const [recordKey] of records) add(userKeyOf(recordKey));
      await nextTurn();
    }
  } finally {
    await iterator.close();
  }
  const inOrder = [...versionsByKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  const loadedKeys: LoadedKey[] = [];
  for (const version of inOrder) {
    if (!isTimeLeft()) await scanTurn(true);
    loadedKeys.push(loadedKey(source, version, Buffer.from(version.key, "latin1")));
  }
  return loadedKeys;
}

/** Lists the keys attached to a lease at `source.position`, in key order. Entries may be applied concurrently. */
export async function keysOfLease(
  source: ScanSource & { readonly latest: LatestVersions; readonly position: Position },
  lease: number,
  limit: { readonly maxKeys: number; readonly maxBytes: number },
): Promise<LeaseKeys> {
  const { database, position, queue } = source;
  const names = new Set<string>();
  let bytes = 0;
  // Adds the key unless it is a duplicate or no longer has this lease. Returns false if it would exceed a limit.
  const tryAdd = (key: Buffer): boolean => {
    const name = key.toString("latin1");
    if (names.has(name) || peekKey(source, key, position.revision)?.lease !== lease) return true;
    bytes += name.length;
    if (names.size === limit.maxKeys || bytes > limit.maxBytes) return false;
    names.add(name);
    return true;
  };
  for (const recordKey of queue.attachedTo(lease))
    if (!tryAdd(userKeyOf(recordKey))) return { keys: toKeys(names), more: true };
  const iterator = database.iterator({ ...attachedTo(lease), ...FORWARDS });
  try {
    for (;;) {
      const records = await iterator.nextv(KEYS_PER_TURN);
      if (records.length === 0) return { keys: toKeys(names), more: false };
      for (const [recordKey] of records)
        if (!tryAdd(userKeyOf(recordKey))) return { keys: toKeys(names), more: true };
      await nextTurn();
    }
  } finally {
    await iterator.close();
  }
}

function toKeys(names: ReadonlySet<string>): Buffer[] {
  return [...names].sort().map((name) => Buffer.from(name, "latin1"));
}

function loadedKey(source: ScanSource, found: Version, key: Buffer): LoadedKey {
  const { createRevision, modRevision, version, lease } = found;
  const value = (): Uint8Array => source.history.valueOf(found, key);
  return { key, createRevision, modRevision, version, lease, value };
}
