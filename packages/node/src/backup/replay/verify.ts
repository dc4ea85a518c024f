import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import { indexOfPart } from "../format/names.js";
import type { Mark, Stored } from "../format/names.js";
import { markText } from "../format/periods.js";
import { parseRecord } from "../promise/record.js";
import type { ClusterBackup } from "./catalog.js";
import { entriesAfter } from "./entries.js";
import { Replay } from "./replay.js";
import type { Work } from "./to-point.js";

export interface Verdict {
  readonly problems: readonly BackupError[];
  /** The last point that was restored, or null if none could be. */
  readonly last: Mark | null;
  readonly snapshots: number;
  readonly entries: number;
  /** How many snapshots were found equal to the replay from the one before. */
  readonly compared: number;
}

/**
 * Verifies a backup. Restores each snapshot, and replays the log to the next one, which must have the same state hash
 * (B8).
 * @param isAll is false to begin at the second-newest snapshot, and true to read every object.
 */
export async function verify(
  folder: Folder,
  backup: ClusterBackup,
  isAll: boolean,
  work: Work,
): Promise<Verdict> {
  const snapshots = backup.snapshots.slice(isAll ? 0 : -2);
  const logs = backup.logs.filter(({ index }) => isAll || index >= (snapshots[0]?.index ?? 0));
  const total = [...snapshots, ...logs].reduce((sum, { bytes }) => sum + bytes, 0);
  const problems = new Map<string, BackupError>();
  /** For each problem's message, the index of the snapshot from which the replay had started. */
  const startIndexOfProblem = new Map<string, number>();
  /** The index of the snapshot that was last tried as the start of a replay. */
  let startIndex = Infinity;
  const unreadLogs = new Set(logs);
  let [doneBytes, entries, compared] = [0, 0, 0];
  const onBytes = (bytes: number): void => work.onProgress(Math.min((doneBytes += bytes), total), total);
  /**
   * Records an error that is a finding about the backup, and rethrows any other. Without `isAll`, a missing encryption
   * key (BACKUP_KEY) is recorded too. It is thrown later, unless it concerns only data before the promised period.
   */
  const noteProblem = (error: unknown): undefined => {
    const isFinding =
      isDamage(error) ||
      ["BACKUP_GAP", "BACKUP_DIVERGED", ...(isAll ? [] : ["BACKUP_KEY"])].includes(
        (error as BackupError).code,
      );
    if (!isFinding) throw error;
    startIndexOfProblem.set((error as Error).message, startIndex);
    problems.set((error as Error).message, error as BackupError);
  };
  /** Null before the first snapshot, and after one that could be neither loaded nor reached through the log. */
  let replay = null as Replay | null;
  let last = null as Mark | null;

  /** Replays up to `index`, and returns whether it got there. */
  const replayUpTo = async (current: Replay, index: number): Promise<boolean> => {
    const earlierProblems = problems.size;
    for await (const { frames, object } of entriesAfter(
      folder,
      logs,
      { ...current.store.applied },
      noteProblem,
    )) {
      const framesToApply = frames.filter((frame) => frame.index <= index);
      await current.apply(object, framesToApply);
      entries += framesToApply.length;
      if (unreadLogs.delete(object)) onBytes(object.bytes);
      if (framesToApply.length > 0)
        last = { index: current.index, revision: current.store.revision, timeMs: current.timeAfter(object) };
      if (object.first >= index) break;
    }
    if (current.index < index && problems.size === earlierProblems)
      noteProblem(new BackupError("BACKUP_GAP", `the log after ${markText(last as Mark)} is missing`));
    return current.index === index;
  };

  /** Continues from the snapshot if it is intact, and otherwise from the replay that has reached it. */
  const arriveAt = async (snapshot: Stored, at: number): Promise<void> => {
    const hasArrived =
      replay !== null && (await replayUpTo(replay, snapshot.index).catch(noteProblem)) === true;
    const replayedHash = hasArrived ? (await replay?.store.hashState())?.hash : null;
    startIndex = snapshot.index;
    const place = { directory: `${work.directory}/${at}`, onBytes };
    const snapshotReplay = await Replay.from(folder, snapshot, place).catch(noteProblem);
    if (snapshotReplay === undefined && hasArrived) return;
    await replay?.close();
    replay = snapshotReplay ?? null;
    if (snapshotReplay === undefined) return;
    last = snapshot;
    if (replayedHash === null) return;
    if ((await snapshotReplay.store.hashState()).hash === replayedHash) compared += 1;
    else
      noteProblem(
        new BackupError("BACKUP_DIVERGED", `replaying the log gives another state than ${snapshot.name}`),
      );
  };

  try {
    for (const [at, snapshot] of snapshots.entries()) await arriveAt(snapshot, at);
    if (replay !== null) await replayUpTo(replay, backup.highestIndex).catch(noteProblem);
    const record = replay && parseRecord(replay.machine.backupNote);
    // A problem before the period that the cluster's record promises to restore is only a warning (B12).
    if (!isAll && record?.clusterId === folder.clusterId)
      for (const [message, index] of startIndexOfProblem)
        if (index < Math.min(record.fromIndex, startIndex) && problems.delete(message))
          work.onWarning(`${message}, but that is before the period that the cluster promises`);
  } finally {
    await replay?.close();
  }
  for (const problem of problems.values()) if (problem.code === "BACKUP_KEY") throw problem;
  // The leader may have pruned during the verification. It deletes a snapshot before the objects that follow it (B7),
  // so problems found in a replay from a snapshot that is now gone are dropped.
  const [oldestSnapshot] = problems.size === 0 ? [] : await folder.list("snapshots");
  for (const [message, index] of startIndexOfProblem)
    if (index < (oldestSnapshot?.index ?? 0)) problems.delete(message);
  if (startIndex < (oldestSnapshot?.index ?? 0))
    noteProblem(
      new BackupError("BACKUP_GAP", "all snapshots were pruned while they were read: verify again"),
    );
  if (snapshots.length === 0)
    noteProblem(new BackupError("BACKUP_GAP", "the backup has no complete snapshot yet"));
  if (isAll) {
    // No restore needs these objects, but damage to them is a warning about the location.
    const isOrphan = (name: string): boolean =>
      indexOfPart(name) !== null && !snapshots.some(({ id }) => name.includes(`-${id}-`));
    const orphanParts = (await folder.parts()).filter(isOrphan);
    for (const name of [...[...unreadLogs].map((log) => log.name), ...orphanParts])
      await folder.read(name).catch(async (error: unknown) => {
        if ((await folder.location.get(`${folder.clusterId}/${name}`)) !== null) noteProblem(error);
      });
  }
  return { problems: [...problems.values()], last, snapshots: snapshots.length, entries, compared };
}
