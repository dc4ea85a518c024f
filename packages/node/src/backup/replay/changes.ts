import { decode } from "@raftkv/fsm";
import type { KeyRange, RevisionSummary } from "@raftkv/protocol/model";
import type { Change } from "@raftkv/store";
import type { Frame } from "raft-ts";
import type { BackupError } from "../errors.js";
import type { Folder } from "../format/folder.js";
import type { Stored } from "../format/names.js";
import { markText } from "../format/periods.js";
import type { ClusterBackup } from "./catalog.js";
import { entriesAfter } from "./entries.js";
import { Replay } from "./replay.js";
import type { Work } from "./to-point.js";

const KEYS_SHOWN = 10;
const PAGE = { maxChanges: 4_096, maxBytes: 4 * 1024 * 1024 };

export interface ChangesQuery {
  readonly range: KeyRange;
  readonly sinceMs: number;
  /** If true, only deletions are reported. */
  readonly isDeleted: boolean;
}

/** Replays the backup, and yields each revision that changed the range, oldest first. Gaps are reported as warnings. */
export async function* changesIn(
  folder: Folder,
  { logs, periods, snapshots }: ClusterBackup,
  query: ChangesQuery,
  work: Work,
): AsyncGenerator<RevisionSummary, void, void> {
  // The search ends at the first later snapshot, because a wrong clock may have dated one after it too early.
  const later = snapshots.findIndex(({ timeMs }) => timeMs > query.sinceMs);
  const start = snapshots.at(later === -1 ? -1 : Math.max(0, later - 1));
  if (start === undefined) return;
  // The log has a gap between any two periods, so each period is replayed from a snapshot of its own.
  const replayedPeriods = periods.filter(({ to }) => to.index >= start.index);
  const periodSnapshots = [start, ...replayedPeriods.slice(1).map(({ from }) => from)];
  const objectsToRead = [...periodSnapshots, ...logs.filter(({ index }) => index >= start.index)];
  const totalBytes = objectsToRead.reduce((sum, { bytes }) => sum + bytes, 0);
  let doneBytes = 0;
  const onBytes = (bytes: number): void =>
    work.onProgress(Math.min((doneBytes += bytes), totalBytes), totalBytes);
  for (const [at, snapshot] of periodSnapshots.entries()) {
    const previousEnd = replayedPeriods[at - 1]?.to;
    if (previousEnd !== undefined)
      work.onWarning(`the changes between ${markText(previousEnd)} and ${markText(snapshot)} are missing`);
    const replay = await Replay.from(folder, snapshot, { ...work, onBytes });
    const damage: BackupError[] = [];
    try {
      const batches = entriesAfter(folder, logs, { ...replay.store.applied }, (error) => damage.push(error));
      for await (const { frames, object } of batches) {
        for (const run of beforeCompactions(frames)) {
          const from = replay.store.revision + 1;
          await replay.apply(object, run);
          if (object.timeMs >= query.sinceMs) yield* summaries(replay, from, object, query);
        }
        onBytes(object.bytes);
      }
      // Objects overlap, so damage matters only if it has kept the replay from reaching the period's end.
      if (damage[0] !== undefined && replay.index < (replayedPeriods[at]?.to.index ?? 0)) throw damage[0];
    } finally {
      await replay.close();
    }
  }
}

/** Splits the entries before each one that forgets history, so that the changes before it can still be read. */
function beforeCompactions(frames: readonly Frame[]): Frame[][] {
  const runs: Frame[][] = [[]];
  for (const frame of frames) {
    const kind = frame.kind === "command" ? decode(frame.body).command.kind : null;
    if (kind === "compact" || kind === "revisionRaise") runs.push([]);
    runs.at(-1)?.push(frame);
  }
  return runs;
}

/**
 * Summarizes each replayed revision from `fromRevision` on that matches the query. A revision's `meaning` is its time
 * and author. `originMs` is wall-clock time minus log time, estimated from the time of the backup's object.
 */
async function* summaries(
  { machine, store }: Replay,
  fromRevision: number,
  object: Stored,
  { isDeleted, range: { end, start }, sinceMs }: ChangesQuery,
): AsyncGenerator<RevisionSummary, void, void> {
  const isWanted = ({ key, kind }: Change): boolean =>
    (kind === "delete" || !isDeleted) &&
    Buffer.compare(key, start) >= 0 &&
    (end === null || Buffer.compare(key, end) < 0);
  for (let next = Math.max(fromRevision, store.compactionFloor + 1); next <= store.revision;) {
    const { changes, nextRevision } = await store.changes(next, PAGE);
    next = nextRevision;
    const revisions = new Map<number, Change[]>();
    for (const change of changes.filter(isWanted)) {
      const revisionChanges = revisions.get(change.revision) ?? [];
      revisions.set(change.revision, revisionChanges);
      revisionChanges.push(change);
    }
    for (const [revision, revisionChanges] of revisions) {
      const keys = revisionChanges.slice(0, KEYS_SHOWN).map(({ key }) => Buffer.from(key));
      const originMs = object.timeMs - machine.logTimeMs;
      const meaning = await machine.past.meaningForOwner(keys[0] as Buffer, revision, originMs);
      const deletes = revisionChanges.filter(({ kind }) => kind === "delete").length;
      if ((meaning.timeMs ?? object.timeMs) >= sinceMs)
        yield { revision, ...meaning, keys, puts: revisionChanges.length - deletes, deletes };
    }
  }
}
