// Point-in-time restore: loads a snapshot from the backup, and applies the backed-up log up to a revision or a time.
// A `Point` of null means the end of the backup. The log is stored in "objects", each with a range of entries. An
// object's `revision` is the store's revision after its last entry, or 0 if that was not recorded.
import { decode } from "@raftkv/fsm";
import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import type { Stored } from "../format/names.js";
import { markText, reach } from "../format/periods.js";
import { isUpTo, periodsText } from "./catalog.js";
import type { ClusterBackup, Point } from "./catalog.js";
import { entriesAfter } from "./entries.js";
import type { Batch } from "./entries.js";
import { Replay } from "./replay.js";

export interface Work {
  /** A directory for temporary stores. */
  readonly directory: string;
  /** It may throw to end the work. */
  readonly onProgress: (bytes: number, total: number) => void;
  readonly onWarning: (text: string) => void;
}

export interface Reached {
  /** The caller must close it. */
  readonly replay: Replay;
  /** The state is the cluster's at this time, or up to one `--backup-every-ms` earlier. */
  readonly timeMs: number;
}

/**
 * Rebuilds the cluster's state at a point. If a snapshot is damaged, the replay starts from the one before it.
 * @throws {BackupError} BACKUP_GAP or BACKUP_DAMAGED with the last point before the obstacle, and any error of reading.
 */
export async function replayTo(
  folder: Folder,
  backup: ClusterBackup,
  point: Point,
  work: Work,
): Promise<Reached> {
  const damage: BackupError[] = [];
  const newestFirst = backup.snapshots.filter((snapshot) => isUpTo(point, snapshot)).toReversed();
  for (const snapshot of newestFirst) {
    const total = estimatedBytes(backup, snapshot, point);
    let doneBytes = 0;
    const onBytes = (bytes: number): void => {
      doneBytes += bytes;
      work.onProgress(Math.min(doneBytes, total), total);
    };
    const replay = await Replay.from(folder, snapshot, { ...work, onBytes }).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      damage.push(error);
    });
    if (replay === undefined) continue;
    try {
      const timeMs = await advance({ folder, backup, replay, snapshot, damage, onBytes }, point);
      for (const message of new Set(damage.map((error) => error.message)))
        work.onWarning(`${message}; other objects have made up for it`);
      return { replay, timeMs };
    } catch (error) {
      await replay.close();
      throw error;
    }
  }
  throw damage[0] ?? gapError(backup);
}

/** Estimates, for the progress report, the size of the snapshot and of the log up to one object beyond the point. */
function estimatedBytes(backup: ClusterBackup, snapshot: Stored, point: Point): number {
  const logs = backup.logs.filter(({ index }) => index >= snapshot.index);
  const lastUpToPoint = logs.findLastIndex((log) => log.revision !== 0 && isUpTo(point, log));
  return logs.slice(0, lastUpToPoint + 2).reduce((sum, { bytes }) => sum + bytes, snapshot.bytes);
}

function gapError(backup: ClusterBackup): BackupError {
  return new BackupError("BACKUP_GAP", `the backup lacks that point: ${periodsText([backup])}`);
}

interface ReplayContext {
  readonly folder: Folder;
  readonly backup: ClusterBackup;
  readonly replay: Replay;
  readonly snapshot: Stored;
  readonly damage: BackupError[];
  readonly onBytes: (bytes: number) => void;
}

/**
 * Applies the log up to the point, and returns the time that it has reached. The point sets at most one of two limits,
 * and a limit that is not set is Infinity:
 * - `targetRevision`: `replay.apply` stops at that revision by itself.
 * - `untilMs`: objects uploaded by then are applied in full. From the first later one on, `cut` names the last entry.
 *
 * A `return` in the loop means that the point was reached. If the log ends or the loop breaks, the last lines decide.
 */
async function advance(context: ReplayContext, point: Point): Promise<number> {
  const { backup, damage, folder, onBytes, replay, snapshot } = context;
  const targetRevision = typeof point === "number" ? point : Infinity;
  const untilMs = point instanceof Date ? point.getTime() : Infinity;
  const unappliedEntries = (): AsyncIterable<Batch> =>
    entriesAfter(folder, backup.logs, { ...replay.store.applied }, (error) => damage.push(error));
  const isAtTargetRevision = (): boolean => replay.store.revision === targetRevision;
  let { timeMs } = snapshot;
  let cut = null as Cut | null;
  for await (const { frames, object } of unappliedEntries()) {
    if (object.timeMs > untilMs) cut ??= await lastIndexAt(untilMs, unappliedEntries(), replay);
    const framesToApply = Math.min(frames.length, (cut?.index ?? Infinity) - replay.index);
    // Entries that change no key belong to the revision before them. An object that ends at the wanted revision is
    // therefore applied in full.
    const endsAtRevision = object.revision === targetRevision;
    if (isAtTargetRevision() && !endsAtRevision) return timeMs;

    await replay.apply(object, frames.slice(0, framesToApply), endsAtRevision ? Infinity : targetRevision);
    onBytes(object.bytes);

    const hasReachedCut = framesToApply < frames.length;
    if (hasReachedCut && cut?.isCertain === false) break;
    if (hasReachedCut) return untilMs;
    if (framesToApply > 0) timeMs = Math.min(replay.timeAfter(object), untilMs);
    if (isAtTargetRevision() && !endsAtRevision) return timeMs;
    // An entry that raises the revision may have skipped the wanted one.
    if (replay.store.revision > targetRevision) break;
  }
  const isAtBackupEnd = replay.index >= backup.highestIndex && targetRevision === Infinity;
  if (isAtBackupEnd || timeMs >= untilMs || isAtTargetRevision()) return timeMs;
  throw obstacleOf(context, timeMs);
}

/** Returns the error for a replay that has stopped at `timeMs`, short of its point. */
function obstacleOf({ backup, damage, replay, snapshot }: ReplayContext, timeMs: number): BackupError {
  const lastPoint = markText({ revision: replay.store.revision, timeMs });
  // If the listed log goes further, a damaged log object stopped the replay. Otherwise there is a gap, which a damaged
  // later snapshot, the first error, may have been meant to bridge.
  const logGoesFurther = reach(snapshot, backup.logs).index > replay.index;
  const cause = logGoesFurther ? damage.at(-1) : damage[0];
  if (cause === undefined) return gapError(backup);
  const message = `${cause.message}; the last point before the damage is ${lastPoint}`;
  return new BackupError("BACKUP_DAMAGED", message);
}

/** The last entry to apply in a restore to a time. */
interface Cut {
  readonly index: number;
  /** False if the log ends before the time of the following entries is known. */
  readonly isCertain: boolean;
}

/**
 * Reads ahead, without applying anything, to find the last entry that was written by `untilMs`.
 *
 * Entries carry *log time*, a replicated clock that is not a date. A `calendar` command sets the *origin*, and log time
 * plus `originMs` is the date. While no origin is in force (0), as at the start of a term, entries are *undated*. They
 * are dated by the next origin, as in the history (B8, F16), and that origin may be in a later object.
 */
async function lastIndexAt(
  untilMs: number,
  batches: AsyncIterable<Batch>,
  { machine, store }: Replay,
): Promise<Cut> {
  let { logTimeMs } = machine;
  let { index, term } = store.applied;
  let originMs = machine.calendar.isCurrent ? machine.calendar.originMs : 0;
  /** The log times of the entries after `index`. */
  const undatedLogTimes: number[] = [];
  for await (const { frames, object } of batches) {
    for (const frame of frames) {
      if (frame.term !== term) [term, originMs] = [frame.term, 0];
      const decoded = frame.kind === "command" ? decode(frame.body) : null;
      logTimeMs = Math.max(logTimeMs, decoded?.stampMs ?? 0);
      if (decoded?.command.kind === "calendar") originMs = decoded.command.originMs;
      undatedLogTimes.push(logTimeMs);
      if (originMs === 0) continue;
      for (const ms of undatedLogTimes.splice(0)) {
        if (ms + originMs > untilMs) return { index, isCertain: true };
        index += 1;
      }
    }
    // An object with a revision is the last of its upload. If entries are still undated there, no origin had been set
    // by the time of that upload.
    if (undatedLogTimes.length > 0 && object.revision !== 0 && object.timeMs > untilMs)
      return { index, isCertain: true };
  }
  return { index, isCertain: false };
}
