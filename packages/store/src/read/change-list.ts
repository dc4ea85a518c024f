import type { EmptyRevisions } from "../check/empty-revisions.js";
import { RevisionTally } from "../check/revision-tally.js";
import { changeOf } from "../record/key-value.js";
import type { Change } from "../record/key-value.js";
import type { ScanSource } from "../memory/latest-scan.js";
import { decodeRecord } from "../record/record.js";
import { changesIn, userKeyOf } from "../record/record-keys.js";

const CHANGES_PER_TURN = 256;
/** Each read takes an event-loop turn, so a longer list reads more at once. */
const READ_AHEAD_BYTES = 256 * 1024;
const READ_AHEAD_BYTES_MAX = 2 * 1024 * 1024;
/** A revision with more changes than this is read from LevelDB, because reading from memory never yields (C5). */
const UNWRITTEN_CHANGES_MAX = 4_096;

type ChangesSource = ScanSource & { readonly emptyRevisions: EmptyRevisions; readonly floor: number };

/** A list ends after the first revision that reaches one of these limits. */
export interface ChangesLimit {
  readonly maxChanges: number;
  /** The limit on the total size of keys and values. */
  readonly maxBytes: number;
  /** Allows the list to start at the compaction floor, as etcd's watches do. The default requires a later start. */
  readonly fromFloor?: boolean;
}

export interface ChangeList {
  /** The changes of complete revisions, ordered by revision and then by their index within it (`sub`). */
  readonly changes: readonly Change[];
  /** The revision at which to continue. It is the current revision plus 1 if there are no more changes yet. */
  readonly nextRevision: number;
}

/**
 * Lists the changes from `fromRevision` up to the current `revision`. A call reads from LevelDB or, if LevelDB does not
 * have `fromRevision` yet, from memory. It never combines the two sources.
 */
export async function listChanges(
  source: ChangesSource,
  fromRevision: number,
  revision: number,
  limit: ChangesLimit,
): Promise<ChangeList> {
  const { queue } = source;
  if (fromRevision > queue.writtenRevision) {
    const unwritten = unwrittenChanges(source, fromRevision, revision, limit);
    if (unwritten !== null) return unwritten;
    await queue.drained();
  }
  return writtenChanges(source, fromRevision, Math.min(revision, queue.writtenRevision), limit);
}

/** Lists the changes from memory. Returns null if a revision has too many changes for that. */
function unwrittenChanges(
  source: ScanSource,
  fromRevision: number,
  revision: number,
  limit: ChangesLimit,
): ChangeList | null {
  const list = new WholeRevisions(limit);
  for (const version of source.memtables.since(fromRevision)) {
    // Higher revisions belong to an entry that is still being written, and must stay invisible.
    if (version.modRevision > revision) break;
    if (version.sub >= UNWRITTEN_CHANGES_MAX) return null;
    if (!list.add(changeOf(version, Buffer.from(version.key, "latin1")))) return list.cut();
  }
  return { changes: list.changes, nextRevision: Math.max(revision + 1, fromRevision) };
}

async function writtenChanges(
  source: ChangesSource,
  fromRevision: number,
  revision: number,
  limit: ChangesLimit,
): Promise<ChangeList> {
  const { database } = source;
  const list = new WholeRevisions(limit);
  // The tally throws if a change that must exist is missing from LevelDB (S13).
  const tally = new RevisionTally(fromRevision, source);
  const iterator = database.iterator({
    ...changesIn(fromRevision, revision + 1),
    reverse: false,
    highWaterMarkBytes: Math.min(Math.max(READ_AHEAD_BYTES, limit.maxBytes >> 2), READ_AHEAD_BYTES_MAX),
  });
  try {
    for (;;) {
      const records = await iterator.nextv(CHANGES_PER_TURN);
      if (records.length === 0) {
        tally.end(revision);
        list.end();
        return { changes: list.changes, nextRevision: revision + 1 };
      }
      for (const [recordKey, record] of records) {
        // A small copy comes from a pool, and takes far less memory than the record's own buffer.
        const key = Buffer.from(userKeyOf(recordKey));
        const version = decodeRecord(key.toString("latin1"), record, database.location);
        tally.add(version.modRevision, version.sub, record[0] ?? 0);
        if (!list.add(changeOf(version, key))) return list.cut();
      }
    }
  } finally {
    await iterator.close();
  }
}

/** Collects changes and sorts each revision by `sub`, since LevelDB returns a revision's changes in key order. */
class WholeRevisions {
  readonly changes: Change[] = [];
  readonly #limit: ChangesLimit;
  #bytes = 0;
  /** The index in `changes` at which the last revision starts. */
  #lastRevisionFrom = 0;

  constructor(limit: ChangesLimit) {
    this.#limit = limit;
  }

  /** Returns false, and adds nothing, if the change begins a new revision and the limit is reached. */
  add(change: Change): boolean {
    const { changes } = this;
    const last = changes.at(-1);
    if (last !== undefined && last.revision !== change.revision) {
      this.end();
      const { maxChanges, maxBytes } = this.#limit;
      if (changes.length >= maxChanges || this.#bytes >= maxBytes) return false;
    }
    changes.push(change);
    this.#bytes += change.key.length + change.value.length;
    return true;
  }

  /** Must be called after the last change of a revision. */
  end(): void {
    const { changes } = this;
    if (changes.length - this.#lastRevisionFrom > 1) {
      const sortedChanges = changes.splice(this.#lastRevisionFrom).sort((a, b) => a.sub - b.sub);
      for (const change of sortedChanges) changes.push(change);
    }
    this.#lastRevisionFrom = changes.length;
  }

  /** Returns the list after `add` has refused a change. */
  cut(): ChangeList {
    return { changes: this.changes, nextRevision: (this.changes.at(-1)?.revision ?? 0) + 1 };
  }
}
