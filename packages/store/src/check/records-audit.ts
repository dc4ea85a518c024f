import { missingChange, missingMark, undoneVersion } from "../bytes/errors.js";
import type { Position } from "../record/position.js";
import { RecordHeader, damaged } from "../record/record.js";
import { ATTACHED, LATEST_PREFIX_BYTES, userKeyOf, revisionOfChange } from "../record/record-keys.js";
import type { EmptyRevisions } from "./empty-revisions.js";
import { Fingerprints } from "./fingerprints.js";
import { RevisionTally } from "./revision-tally.js";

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
  readonly #marks = new Fingerprints();
  readonly #oldChanges = new Fingerprints();
  readonly #header = new RecordHeader();

  constructor(position: Position, emptyRevisions: EmptyRevisions, location: string) {
    const { floor } = position;
    this.#position = position;
    this.#location = location;
    this.#tally = new RevisionTally(floor + 1, { database: { location }, emptyRevisions, floor });
  }

  /** Adds a record of LevelDB. @throws {StoreCorruptError} a record that should precede this one is missing. */
  add(recordKey: Buffer, record: Buffer): void {
    if (recordKey[0] === ATTACHED) this.#marks.add(revisionOfChange(recordKey), userKeyOf(recordKey));
    else this.#change(recordKey, record);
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
    if (lease === 0 || this.#marks.has(lease, key)) return;
    throw missingMark(this.#location, Buffer.from(key), lease);
  }

  /** @throws {StoreCorruptError} the last changes are missing. */
  end(): void {
    this.#tally.end(this.#position.revision);
  }

  #change(recordKey: Buffer, record: Buffer): void {
    const fault = this.#header.read(record, 0, record.length);
    if (fault !== null) throw damaged(this.#location, userKeyOf(recordKey).toString("latin1"), fault);
    const { modRevision, sub, previous, version } = this.#header;
    if (modRevision <= this.#position.floor) {
      this.#oldChanges.add(modRevision, userKeyOf(recordKey));
      return;
    }
    this.#tally.add(modRevision, sub, record[0] ?? 0);
    // The key's previous change must exist. The check is skipped if this change created the key (version 1), because
    // the previous change can then only be a deletion, and deletions may have been garbage-collected (S4).
    if (version !== 1) this.#expectChange(userKeyOf(recordKey), previous);
  }

  #expectChange(key: Buffer, revision: number): void {
    if (revision <= this.#position.floor && !this.#oldChanges.has(revision, key))
      throw missingChange(this.#location, Buffer.from(key), revision, "none");
  }
}
