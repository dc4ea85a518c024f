// The cluster's record of its backup, and pure functions that update it. The record states a *promise*: which period of
// the cluster's history can be restored, from where, and with which key. Members compare their settings and the stored
// objects with the record, so that a backup cannot stop or decay unnoticed.
//
// The record is replicated as JSON. Every update preserves unknown fields, which a newer version may have added.
import { backupNoteIn } from "@raftkv/fsm";
import type { Checkpoint } from "@raftkv/store";
import { NUMERIC_SETTINGS } from "../../settings/numeric/table.js";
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
  /**
   * The index and time of the snapshot at which the promised period begins. `fromMs` is 0 while none has been chosen.
   * The next audit (inspect.ts) then chooses one at or after `fromIndex`.
   */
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
   * The encryption keys that objects of the period may have. A key was used up to `untilIndex`, which is null for the
   * current key. `isKept` is false for a key that a leader has used although the promise does not include it.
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
  /** The index of the last unreadable object for which that list had no space, or 0. */
  readonly unnamedIndex: number;
  /** A message that says which promised moments cannot be restored, or null if no loss is known. */
  readonly loss: string | null;
  /** The last snapshot that was taken because the log before it was gone unshipped, which is then the loss's cause. */
  readonly gapBeforeIndex?: number;
  /** The evidence for the next comparison of the backup with the log, until a leader has continued the backup (B3). */
  readonly doubt?: Doubt | undefined;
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

/** A leader that cannot continue the backup records what it knows, because the log that proves it will be compacted. */
export interface Doubt {
  readonly location: string;
  /** The record's `index` at that time. If it rises, an older version has continued the backup. */
  readonly recordedIndex: number;
  /** The cluster's entries from `index` on have at least this term. */
  readonly index: number;
  readonly term: number;
  /** The backup was found to hold another history, which ended at `endIndex`. */
  readonly diverged?: { readonly endIndex: number; readonly message: string };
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

export function doubtIn(record: BackupRecord | null): Doubt | undefined {
  return record?.doubt && record.index <= record.doubt.recordedIndex ? record.doubt : undefined;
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
  settings: OwnSettings,
  sinceMs: number,
  source: BackupRecord | null,
): BackupRecord {
  const { keyIds, location } = settings;
  // The operator still relies on the retention and the key of the cluster that this one replaces.
  const keepMs = Math.max(settings.keepMs, source?.location === location ? source.keepMs : 0);
  const keyId = source?.location === location && !keyIds.includes(source.keyId) ? source.keyId : keyIds[0];
  const period = { sinceMs, fromIndex: 0, fromMs: 0, index: 0, revision: 0, verifiedMs: 0, verifiedIndex: 0 };
  const findings = {
    incomplete: [],
    unreadable: [],
    unnamedIndex: 0,
    loss: null,
    neighbours: null,
    rivals: [],
  };
  const members = { shorter: [], standbys: [], peers: [], sourcePeers: source?.peers ?? [] };
  const ancestry = source && { ancestors: lineageOf(source) };
  return { clusterId, location, keyId, keepMs, keys: [], ...period, ...findings, ...members, ...ancestry };
}

/**
 * Renews the promise from a member's settings, when the operator accepts the backup as it is. The new period begins
 * after the last object whose key that member lacks.
 */
export function accepted(
  record: BackupRecord,
  settings: OwnSettings,
  nowMs: number,
  index: number,
): BackupRecord {
  const { clusterId, keys, peers, sourcePeers, standbys, unnamedIndex, unreadable } = record;
  const memberHasKey = ({ id }: { readonly id: string }): boolean => settings.keyIds.includes(id);
  const indexesAfterLostKeys = keys
    .filter((key) => !memberHasKey(key))
    .map(({ untilIndex }) => (untilIndex ?? index) + 1);
  const fromIndex = Math.max(record.fromIndex, unnamedIndex + 1, ...indexesAfterLostKeys);
  const old = doubtIn(record);
  const doubt = old?.location === settings.location ? { ...old, recordedIndex: 0 } : undefined;
  const carriedOver = { peers, sourcePeers, standbys, unreadable, fromIndex, doubt };
  const availableKeys = keys.filter(memberHasKey).map((key) => ({ ...key, isKept: true }));
  // The fresh record resets the old one, except for `ancestors` and unknown fields. `carriedOver` and the keys then
  // override the fresh record's empty values.
  return { ...record, ...newRecord(clusterId, settings, nowMs, null), ...carriedOver, keys: availableKeys };
}

/** Notes that a leader encrypts with this key from `index` on. */
export function withKey(record: BackupRecord, id: string, index: number): BackupRecord {
  const isKept = id === record.keyId || record.keys.some((key) => key.id === id && key.isKept);
  const earlierKeys = record.keys
    .filter((key) => key.id !== id)
    .map((key) => ({ ...key, untilIndex: key.untilIndex ?? index }));
  return { ...record, keys: [...earlierKeys, { id, untilIndex: null, isKept }] };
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
  const isShorter =
    keepMs < record.keepMs && (isKeepGiven || keepMs !== NUMERIC_SETTINGS.backupKeepMs.default);
  const otherRequests = record.shorter.filter(
    (request) => request.name !== name && members.includes(request.name),
  );
  const shorter = [...otherRequests, ...(isShorter ? [{ name, keepMs }] : [])].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  );
  if (shorter.length < members.length) return { ...record, keepMs: Math.max(record.keepMs, keepMs), shorter };
  return { ...record, keepMs: Math.max(...shorter.map((request) => request.keepMs)), shorter: [] };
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
  return !record.peers.some((address) => record.sourcePeers.includes(address));
}
