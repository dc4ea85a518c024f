import { asBuffer, tunable } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import { CompactedError, FutureRevisionError } from "../bytes/errors.js";
import { LatestScan } from "../memory/latest-scan.js";
import { stepBack } from "../record/ancestry.js";
import { decodeRecord } from "../record/record.js";
import { changeKey, changesIn, userKeyOf } from "../record/record-keys.js";
import type { RecordRange } from "../record/record-keys.js";
import { readStamp } from "../record/stamp.js";
import type { Stamp } from "../record/stamp.js";
import { isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";
import type { StoreParts } from "../store-parts.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";

/** One page of a scan visits this many keys, or this many bytes of keys and of the values that it keeps. */
const PAGE_KEYS = tunable(20_000, [3, 8]);
const PAGE_KEY_BYTES = 512 * 1024;
const CHANGES_PER_READ = tunable(256, [2]);
const FIRST_KEY = Buffer.of(0);
const READ_AHEAD_BYTES = 64 * 1024;

export interface LatestPage {
  readonly versions: readonly Version[];
  /** The first key of the next page, or null at the end of the range. */
  readonly next: Uint8Array | null;
}

/**
 * A read-only view of the changes from the compaction floor up to `revision`, including deletions. It is the same on
 * every replica, however far each has garbage-collected: at or below the floor, it shows only a key's live version.
 *
 * A `Version` is one change of a key, and links to earlier ones, which `stepBack` follows. Its *stamp* says when and by
 * whom the change was made.
 */
export class Past {
  readonly revision: number;
  readonly floor: number;
  readonly #parts: StoreParts;

  constructor(parts: StoreParts) {
    this.revision = parts.position.revision;
    this.floor = parts.position.floor;
    this.#parts = parts;
  }

  /** @throws {CompactedError | FutureRevisionError} the store cannot be read at this revision (S8). */
  demand(revision: number): void {
    if (revision > this.revision) throw new FutureRevisionError(revision, this.revision);
    if (revision < this.floor) throw new CompactedError(revision, this.floor);
  }

  /** Returns the key's last change up to `revision`, which must not be below the floor. */
  lastChange(key: Uint8Array, revision: number): Version | null {
    const latest = this.#parts.latest.get(asBuffer(key));
    return latest === null ? null : this.back(latest, revision);
  }

  /** Like `lastChange`, but starts from a version of the key. Returns null for a revision below the floor. */
  back(from: Version, revision: number): Version | null {
    if (revision < this.floor) return null;
    let version = from;
    while (version.modRevision > revision) {
      const olderRevision = stepBack(version, revision);
      // The deletion before a key's first version may have been collected (S4).
      if (olderRevision === 0 || (olderRevision <= this.floor && version.version === 1)) return null;
      version = this.#parts.history.change(version.key, this.keyOf(version), olderRevision);
    }
    return isDeletion(version) && version.modRevision <= this.floor ? null : version;
  }

  keyOf(version: Version): Buffer {
    return Buffer.from(version.key, "latin1");
  }

  /**
   * Returns a copy that keeps the stamp but not the value. A version points into the record that it was read from, so a
   * reader that keeps many versions must use this to free their memory (C7).
   */
  withoutValue(version: Version): Version {
    const { source, stampFrom, valueStart } = version;
    const stamp = stampFrom < 0 ? Buffer.alloc(0) : Buffer.from(source.subarray(stampFrom, valueStart));
    // The stamp is now at offset 0, or `stampFrom` stays -1 if there is none. A `valueStart` of -1 means no value.
    return { ...version, source: stamp, stampFrom: Math.min(stampFrom, 0), valueStart: -1, valueEnd: 0 };
  }

  /** Returns a copy of the value. */
  valueOf(version: Version): Buffer {
    return this.#parts.history.valueOf(version, this.keyOf(version));
  }

  /** Returns null for a change from before the store had stamps. */
  stampOf(version: Version): Stamp | null {
    const { source, stampFrom } =
      version.stampFrom >= 0
        ? version
        : this.#parts.history.change(version.key, this.keyOf(version), version.modRevision);
    return stampFrom < 0 ? null : readStamp(source, stampFrom);
  }

  /**
   * Returns a page of the range's latest versions in key order, without those older than `fromRevision`. Some may be
   * newer than `this.revision`.
   */
  async latestIn(range: KeyRange, fromRevision: number): Promise<LatestPage> {
    const scan = new LatestScan(this.#parts, range);
    const versions: Version[] = [];
    let keys = 0;
    let bytes = 0;
    try {
      while (await scan.nextStep()) {
        for (const { at } = scan; scan.isAtKey; scan.advance()) {
          if (keys >= PAGE_KEYS || bytes >= PAGE_KEY_BYTES) return { versions, next: at.key };
          keys += 1;
          bytes += at.keyTo - at.keyFrom;
          if (at.header.modRevision < fromRevision) continue;
          versions.push(at.latest);
          // A value counts only if `at.latest` has copied it, which it does for a record from a table.
          if (!at.isHeld && at.header.valueFrom >= 0) bytes += at.to - at.header.valueFrom;
        }
      }
      return { versions, next: null };
    } finally {
      await scan.close();
    }
  }

  /** Yields the changes that one revision made in a range, in key order. */
  changesOf(revision: number, { start, end }: KeyRange): AsyncGenerator<Version, void, void> {
    const lt = end === null ? changesIn(revision, revision + 1).lt : changeKey(revision, asBuffer(end));
    return this.#changes({ gte: changeKey(revision, asBuffer(start)), lt }, CHANGES_PER_READ);
  }

  /** Returns a change of the first revision from `revision` on that has any, or null. */
  async firstChangeFrom(revision: number): Promise<Version | null> {
    // The start includes a key, because a bare revision is rounded down to the start of its pack of eight. The iterator
    // would then read up to seven earlier revisions, which may be large, record by record.
    const range = { ...changesIn(revision, this.revision + 1), gte: changeKey(revision, FIRST_KEY) };
    for await (const change of this.#changes(range, 1)) return change;
    return null;
  }

  /**
   * Lets the event loop run if this turn's time for scans is spent (C5). Returns null otherwise. With `isForEntry`, the
   * scan serves a log entry and resumes before other scans, because all writes wait for it.
   */
  pause(isForEntry = false): Promise<void> | null {
    return isTimeLeft() ? null : scanTurn(isForEntry);
  }

  async *#changes(range: RecordRange, perRead: number): AsyncGenerator<Version, void, void> {
    const { database, queue } = this.#parts;
    if (queue.writtenRevision < this.revision) await queue.drained();
    const iterator = database.iterator({ ...range, reverse: false, highWaterMarkBytes: READ_AHEAD_BYTES });
    try {
      for (
        let records = await iterator.nextv(perRead);
        records.length > 0;
        records = await iterator.nextv(perRead)
      ) {
        for (const [recordKey, record] of records)
          yield decodeRecord(userKeyOf(recordKey).toString("latin1"), record, database.location);
      }
    } finally {
      await iterator.close();
    }
  }
}
