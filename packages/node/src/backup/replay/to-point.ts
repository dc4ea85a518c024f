// Point-in-time restore: loads a snapshot from the backup, and applies the backed-up log up to a revision or a time.
// A `Point` of null means the end of the backup. The log is stored in "objects", each with a range of entries. An
// object's `revision` is the store's revision after its last entry, or 0 if that was not recorded.
import { CLOCK_NOISE_MS, ambiguityText } from "@raftkv/fsm";
import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import type { Stored } from "../format/names.js";
import { markText, reach } from "../format/periods.js";
import { isUpTo, periodsText } from "./catalog.js";
import type { ClusterBackup, Point } from "./catalog.js";
import { Dates, isOfNewerFormat, isPast, endOfSetBacks, stampOf } from "./dates.js";
import type { Stop } from "./dates.js";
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
  /** The state is the cluster's at this time. */
  readonly timeMs: number;
  /** False if a restore to `timeMs` may give another revision, because later entries share that time (B8). */
  readonly isTimeExact: boolean;
}

/**
 * Rebuilds the cluster's state at a point. If a snapshot is damaged, the replay starts from the one before it.
 * @throws {BackupError} BACKUP_GAP or BACKUP_DAMAGED with the last point before the obstacle, BACKUP_AMBIGUOUS for a
 * time that may mean several revisions (F20), and any error of reading.
 */
export async function replayTo(
  folder: Folder,
  backup: ClusterBackup,
  point: Point,
  work: Work,
): Promise<Reached> {
  const damage: BackupError[] = [];
  const locked = new Map<string, Stored>();
  const newestFirst = backup.snapshots.filter((snapshot) => isUpTo(point, snapshot)).toReversed();
  for (const snapshot of newestFirst) {
    const total = estimatedBytes(backup, snapshot, point);
    let doneBytes = 0;
    const onBytes = (bytes: number): void => {
      doneBytes += bytes;
      work.onProgress(Math.min(doneBytes, total), total);
    };
    const replay = await Replay.from(folder, snapshot, { ...work, onBytes }).catch((error: unknown) => {
      // A snapshot from after a switch of formats may still have the last revision before it.
      const isNewer = /^(NEWER|UNKNOWN)_FORMAT$/.test((error as NodeJS.ErrnoException).code ?? "");
      if (isNewer && snapshot !== newestFirst.at(-1)) return;
      if (!isDamage(error)) throw error;
      damage.push(error);
    });
    if (replay === undefined) continue;
    const context = { folder, backup, replay, snapshot, damage, locked, onBytes, onWarning: work.onWarning };
    let reached: Reached | null = null;
    try {
      reached = await (point instanceof Date ? toTime(context, point.getTime()) : toRevision(context, point));
    } finally {
      if (reached === null) await replay.close();
    }
    // A wrong clock has dated this snapshot too early, so an older one is needed.
    if (reached === null) continue;
    for (const message of new Set(damage.map((error) => error.message)))
      work.onWarning(`${message}; other objects have made up for it`);
    for (const [text, { first }] of locked) if (first <= reached.replay.index) work.onWarning(text);
    return reached;
  }
  if (damage[0] !== undefined || newestFirst.length === 0) throw damage[0] ?? gapError(backup);
  const message = `the cluster's clocks have jumped, so that time may lie before the backup's first snapshot: name a revision; ${periodsText([backup])}`;
  throw new BackupError("BACKUP_AMBIGUOUS", message);
}

/** Estimates, for the progress report, the size of the snapshot and of the log up to one object beyond the point. */
function estimatedBytes(backup: ClusterBackup, snapshot: Stored, point: Point): number {
  const logs = backup.logs.filter(({ index }) => index >= snapshot.index);
  const lastUpToPoint = logs.findLastIndex((log) => log.revision !== 0 && isUpTo(point, log));
  const lastDated = point instanceof Date ? lastToDate(backup, snapshot) : -1;
  const read = [...logs.slice(0, lastUpToPoint + 2), ...logs.filter(({ first }) => first < lastDated)];
  return read.reduce((sum, { bytes }) => sum + bytes, snapshot.bytes);
}

/** Only later entries show that a clock was wrong, so a restore to a time first reads on to the next snapshot. */
function lastToDate({ logs, snapshots }: ClusterBackup, snapshot: Stored): number {
  return Math.max(
    snapshots.find(({ index }) => index > snapshot.index)?.index ?? Infinity,
    endOfSetBacks(logs),
  );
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
  /** The warnings about objects with an unknown key. */
  readonly locked: Map<string, Stored>;
  readonly onBytes: (bytes: number) => void;
  readonly onWarning: Work["onWarning"];
}

/** Yields the entries that the replay has not applied yet. */
async function* unapplied(context: ReplayContext, damage: BackupError[] = []): AsyncGenerator<Batch> {
  const { backup, folder, locked, onBytes, replay } = context;
  const start = { ...replay.store.applied };
  const batches = entriesAfter(
    folder,
    backup.logs,
    start,
    (error) => damage.push(error),
    (text, object) => locked.set(text, object),
  );
  for await (const batch of batches) {
    yield batch;
    onBytes(batch.object.bytes);
  }
}

/** Applies the log up to a revision, or to its end. */
async function toRevision(context: ReplayContext, revision: number | null): Promise<Reached> {
  const { backup, damage, replay, snapshot } = context;
  const target = revision ?? Infinity;
  let { timeMs } = snapshot;
  const lastAtTarget = backup.logs.findLast((object) => object.revision === target)?.index ?? 0;
  for await (const { frames, object } of unapplied(context, damage)) {
    // Entries that change no key belong to the revision before them. An object that ends at the wanted revision is
    // therefore applied in full, and so is an object before it that names no revision.
    const endsAtRevision =
      object.revision === target || (object.revision === 0 && object.index <= lastAtTarget);
    if (replay.store.revision === target && !endsAtRevision) break;
    // A switch to a newer log format belongs to no revision, so that this version can restore the one before it.
    const switchAt = frames.findIndex(isOfNewerFormat);
    await replay.apply(
      object,
      switchAt === -1 ? frames : frames.slice(0, switchAt),
      endsAtRevision ? Infinity : target,
    );
    if (switchAt !== -1 && replay.store.revision >= target) break;
    if (switchAt !== -1) await replay.apply(object, frames.slice(switchAt));
    if (frames.length > 0) timeMs = replay.timeAfter(object);
    // An entry that raises the revision may have skipped the wanted one.
    if (replay.store.revision > target) break;
  }
  const isReached =
    revision === null ? replay.index >= backup.highestIndex : replay.store.revision === target;
  if (!isReached) throw obstacleOf(context, timeMs);
  return dated(context, timeMs);
}

/** Dates the replay's state by its last entry, because the next change may precede the upload (B8). */
async function dated(context: ReplayContext, uploadMs: number): Promise<Reached> {
  const { backup, replay } = context;
  // A time that is only reported is not worth reading beyond the next snapshot.
  const through = endOfSetBacks(backup.logs);
  const isNear = !backup.snapshots.slice(0, -1).some(({ index }) => index > replay.index && index < through);
  const dates = await Dates.read(replay, unapplied(context), { index: isNear ? through : 0, timeMs: 0 });
  // No time before a period's first snapshot can be restored.
  const period = backup.periods.findLast(({ from }) => from.index <= replay.index);
  const timeMs = Math.max(dates.timeMs ?? uploadMs, period?.from.timeMs ?? 0);
  return { replay, timeMs, isTimeExact: isNear && dates.failure === null && dates.endsAt(timeMs) };
}

/** Applies the entries that were written by a time. Returns null if the snapshot may be from after that time. */
async function toTime(context: ReplayContext, untilMs: number): Promise<Reached | null> {
  const { backup, replay, snapshot } = context;
  const dates = await Dates.read(replay, unapplied(context), {
    index: lastToDate(backup, snapshot),
    timeMs: untilMs,
  });
  const stops = dates.stopsAt(untilMs);
  if (stops === null) return null;
  if (dates.failure instanceof BackupError && dates.failure.code === "BACKUP_UNAVAILABLE")
    throw dates.failure;
  if (dates.failure !== null)
    context.onWarning(
      `${dates.failure.message}; that is after the wanted time, but a clock error may go unnoticed`,
    );
  const revisions: number[] = [];
  const position = { timeMs: snapshot.timeMs, isAtStop: false };
  for (const stop of stops) {
    await applyUpTo(context, stop, position);
    const isReached = position.isAtStop ? stop.isCertain : position.timeMs >= untilMs;
    if (!isReached && replay.index < backup.highestIndex) throw obstacleOf(context, position.timeMs);
    position.isAtStop = isReached;
    revisions.push(replay.store.revision);
  }
  if (new Set(revisions).size > 1) throw new BackupError("BACKUP_AMBIGUOUS", ambiguityText(revisions));
  // The names may show that the clocks were set back in a part of the log that could not be read.
  const { index, timeMs } = dates.lastRead;
  const backToMs = Math.max(untilMs, timeMs) - CLOCK_NOISE_MS;
  if (backup.logs.some((log) => log.index > Math.max(index, replay.index) && log.timeMs < backToMs))
    throw new BackupError(
      "BACKUP_AMBIGUOUS",
      `the cluster's clocks have jumped after a gap or damage in the log: name a revision; ${periodsText([backup])}`,
    );
  return position.isAtStop ? { replay, timeMs: untilMs, isTimeExact: true } : dated(context, position.timeMs);
}

/** Applies entries until the stop or the log's end, and updates `position`. */
async function applyUpTo(
  context: ReplayContext,
  stop: Stop,
  position: { timeMs: number; isAtStop: boolean },
): Promise<void> {
  const { damage, replay } = context;
  position.isAtStop = false;
  for await (const { frames, object } of unapplied(context, damage)) {
    let { logTimeMs } = replay.machine;
    const end = frames.findIndex((frame) => {
      logTimeMs = Math.max(logTimeMs, stampOf(frame));
      return isPast(stop, { index: frame.index, logTimeMs });
    });
    await replay.apply(object, end === -1 ? frames : frames.slice(0, end));
    position.isAtStop = end !== -1;
    if (position.isAtStop) return;
    if (frames.length > 0) position.timeMs = replay.timeAfter(object);
  }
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
