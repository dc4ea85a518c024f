import { stepBack } from "../record/ancestry.js";
import type { Database } from "../disk/database.js";
import { StoreCorruptError, missingChange } from "../bytes/errors.js";
import { isUnreadable, levelFailure } from "../disk/level/level-failure.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { decodeRecord } from "../record/record.js";
import { changeKey } from "../record/record-keys.js";
import type { Memtables } from "../memory/memtable.js";
import type { ScannedKey } from "../memory/scanned-key.js";
import { isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";
import type { WriteQueue } from "../disk/write-queue.js";

/** Reads past versions from LevelDB, or from memory if they have not been written yet. */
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
   * Returns the key's newest version at or below `revision`, starting from `latest`, or null if there is none.
   * `onStep` gets each newer version on the way.
   */
  at(latest: Version, key: Buffer, revision: number, onStep?: (from: Version) => void): Version | null {
    let version = latest;
    while (version.modRevision > revision) {
      onStep?.(version);
      const olderRevision = stepBack(version, revision);
      // If version 1, which created the key, is newer than `revision`, the key did not exist at `revision`. Return
      // without reading the deletion before version 1, which may have been garbage-collected (S4).
      if (olderRevision === 0 || (olderRevision <= revision && version.version === 1)) return null;
      version = this.change(version.key, key, olderRevision);
    }
    return version;
  }

  /**
   * Returns the key's change at `revision`. `name` is the key as Latin-1. @throws {StoreCorruptError} it is missing.
   */
  change(name: string, key: Buffer, revision: number): Version {
    const unwritten = revision > this.#queue.writtenRevision ? this.#memtables.change(key, revision) : null;
    return unwritten ?? readChange(this.#database, name, key, revision);
  }

  /** Returns the version with its value. It tries the cache first, which is ten times faster than LevelDB. */
  withValue(version: Version, key: Buffer): Version {
    // A negative `valueStart` means that the version came without its value.
    if (version.valueStart >= 0) return version;
    const cachedVersion = this.#latest.peek(key);
    if (
      cachedVersion !== null &&
      cachedVersion.valueStart >= 0 &&
      cachedVersion.modRevision === version.modRevision
    )
      return cachedVersion;
    return this.change(version.key, key, version.modRevision);
  }

  /** Returns a copy of the value. */
  valueOf(version: Version, key: Buffer): Buffer {
    const { source, valueStart, valueEnd } = this.withValue(version, key);
    const value = Buffer.allocUnsafe(valueEnd - valueStart);
    source.copy(value, 0, valueStart, valueEnd);
    return value;
  }
}

/** Returns the scanned key's version at `revision`, or null if the key did not exist then. See `History.at`. */
export function aliveAt(
  { history }: { readonly history: History },
  { key, latest }: ScannedKey,
  revision: number,
  onStep?: (from: Version) => void,
): Version | null {
  const version = history.at(latest, key, revision, onStep);
  return version === null || isDeletion(version) ? null : version;
}

/** Reads a change from LevelDB. @throws {StoreCorruptError} it is missing or has the wrong revision. */
export function readChange(database: Database, name: string, key: Buffer, revision: number): Version {
  const version = findChange(database, name, key, revision);
  if (version?.modRevision === revision) return version;
  const found = version === null ? "none" : `one of revision ${version.modRevision}`;
  throw missingChange(database.location, key, revision, found);
}

export function findChange(
  database: Pick<Database, "getSync" | "location">,
  name: string,
  key: Buffer,
  revision: number,
): Version | null {
  try {
    const bytes = database.getSync(changeKey(revision, key));
    return bytes === undefined ? null : decodeRecord(name, bytes, database.location);
  } catch (error) {
    // Errors from a corrupt record or from LevelDB do not name the requested key, so the key is added here.
    const failure = levelFailure(database.location, error);
    if (!(failure instanceof StoreCorruptError) || failure.keys.length > 0 || isUnreadable(failure))
      throw error;
    throw missingChange(database.location, key, revision, `${failure.found} in place of ${failure.expected}`);
  }
}
