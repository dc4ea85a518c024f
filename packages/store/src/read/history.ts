import { stepBack } from "../record/ancestry.js";
import type { Database } from "../disk/database.js";
import { StoreCorruptError, missingChange } from "../bytes/errors.js";
import { levelFailure } from "../disk/level-failure.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { decodeRecord } from "../record/record.js";
import { changeKey } from "../record/record-keys.js";
import type { Memtables } from "../memory/memtable.js";
import type { Version } from "../record/version.js";
import type { WriteQueue } from "../disk/write-queue.js";

/** Reads versions that are not the latest any more, from LevelDB or, when it has not got them yet, from memory. */
export class History {
  readonly #database: Database;
  readonly #memtables: Memtables;
  readonly #queue: WriteQueue;
  readonly #latest: LatestVersions;

  constructor(database: Database, memtables: Memtables, queue: WriteQueue, latest: LatestVersions) {
    this.#database = database;
    this.#memtables = memtables;
    this.#queue = queue;
    this.#latest = latest;
  }

  /**
   * Returns the newest version of `latest`'s key at or below `revision`; null if the key had none by then.
   */
  at(latest: Version, key: Buffer, revision: number): Version | null {
    let version = latest;
    while (version.modRevision > revision) {
      const older = stepBack(version, revision);
      // Version 1 follows a deletion or nothing, and that deletion may have been collected (S4).
      if (older === 0 || (older <= revision && version.version === 1)) return null;
      version = this.change(version.key, key, older);
    }
    return version;
  }

  /** @throws {StoreCorruptError} there is no such change, or another one in its place. */
  change(name: string, key: Buffer, revision: number): Version {
    const unwritten = revision > this.#queue.writtenRevision ? this.#memtables.change(key, revision) : null;
    return unwritten ?? readChange(this.#database, name, key, revision);
  }

  /**
   * Returns the version with its value. A value that is too large for the `L` record may still be cached,
   * which costs a tenth of reading its change.
   */
  withValue(version: Version, key: Buffer): Version {
    if (version.valueStart >= 0) return version;
    const known = this.#latest.peek(key);
    if (known !== null && known.valueStart >= 0 && known.modRevision === version.modRevision) return known;
    return this.change(version.key, key, version.modRevision);
  }

  /** A copy of the value. */
  valueOf(version: Version, key: Buffer): Buffer {
    const { source, valueStart, valueEnd } = this.withValue(version, key);
    const value = Buffer.allocUnsafe(valueEnd - valueStart);
    source.copy(value, 0, valueStart, valueEnd);
    return value;
  }
}

/**
 * The change of a key at a revision, from LevelDB.
 * @throws {StoreCorruptError} there is none, or the record is of another revision.
 */
export function readChange(database: Database, name: string, key: Buffer, revision: number): Version {
  const version = findChange(database, name, key, revision);
  if (version?.modRevision === revision) return version;
  const found = version === null ? "none" : `one of revision ${version.modRevision}`;
  throw missingChange(database.location, key, revision, found);
}

/** As above, but returns null when there is no such change. */
export function findChange(database: Database, name: string, key: Buffer, revision: number): Version | null {
  try {
    const bytes = database.getSync(changeKey(revision, key));
    return bytes === undefined ? null : decodeRecord(name, bytes, database.location);
  } catch (error) {
    // Neither a damaged pack nor LevelDB can name the key that was asked for.
    const failure = levelFailure(database.location, error);
    if (!(failure instanceof StoreCorruptError) || failure.keys.length > 0) throw error;
    throw missingChange(database.location, key, revision, `${failure.found} in place of ${failure.expected}`);
  }
}
