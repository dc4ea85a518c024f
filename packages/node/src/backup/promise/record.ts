// The cluster's record of its backup, and pure functions that update it. The record states a *promise*: which period of
// the cluster's history can be restored, from where, and with which key. Members compare their settings and the stored
// objects with the record, so that a backup cannot stop or decay unnoticed.
//
// The record is replicated as JSON. Every update preserves unknown fields, which a newer version may have added.
import { backupNoteIn } from "@raftkv/fsm";
import type { Checkpoint } from "@raftkv/store";
import { KNOBS } from "../../settings/knobs/knobs.js";
import { indexOf } from "../format/names.js";

const ANCESTORS_MAX = 16;

/** The promise is that the key `keyId` restores from `location` every moment from `fromIndex` to `index` (B12). */
export interface BackupRecord {
  /** A restored cluster inherits the record of its source cluster. This id shows that the record is not its own. */
  readonly clusterId: string;
  readonly location: string;
  readonly keyId: string;
  readonly keepMs: number;
  /** When the promise was made. */
  readonly sinceMs: number;
  /** The first promised snapshot. While its time is 0, the next audit chooses one from that index on. */
  readonly fromIndex: number;
  readonly fromMs: number;
  /** The last log index and revision that are known to be in the backup. */
  readonly index: number;
  readonly revision: number;
  /** When a member last read back all objects needed to restore the latest state, or 0. */
  readonly verifiedMs: number;
  /** Every object up to this snapshot has been read back once. */
  readonly verifiedIndex: number;
  /**
   * The keys that objects of the period may have. `untilIndex` is null for the one in use. `isKept` is false for a key
   * that a leader has used although the promise does not include it.
   */
  readonly keys: readonly {
    readonly id: string;
    readonly untilIndex: number | null;
    readonly isKept: boolean;
  }[];
  /** The retentions of the members that ask for less than `keepMs`. */
  readonly shorter: readonly { readonly name: string; readonly keepMs: number }[];
  /** The names of damaged objects: `incomplete` ones have the wrong size, and `unreadable` ones failed to read back. */
  readonly incomplete: readonly string[];
  readonly unreadable: readonly string[];
  /** The index of the last unreadable object for which that list had no room, or 0. */
  readonly unnamedIndex: number;
  /** Says which promised moments cannot be restored. */
  readonly loss: string | null;
  /** The last index of each other cluster in the location at the first listing, or null before that listing. */
  readonly neighbours: Readonly<Record<string, number>> | null;
  /** The other clusters that have written to the location since that listing. */
  readonly rivals: readonly string[];
  /**
   * A restore needs the names of the standbys (permanent learners), and the peer addresses of this cluster and of its
   * source (B15).
   */
  readonly standbys: readonly string[];
  readonly peers: readonly string[];
  readonly sourcePeers: readonly string[];
  /** The clusters from which this one descends by restores, nearest first. */
  readonly ancestors?: readonly string[];
}

/** One member's settings. */
export interface OwnSettings {
  readonly name: string;
  readonly location: string;
  readonly keyIds: readonly [string, ...string[]];
  readonly keepMs: number;
  readonly isKeepGiven: boolean;
}

export function parseRecord({ text }: { readonly text: string }): BackupRecord | null {
  return text === "" ? null : (JSON.parse(text) as BackupRecord);
}

/** Returns the standbys recorded in a snapshot of this cluster, as a field for `RestoredFrom` (B15). */
export function standbysIn(
  { state }: Checkpoint,
  clusterId: string,
): { readonly standbys?: readonly string[] } {
  const record = parseRecord(backupNoteIn((name) => state.get(name) ?? null));
  return record?.clusterId === clusterId && record.standbys.length > 0 ? { standbys: record.standbys } : {};
}

function lineageOf(record: BackupRecord | null): string[] {
  return record === null ? [] : [record.clusterId, ...(record.ancestors ?? [])].slice(0, ANCESTORS_MAX);
}

/** Returns the clusters that a store's data is known to have passed through (B15). */
export function lineageIn({ state }: Checkpoint): string[] {
  return lineageOf(parseRecord(backupNoteIn((name) => state.get(name) ?? null)));
}

/** Creates a cluster's first record. `source` is the record inherited through a restore, if any. */
export function newRecord(
  clusterId: string,
  own: OwnSettings,
  sinceMs: number,
  source: BackupRecord | null,
): BackupRecord {
  const { keyIds, location } = own;
  // The operator still relies on the retention and the key of the cluster that this one replaces.
  const keepMs = Math.max(own.keepMs, source?.location === location ? source.keepMs : 0);
  const keyId = source?.location === location && !keyIds.includes(source.keyId) ? source.keyId : keyIds[0];
  const period = { sinceMs, fromIndex: 0, fromMs: 0, index: 0, revision: 0, verifiedMs: 0, verifiedIndex: 0 };
  const found = { incomplete: [], unreadable: [], unnamedIndex: 0, loss: null, neighbours: null, rivals: [] };
  const members = { shorter: [], standbys: [], peers: [], sourcePeers: source?.peers ?? [] };
  const descent = source && { ancestors: lineageOf(source) };
  return { clusterId, location, keyId, keepMs, keys: [], ...period, ...found, ...members, ...descent };
}

/**
 * Renews the promise from a member's settings, when the operator accepts the backup as it is. The new period begins
 * after the last object whose key that member lacks.
 */
export function accepted(record: BackupRecord, own: OwnSettings, nowMs: number, index: number): BackupRecord {
  const { clusterId, keys, peers, sourcePeers, standbys, unnamedIndex, unreadable } = record;
  const isHeld = ({ id }: { readonly id: string }): boolean => own.keyIds.includes(id);
  const lost = keys.filter((key) => !isHeld(key)).map(({ untilIndex }) => (untilIndex ?? index) + 1);
  const fromIndex = Math.max(record.fromIndex, unnamedIndex + 1, ...lost);
  const kept = { peers, sourcePeers, standbys, unreadable, fromIndex };
  const held = keys.filter(isHeld).map((key) => ({ ...key, isKept: true }));
  return { ...record, ...newRecord(clusterId, own, nowMs, null), ...kept, keys: held };
}

/** Notes that a leader encrypts with this key from `index` on. */
export function withKey(record: BackupRecord, id: string, index: number): BackupRecord {
  const isKept = id === record.keyId || record.keys.some((key) => key.id === id && key.isKept);
  const others = record.keys
    .filter((key) => key.id !== id)
    .map((key) => ({ ...key, untilIndex: key.untilIndex ?? index }));
  return { ...record, keys: [...others, { id, untilIndex: null, isKept }] };
}

/**
 * Enters a member's retention. Any one member can lengthen the cluster's retention, but it is shortened only once all
 * `members` ask for less. A member that merely has the default does not count as asking for less (B14).
 */
export function withRetention(
  record: BackupRecord,
  { isKeepGiven, keepMs, name }: OwnSettings,
  members: readonly string[],
): BackupRecord {
  const isShorter = keepMs < record.keepMs && (isKeepGiven || keepMs !== KNOBS.backupKeepMs.default);
  const others = record.shorter.filter((one) => one.name !== name && members.includes(one.name));
  const shorter = [...others, ...(isShorter ? [{ name, keepMs }] : [])].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  if (shorter.length < members.length) return { ...record, keepMs: Math.max(record.keepMs, keepMs), shorter };
  return { ...record, keepMs: Math.max(...shorter.map((one) => one.keepMs)), shorter: [] };
}

/** Lets the period begin at a later snapshot, and forgets what concerns only the time before it. */
export function beginningAt(
  record: BackupRecord,
  from: { readonly index: number; readonly timeMs: number },
): BackupRecord {
  if (from.index < record.fromIndex) return record;
  const keys = record.keys.filter(({ untilIndex }) => (untilIndex ?? Infinity) >= from.index);
  const unreadable = record.unreadable.filter((name) => indexOf(name) >= from.index);
  return { ...record, fromIndex: from.index, fromMs: from.timeMs, keys, unreadable };
}

export function damageIn(record: BackupRecord | null): string[] {
  return record === null ? [] : [...record.incomplete, ...record.unreadable];
}

/** Whether the record is that of a copy which was made, on other machines, from the cluster of this peer address (B15). */
export function isCopyFor(record: BackupRecord | null, peer: string): boolean {
  if (record === null || !record.sourcePeers.includes(peer)) return false;
  return !record.peers.some((one) => record.sourcePeers.includes(one));
}
