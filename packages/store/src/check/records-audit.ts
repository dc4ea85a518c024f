import { missingChange, missingMark, undoneVersion } from "../bytes/errors.js";
import type { Position } from "../record/position.js";
import { RecordHeader, damaged } from "../record/record.js";
import { ATTACHED, CHANGE, userKeyOf, keyOfLatest, revisionOfChange } from "../record/record-keys.js";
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

  /** @throws {StoreCorruptError} a record that should precede this one is missing. */
  add(recordKey: Buffer, record: Buffer): void {
    if (recordKey[0] === ATTACHED) this.#marks.add(revisionOfChange(recordKey), userKeyOf(recordKey));
    else if (recordKey[0] === CHANGE) this.#change(userKeyOf(recordKey), record);
    else this.#latest(keyOfLatest(recordKey), record);
  }

  /** @throws {StoreCorruptError} the last changes are missing. */
  end(): void {
    this.#tally.end(this.#position.revision);
  }

  #change(key: Buffer, record: Buffer): void {
    const { modRevision, sub, previous, version } = this.#read(key, record);
    if (modRevision <= this.#position.floor) {
      this.#oldChanges.add(modRevision, key);
      return;
    }
    this.#tally.add(modRevision, sub, record[0] ?? 0);
    // The key's previous change must exist. The check is skipped if this change created the key (version 1), because
    // the previous change can then only be a deletion, and deletions may have been garbage-collected (S4).
    if (version !== 1) this.#expectChange(key, previous);
  }

  #latest(key: Buffer, record: Buffer): void {
    const { modRevision, version, lease } = this.#read(key, record);
    if (modRevision > this.#position.revision) throw undoneVersion(this.#location, key, modRevision);
    if (version > 0) this.#expectChange(key, modRevision);
    if (lease === 0 || this.#marks.has(lease, key)) return;
    throw missingMark(this.#location, key, lease);
  }

  #expectChange(key: Buffer, revision: number): void {
    if (revision <= this.#position.floor && !this.#oldChanges.has(revision, key))
      throw missingChange(this.#location, key, revision, "none");
  }

  #read(key: Buffer, record: Buffer): RecordHeader {
    const fault = this.#header.read(record, 0, record.length);
    if (fault !== null) throw damaged(this.#location, key.toString("latin1"), fault);
    return this.#header;
  }
}
