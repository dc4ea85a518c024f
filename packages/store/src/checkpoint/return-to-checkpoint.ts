import { eachChange } from "../disk/change-packs.js";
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
  keyBehindNumber,
  latestKey,
} from "../record/record-keys.js";
import { nextTurn } from "../bytes/turns.js";
import { baseAt, isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";

/** Changes that are undone at once, or a few more. The more there are, the more of their keys lie in one block of a table. */
const CHANGES_PER_BATCH = 16_384;
/** And of so many bytes of keys, of which there are some copies meanwhile. */
const KEY_BYTES_PER_BATCH = 8 * 1024 * 1024;
const RECORDS_PER_READ = 1_000;
/** Keys that are looked up at once: ten milliseconds (C5). */
const LOOK_UPS_PER_TURN = 1_000;
const READ_AHEAD_BYTES = 1024 * 1024;

export interface ReturnSource {
  readonly database: Database;
  readonly checkpoint: Checkpoint;
  readonly inlineValueBytesMax: number;
  /** See `StoreOptions`. */
  readonly onOpening: (records: number) => void;
  /** Gets to know the keys that were changed: the log, which is applied next, changes them again. */
  readonly latest: LatestVersions;
}

/**
 * Brings LevelDB and the tables back to a checkpoint: what was written after it is undone (S3).
 * Returns how many changes were.
 *
 * LevelDB may hold any subset of the batches after the checkpoint (S1). Each batch has, for every key it changes, the
 * change record and what it changes in the index of leases; and each change names the key's base at the checkpoint. A
 * record of the latest version is written when its change is durable (see `flushMemtable`). So where the latest version of a key is not the one
 * of the checkpoint, the change that made it is there, and tells which one was. Where the index has a key under a lease that
 * it did not have at the checkpoint, a change to that lease is there; where it lacks one, a change away from it is.
 *
 * Most often no record of a latest version was written since the checkpoint, and the tables say so: then they are as they were.
 *
 * Every batch below removes changes and, in the same batch, restores the place of each of their keys in the index; before it is
 * written the latest versions of the keys are restored, durably. So those sentences hold after it as well, whichever of these batches, and of those
 * that the log writes anew behind them, are lost in turn: nothing needs to be flushed in between, and a return that was broken off is simply begun again.
 */
export async function returnToCheckpoint(source: ReturnSource): Promise<number> {
  const { database, checkpoint, latest } = source;
  const { latestRevision } = database;
  const isLatestThere = latestRevision !== null && latestRevision <= checkpoint.revision;
  const iterator = database.storedChanges({
    ...changesAfter(checkpoint.revision),
    reverse: false,
    highWaterMarkBytes: READ_AHEAD_BYTES,
  });
  let undone = 0;
  try {
    for (;;) {
      const batch = database.batch();
      const changes = await undoChanges(iterator, batch, source);
      if (changes === null) return undone;
      undone += changes.count;
      const onBase = (base: Version, key: Buffer): void => {
        if (base.lease !== 0) batch.put(attachedKey(base.lease, key), MARK);
        latest.keep(base);
      };
      if (isLatestThere) await findBases(changes, source, onBase);
      else await restoreBases(changes, source, onBase);
      await batch.write({ sync: false });
    }
  } finally {
    await iterator.close();
  }
}

interface UndoneChanges {
  readonly count: number;
  /** Of each key the revision that it had at the checkpoint; 0 for none. */
  readonly bases: ReadonlyMap<string, number>;
  /** The keys of which a change says that they were there at the checkpoint. */
  readonly alive: ReadonlySet<string>;
}

/**
 * Adds to `batch` what removes the next changes, and what they attached to leases; null when there are none. Checkpoints do not lead into a pack, so that
 * it goes as a whole.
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
    if (change.lease !== 0) batch.del(attachedKey(change.lease, keyBehindNumber(recordKey)));
    if (!undone.bases.has(name)) undone.bases.set(name, baseAt(change, checkpoint.revision));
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

/** Hands over the versions that keys had at the checkpoint, which the tables have. */
async function findBases(
  { bases, alive }: UndoneChanges,
  { database, checkpoint, onOpening }: ReturnSource,
  onBase: OnBase,
): Promise<void> {
  // In the order of keys, as the tables are.
  const names = [...bases.keys()].filter((name) => bases.get(name) !== 0).sort();
  for (let from = 0; from < names.length; from += LOOK_UPS_PER_TURN) {
    const keys = names.slice(from, from + LOOK_UPS_PER_TURN).map((name) => Buffer.from(name, "latin1"));
    const records = await database.getMany(keys.map(latestKey));
    onOpening(keys.length);
    for (const [at, key] of keys.entries()) {
      const [name, record] = [names[from + at] ?? "", records[at]];
      const revision = bases.get(name) ?? 0;
      const base = record === undefined ? null : decodeRecord(name, record, database.location);
      if (base?.modRevision === revision) onBase(base, key);
      // Where there is none it was a deletion, and was collected since.
      else if (base !== null || revision > checkpoint.floor || alive.has(name))
        throw new StoreCorruptError(
          database.location,
          `the latest version of the key ${shownKey(key)}, of revision ${revision}`,
          base === null ? "none" : `one of revision ${base.modRevision}`,
          { keys: [key], revisions: { from: revision, to: revision } },
        );
    }
  }
}

/** The same where the tables may have later ones: these take their place. */
async function restoreBases(
  { bases, alive }: UndoneChanges,
  { database, checkpoint, inlineValueBytesMax, onOpening }: ReturnSource,
  onBase: OnBase,
): Promise<void> {
  const latest = database.batch();
  let looked = 0;
  for (const [name, revision] of bases) {
    const key = Buffer.from(name, "latin1");
    const base = baseOf(database, name, key, revision, checkpoint);
    if (base === null && revision !== 0 && (alive.has(name) || isLatestAlive(database, key, revision)))
      throw missingChange(database.location, key, revision, "none");
    if (base === null) latest.del(latestKey(key));
    else {
      latest.put(latestKey(key), encodeLatest(base, inlineValueBytesMax));
      onBase(base, key);
    }
    looked += 1;
    if (looked % LOOK_UPS_PER_TURN !== 0) continue;
    onOpening(LOOK_UPS_PER_TURN);
    await nextTurn();
  }
  await latest.write({ sync: true });
}

/** Whether the tables have a put of that revision. Its change must be there then, below the floor too (S13). */
function isLatestAlive(database: Database, key: Buffer, revision: number): boolean {
  const record = database.getSync(latestKey(key));
  if (record === undefined) return false;
  const latest = decodeRecord(key.toString("latin1"), record, database.location);
  return latest.modRevision === revision && !isDeletion(latest);
}

/**
 * The version of a key that was made at `revision`; null when it had none. A deletion at or below the floor is as good as nothing, and may
 * have been collected; nothing else that a return needs ever is (S4).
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
