import { StoreCorruptError, missingChange, missingMark, undoneVersion } from "../bytes/errors.js";
import type { Position } from "../record/position.js";
import { RecordHeader, damaged } from "../record/record.js";
import type { RecordRef } from "../record/record-cursor.js";
import {
  ATTACHED,
  CHANGE_PREFIX_BYTES,
  LATEST_PREFIX_BYTES,
  revisionOfChange,
} from "../record/record-keys.js";
import type { EmptyRevisions } from "./empty-revisions.js";
import { RevisionTally } from "./revision-tally.js";
import { SeenRecords } from "./seen-records.js";
import type { SpillFile } from "./spill-file.js";

/**
 * Receives all records of a store in key order and detects missing records (S13), in two ways:
 *   - Above the compaction floor, it checks that each revision has all of its changes.
 *   - It remembers the changes at or below the floor, and the records of the lease index. When a later record refers
 *     to such a change or index record, the audit checks that it has seen the target.
 */
export class RecordsAudit {
  readonly #position: Position;
  readonly #location: string;
  readonly #tally: RevisionTally;
  readonly #leaseMarks: SeenRecords;
  readonly #oldChanges: SeenRecords;
  readonly #header = new RecordHeader();

  constructor(position: Position, emptyRevisions: EmptyRevisions, location: string, file: SpillFile) {
    const { floor } = position;
    this.#leaseMarks = new SeenRecords(file);
    this.#oldChanges = new SeenRecords(file);
    this.#position = position;
    this.#location = location;
    this.#tally = new RevisionTally(floor + 1, { database: { location }, emptyRevisions, floor });
  }

  /**
   * Adds a change, or a "mark", which is a record of the lease index. A mark's key has the lease where a change's key
   * has the revision, so `revisionOfChange` reads both.
   * @throws {StoreCorruptError} a record that should precede this one is missing.
   */
  add(record: RecordRef): void {
    const { key, keyFrom } = record;
    if (key[keyFrom] === ATTACHED) this.#leaseMarks.add(revisionOfChange(key, keyFrom), userKeyOf(record));
    else this.#addChange(record);
  }

  /**
   * Adds a latest version whose key is at [keyFrom, keyTo), and whose record follows up to `to`.
   * @throws {StoreCorruptError} a record to which it refers is missing.
   */
  addLatest(bytes: Buffer, keyFrom: number, keyTo: number, to: number): void {
    const fault = this.#header.read(bytes, keyTo, to);
    const { modRevision, version, lease } = this.#header;
    const { floor, revision } = this.#position;
    // The tally has counted the changes above the floor, so most records need no look-up, and no view of their key.
    if (fault === null && modRevision > floor && modRevision <= revision && lease === 0) return;
    const key = bytes.subarray(keyFrom + LATEST_PREFIX_BYTES, keyTo);
    if (fault !== null) throw damaged(this.#location, key.toString("latin1"), fault);
    if (modRevision > revision) throw undoneVersion(this.#location, Buffer.from(key), modRevision);
    if (version > 0) this.#expectChange(key, modRevision);
    if (lease === 0 || this.#leaseMarks.mayHave(lease, key)) return;
    throw missingMark(this.#location, Buffer.from(key), lease);
  }

  /**
   * Call this between records, so that the audit's memory does not grow with the store (S15). It moves what has been
   * seen to a file. `mayHave` returns true for a look-up that would need that file, and puts it off until `end`.
   */
  async spill(): Promise<void> {
    for (const seen of [this.#leaseMarks, this.#oldChanges]) if (seen.isFull) await seen.spill();
  }

  /**
   * Makes the checks that were put off, and yields after each step of that work.
   * @throws {StoreCorruptError} the last changes are missing, or a record whose check was put off.
   */
  async *end(): AsyncGenerator<void, void, void> {
    this.#tally.end(this.#position.revision);
    yield* this.#leaseMarks.compare();
    const lease = this.#leaseMarks.missing;
    if (lease !== null) throw new StoreCorruptError(this.#location, `a mark of lease ${lease}`, "none");
    yield* this.#oldChanges.compare();
    const revision = this.#oldChanges.missing;
    if (revision === null) return;
    const revisions = { from: revision, to: revision };
    throw new StoreCorruptError(this.#location, `a change at revision ${revision}`, "none", { revisions });
  }

  /** `sub` is the change's index within its revision, and the record's first byte holds its flags. */
  #addChange(record: RecordRef): void {
    const fault = this.#header.read(record.bytes, record.from, record.to);
    if (fault !== null) throw damaged(this.#location, userKeyOf(record).toString("latin1"), fault);
    const { modRevision, sub, previous, version } = this.#header;
    if (modRevision <= this.#position.floor) {
      this.#oldChanges.add(modRevision, userKeyOf(record));
      return;
    }
    this.#tally.add(modRevision, sub, record.bytes[record.from] ?? 0);
    // The key's previous change must exist. The check is skipped if this change created the key (version 1), because
    // the previous change can then only be a deletion, and deletions may have been garbage-collected (S4).
    // Most keys need no view, as their previous change lies above the floor.
    if (version !== 1 && previous <= this.#position.floor) this.#expectChange(userKeyOf(record), previous);
  }

  #expectChange(key: Buffer, revision: number): void {
    if (revision <= this.#position.floor && !this.#oldChanges.mayHave(revision, key))
      throw missingChange(this.#location, Buffer.from(key), revision, "none");
  }
}

function userKeyOf({ key, keyFrom, keyTo }: RecordRef): Buffer {
  return key.subarray(keyFrom + CHANGE_PREFIX_BYTES, keyTo);
}
