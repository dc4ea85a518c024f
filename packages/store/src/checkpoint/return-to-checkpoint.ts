import { simulator, tunable } from "@raftkv/base";
import { nextTurn } from "@raftkv/base/timers";
import { eachChange } from "../disk/packs/change-packs.js";
import type { Checkpoint } from "./checkpoint-file.js";
import type { Database, DatabaseBatch, DatabaseIterator } from "../disk/database.js";
import { StoreCorruptError, missingChange, shownKey } from "../bytes/errors.js";
import { findChange, readChange } from "../read/history.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { decodeRecord, encodeLatest } from "../record/record.js";
import {
  CHANGE_PREFIX_BYTES,
  MARK,
  attachedKey,
  changesAfter,
  userKeyOf,
  latestKey,
} from "../record/record-keys.js";
import { baseAt, isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";

/** The approximate number of changes undone per batch. Larger batches let more lookups share one table read. */
const CHANGES_PER_BATCH = tunable(16_384, [16, 64]);
/** Limits a batch's memory use, since each key is copied several times. */
const KEY_BYTES_PER_BATCH = 8 * 1024 * 1024;
const RECORDS_PER_READ = tunable(1_000, [1, 8]);
/** This many lookups block the event loop for about 10 ms (C5). */
const LOOK_UPS_PER_TURN = tunable(1_000, [2]);
const READ_AHEAD_BYTES = 1024 * 1024;

export interface ReturnSource {
  readonly database: Database;
  readonly checkpoint: Checkpoint;
  readonly inlineValueBytesMax: number;
  readonly onOpening: (records: number) => void;
  /** The restored keys are added to this cache, because the log replay is about to change them again. */
  readonly latest: LatestVersions;
}

/**
 * Rolls LevelDB and the sorted tables back to a checkpoint (S3). Returns the number of changes undone.
 *
 * LevelDB holds the history of changes and the lease index. The sorted tables hold each key's latest version. After a
 * crash, LevelDB may hold any subset of the batches written since the checkpoint (S1). The rollback relies on three
 * facts about writes:
 *   - An update to the lease index is in its change's batch, or is written after that batch is durable (S5).
 *   - Each change stores its base, which is the revision that its key had at the checkpoint.
 *   - A latest version reaches the tables only after its change is durable (see `flushMemtable`).
 *
 * So if a key's latest version or its lease index record was modified after the checkpoint, LevelDB still holds a
 * change of that key, and the change's base identifies the version to restore.
 *
 * The rollback deletes changes last, so it can simply start again if it is interrupted. For each group of keys, it
 * first restores the latest versions durably. It then deletes the keys' changes and restores their lease index records
 * in one batch. That batch is not synced, because the next rollback repeats it if it is lost.
 */
export async function returnToCheckpoint(source: ReturnSource): Promise<number> {
  const { database, checkpoint, latest } = source;
  const { latestRevision } = database;
  const areTablesUnchanged = latestRevision !== null && latestRevision <= checkpoint.revision;
  const iterator = database.storedChanges({
    ...changesAfter(checkpoint.revision),
    reverse: false,
    highWaterMarkBytes: READ_AHEAD_BYTES,
  });
  let undoneCount = 0;
  try {
    for (;;) {
      const batch = database.batch();
      const changes = await undoChanges(iterator, batch, source);
      if (changes === null) return undoneCount;
      simulator?.mark("a return to the checkpoint undoes changes");
      undoneCount += changes.count;
      const onBase = (base: Version, key: Buffer): void => {
        if (base.lease !== 0) batch.put(attachedKey(base.lease, key), MARK);
        simulator?.mark("a return to the checkpoint restores a key of a lease", base.lease !== 0);
        latest.keep(base);
      };
      if (areTablesUnchanged) await findBases(changes, source, onBase);
      else await restoreBases(changes, source, onBase);
      await batch.write({ sync: false });
    }
  } finally {
    await iterator.close();
  }
}

interface UndoneChanges {
  readonly count: number;
  /** Maps each key to its revision at the checkpoint, or to 0 if it had none. */
  readonly bases: ReadonlyMap<string, number>;
  /** The keys that, according to one of their changes, existed at the checkpoint. */
  readonly alive: ReadonlySet<string>;
}

/**
 * Adds to `batch` the removal of the next changes and of their lease index records. Returns null if no changes are
 * left. A pack (a record with several changes) never spans a checkpoint, so it can be deleted whole.
 */
async function undoChanges(
  iterator: DatabaseIterator,
  batch: DatabaseBatch,
  { database, checkpoint }: ReturnSource,
): Promise<UndoneChanges | null> {
  const undone = { count: 0, keyBytes: 0, bases: new Map<string, number>(), alive: new Set<string>() };
  let isEmpty = true;
  const undo = (recordKey: Buffer, bytes: Buffer, from: number, to: number): void => {
    const name = recordKey.toString("latin1", CHANGE_PREFIX_BYTES);
    const change = decodeRecord(name, bytes, database.location, from, to);
    if (change.lease !== 0) batch.del(attachedKey(change.lease, userKeyOf(recordKey)));
    if (!undone.bases.has(name)) undone.bases.set(name, baseAt(change, checkpoint.revision));
    // Unless it is version 1, a change replaced a live version. `previous` is the revision of that version.
    if (change.version !== 1 && change.previous <= checkpoint.revision) undone.alive.add(name);
    undone.count += 1;
    undone.keyBytes += name.length;
  };
  while (undone.count < CHANGES_PER_BATCH && undone.keyBytes < KEY_BYTES_PER_BATCH) {
    const records = await iterator.nextv(RECORDS_PER_READ);
    if (records.length === 0) return isEmpty ? null : undone;
    isEmpty = false;
    for (const [storedKey, stored] of records) {
      batch.del(storedKey);
      eachChange(storedKey, stored, database.location, undo);
    }
  }
  return undone;
}

type OnBase = (base: Version, key: Buffer) => void;

/** Calls `onBase` with each key's version at the checkpoint. The tables must be no newer than the checkpoint. */
async function findBases(
  { bases, alive }: UndoneChanges,
  { database, checkpoint, onOpening }: ReturnSource,
  onBase: OnBase,
): Promise<void> {
  // Sorted keys make the table reads sequential.
  const names = [...bases.keys()].filter((name) => bases.get(name) !== 0).sort();
  for (let from = 0; from < names.length; from += LOOK_UPS_PER_TURN) {
    const keys = names.slice(from, from + LOOK_UPS_PER_TURN).map((name) => Buffer.from(name, "latin1"));
    const records = await database.getMany(keys.map(latestKey));
    onOpening(keys.length);
    for (const [at, key] of keys.entries()) {
      const name = names[from + at] ?? "";
      const revision = bases.get(name) ?? 0;
      const record = records[at];
      const base = record === undefined ? null : decodeRecord(name, record, database.location);
      if (base?.modRevision === revision) {
        onBase(base, key);
        continue;
      }
      // The record may be absent only if it was a deletion that has since been garbage-collected.
      const isCorrupt = base !== null || revision > checkpoint.floor || alive.has(name);
      if (isCorrupt) throw wrongBase(database.location, key, revision, base);
    }
  }
}

function wrongBase(location: string, key: Buffer, revision: number, found: Version | null): Error {
  return new StoreCorruptError(
    location,
    `the latest version of the key ${shownKey(key)}, of revision ${revision}`,
    found === null ? "none" : `one of revision ${found.modRevision}`,
    { keys: [key], revisions: { from: revision, to: revision } },
  );
}

/** Like `findBases`, but the tables may hold versions newer than the checkpoint, and those are overwritten. */
async function restoreBases(
  { bases, alive }: UndoneChanges,
  { database, checkpoint, inlineValueBytesMax, onOpening }: ReturnSource,
  onBase: OnBase,
): Promise<void> {
  simulator?.mark("a rollback rewrites the tables");
  const latestBatch = database.batch();
  let lookUps = 0;
  for (const [name, revision] of bases) {
    const key = Buffer.from(name, "latin1");
    const base = baseOf(database, name, key, revision, checkpoint);
    // A missing base is corruption if there is evidence that the key was live at the checkpoint.
    if (base === null && revision !== 0 && (alive.has(name) || isLatestAlive(database, key, revision)))
      throw missingChange(database.location, key, revision, "none");
    if (base === null) latestBatch.del(latestKey(key));
    else {
      latestBatch.put(latestKey(key), encodeLatest(base, inlineValueBytesMax));
      onBase(base, key);
    }
    lookUps += 1;
    if (lookUps % LOOK_UPS_PER_TURN !== 0) continue;
    onOpening(LOOK_UPS_PER_TURN);
    await nextTurn();
  }
  simulator?.mark("a return to the checkpoint overwrites newer tables");
  await latestBatch.write({ sync: true });
}

/** Returns true if the key's latest version is a put at `revision`. Such a put must have a change record (S13). */
function isLatestAlive(database: Database, key: Buffer, revision: number): boolean {
  const record = database.getSync(latestKey(key));
  if (record === undefined) return false;
  const latest = decodeRecord(key.toString("latin1"), record, database.location);
  return latest.modRevision === revision && !isDeletion(latest);
}

/**
 * Returns the key's version at `revision`, or null if it had none. A deletion at or below the compaction floor may have
 * been garbage-collected, so it counts as no version. Every other version that a rollback needs is kept (S4).
 */
function baseOf(
  database: Database,
  name: string,
  key: Buffer,
  revision: number,
  checkpoint: Checkpoint,
): Version | null {
  if (revision === 0) return null;
  if (revision > checkpoint.floor) return readChange(database, name, key, revision);
  const version = findChange(database, name, key, revision);
  return version === null || isDeletion(version) ? null : version;
}
