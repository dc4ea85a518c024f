import { NO_BYTES, asBuffer, simulator, tunable } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import { nextTurn } from "@raftkv/base/timers";
import { RevisionTally } from "../check/revision-tally.js";
import { isUnreadable } from "../disk/level/level-failure.js";
import { changeOf } from "../record/key-value.js";
import type { Change } from "../record/key-value.js";
import { RecordHeader, damaged } from "../record/record.js";
import { RecordRef, cursorOver } from "../record/record-cursor.js";
import type { RecordCursor } from "../record/record-cursor.js";
import { CHANGE_PREFIX_BYTES, changesIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";
import type { StoreParts } from "../store-parts.js";
import { copyOf } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";

/** Visiting this many changes takes about a millisecond (C5). */
const CHANGES_PER_TURN = tunable(2_048, [2, 16]);
/** LevelDB's iterator takes six times as long for each. */
const ITERATED_PER_TURN = 256;
/** Each read takes an event-loop turn, so a longer list reads more at once. */
const READ_AHEAD_BYTES = 256 * 1024;
const READ_AHEAD_BYTES_MAX = 2 * 1024 * 1024;
/** A change outside the range counts this much towards the limits, since it costs little time and no memory. */
const SKIPPED_WEIGHT = 1 / 16;

type ChangesSource = Pick<StoreParts, "database" | "emptyRevisions" | "memtables"> & {
  readonly floor: number;
};

/** A list ends after the first revision that reaches one of these limits, or where its source ends. */
export interface ChangesLimit {
  readonly maxChanges: number;
  /** The limit on the total size of keys and values. */
  readonly maxBytes: number;
  /** Allows the list to start at the compaction floor, as etcd's watches do. The default requires a later start. */
  readonly fromFloor?: boolean;
  /** Lists only the changes of these keys. */
  readonly range?: KeyRange | undefined;
  /**
   * Makes the list a shortcut for a scan. It then shares the scans' time (C5), has no values, and ends before a
   * revision that exceeds a limit, even if that is the first.
   */
  readonly isForScan?: boolean;
  /** Gives it the priority of a scan for a log entry. */
  readonly isForEntry?: boolean;
}

export interface ChangeList {
  /** The changes of complete revisions, ordered by revision and then by their index within it (`sub`). */
  readonly changes: readonly Change[];
  /** The number of changes that lie outside the range. */
  readonly skipped: number;
  /** The revision at which to continue. It is the current revision plus 1 if there are no more changes yet. */
  readonly nextRevision: number;
}

/**
 * Lists the changes from revision `from` up to `last`. A call reads one source: the memtables if they have `from`, and
 * otherwise LevelDB's table files, which have everything older, because a flush makes the changes durable first (S2).
 */
export async function listChanges(
  source: ChangesSource,
  from: number,
  last: number,
  limit: ChangesLimit,
): Promise<ChangeList> {
  const { database, memtables } = source;
  if (from > memtables.flushedRevision) return listFromMemory(source, from, last, limit);
  const to = Math.min(last, memtables.flushedRevision) + 1;
  const highWaterMarkBytes = Math.min(Math.max(READ_AHEAD_BYTES, limit.maxBytes >> 2), READ_AHEAD_BYTES_MAX);
  const range = { ...changesIn(from, to), reverse: false, highWaterMarkBytes };
  try {
    const cursor = await database.tableChanges?.(range);
    if (cursor !== undefined) return await listStored(source, cursor, { from, to }, limit);
  } catch (error) {
    // A compaction may have removed a table. LevelDB is asked instead, and so it decides what is damaged (S24).
    if (isUnreadable(error)) throw error;
  }
  return listStored(
    source,
    cursorOver(database.iterator(range), () => ITERATED_PER_TURN),
    { from, to },
    limit,
  );
}

async function listFromMemory(
  { database, memtables }: ChangesSource,
  from: number,
  last: number,
  limit: ChangesLimit,
): Promise<ChangeList> {
  const list = new WholeRevisions(limit, database.location);
  const record = new RecordRef();
  const memories = memtables.changes;
  for (const memory of memories) {
    for (const { bytes, recordKeyFrom, headerFrom, to } of memory.since(from)) {
      const { modRevision } = list.read(record.set(bytes, recordKeyFrom, headerFrom, bytes, headerFrom, to));
      // Higher revisions may belong to an entry that is still being written, and must stay invisible.
      if (modRevision > last) break;
      if (!list.add(record)) return list.cut();
      const pause = list.pause();
      if (pause === null) continue;
      simulator?.mark("a list of changes pauses in the memtables");
      // A flush may drop the memtables meanwhile.
      for (const lent of memories) lent.lend();
      await pause;
    }
  }
  return list.end(Math.max(last + 1, from));
}

async function listStored(
  source: ChangesSource,
  cursor: RecordCursor,
  { from, to }: { readonly from: number; readonly to: number },
  limit: ChangesLimit,
): Promise<ChangeList> {
  const list = new WholeRevisions(limit, source.database.location);
  // The tally throws if a change that must exist is missing (S13).
  const tally = new RevisionTally(from, source);
  try {
    while (await cursor.load()) {
      for (let record = cursor.next(); record !== null; record = cursor.next()) {
        const { modRevision, sub } = list.read(record);
        tally.add(modRevision, sub, record.bytes[record.from] ?? 0);
        if (!list.add(record)) return list.cut();
        const pause = list.pause();
        if (pause !== null) await pause;
      }
    }
    tally.end(to - 1);
    return list.end(to);
  } finally {
    await cursor.close();
  }
}

/** Collects changes and sorts each revision by `sub`, since LevelDB returns a revision's changes in key order. */
class WholeRevisions {
  readonly #changes: Change[] = [];
  readonly #limit: ChangesLimit;
  readonly #start: Buffer;
  readonly #end: Buffer | null;
  readonly #location: string;
  readonly #header = new RecordHeader();
  #skipped = 0;
  #bytes = 0;
  /** The revision of the last change, and the index in `#changes` at which that revision starts. */
  #revision = 0;
  #revisionFrom = 0;

  constructor(limit: ChangesLimit, location: string) {
    this.#limit = limit;
    this.#start = asBuffer(limit.range?.start ?? NO_BYTES);
    this.#end = limit.range?.end ? asBuffer(limit.range.end) : null;
    this.#location = location;
  }

  /** Returns what to await if the list has had enough of this event-loop turn (C5). */
  pause(): Promise<void> | null {
    const visited = this.#changes.length + this.#skipped;
    if (this.#limit.isForScan !== true) return visited % CHANGES_PER_TURN === 0 ? nextTurn() : null;
    return visited % ITERATED_PER_TURN === 1 && !isTimeLeft()
      ? scanTurn(this.#limit.isForEntry === true)
      : null;
  }

  /** Decodes the header of the change that `add` gets next. @throws {StoreCorruptError} it is malformed. */
  read({ key, keyFrom, keyTo, bytes, from, to }: RecordRef): RecordHeader {
    const fault = this.#header.read(bytes, from, to);
    if (fault === null) return this.#header;
    throw damaged(this.#location, key.toString("latin1", keyFrom + CHANGE_PREFIX_BYTES, keyTo), fault);
  }

  /** Returns false, and adds nothing, if the list has to end before the change. */
  add({ key, keyFrom, keyTo, bytes, to }: RecordRef): boolean {
    const header = this.#header;
    const { isForScan, maxBytes, maxChanges } = this.#limit;
    const count = this.#changes.length + this.#skipped * SKIPPED_WEIGHT;
    const isFull = count > 0 && (count >= maxChanges || this.#bytes >= maxBytes);
    if (header.modRevision !== this.#revision) {
      if (isFull) return false;
      this.#sortRevision();
      this.#revision = header.modRevision;
    } else if (isFull && isForScan === true) {
      this.#changes.length = this.#revisionFrom;
      this.#revision -= 1;
      return false;
    }
    const start = this.#start;
    const end = this.#end;
    const userKeyFrom = keyFrom + CHANGE_PREFIX_BYTES;
    const size = keyTo - userKeyFrom + to - header.valueFrom;
    if (
      compareKeys(key, userKeyFrom, keyTo, start, 0, start.length) < 0 ||
      (end !== null && compareKeys(key, userKeyFrom, keyTo, end, 0, end.length) >= 0)
    ) {
      this.#skipped += 1;
      this.#bytes += size * SKIPPED_WEIGHT;
      return true;
    }
    const value = isForScan === true ? NO_BYTES : copyOf(bytes, header.valueFrom, to);
    this.#changes.push(changeOf(header, copyOf(key, userKeyFrom, keyTo), value));
    this.#bytes += isForScan === true ? keyTo - userKeyFrom + size * SKIPPED_WEIGHT : size;
    return true;
  }

  /** Returns the list after `add` has refused a change. */
  cut(): ChangeList {
    return this.end(this.#revision + 1);
  }

  end(nextRevision: number): ChangeList {
    this.#sortRevision();
    return { changes: this.#changes, skipped: this.#skipped, nextRevision };
  }

  #sortRevision(): void {
    const changes = this.#changes;
    if (changes.length - this.#revisionFrom > 1)
      for (const change of changes.splice(this.#revisionFrom).sort((a, b) => a.sub - b.sub))
        changes.push(change);
    this.#revisionFrom = changes.length;
  }
}
