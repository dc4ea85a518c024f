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
  const metFrom = new Map<string, number>();
  let fromIndex = Infinity;
  const unread = new Set(logs);
  let [done, entries, compared] = [0, 0, 0];
  const onBytes = (bytes: number): void => work.onProgress(Math.min((done += bytes), total), total);
  /** Records an error that is a finding about the backup, and rethrows any other. */
  const note = (error: unknown): undefined => {
    const isFinding =
      isDamage(error) ||
      ["BACKUP_GAP", "BACKUP_DIVERGED", ...(isAll ? [] : ["BACKUP_KEY"])].includes(
        (error as BackupError).code,
      );
    if (!isFinding) throw error;
    metFrom.set((error as Error).message, fromIndex);
    problems.set((error as Error).message, error as BackupError);
  };
  let replay = null as Replay | null;
  let last = null as Mark | null;

  /** Replays up to `index`, and returns whether it got there. */
  const follow = async (from: Replay, index: number): Promise<boolean> => {
    const known = problems.size;
    for await (const { frames, object } of entriesAfter(folder, logs, { ...from.store.applied }, note)) {
      const wanted = frames.filter((frame) => frame.index <= index);
      await from.apply(object, wanted);
      entries += wanted.length;
      if (unread.delete(object)) onBytes(object.bytes);
      if (wanted.length > 0)
        last = { index: from.index, revision: from.store.revision, timeMs: from.timeAfter(object) };
      if (object.first >= index) break;
    }
    if (from.index < index && problems.size === known)
      note(new BackupError("BACKUP_GAP", `the log after ${markText(last as Mark)} is missing`));
    return from.index === index;
  };

  /** Continues from the snapshot if it is intact, and otherwise from the replay that has reached it. */
  const arriveAt = async (snapshot: Stored, at: number): Promise<void> => {
    const hasArrived = replay !== null && (await follow(replay, snapshot.index).catch(note)) === true;
    const expected = hasArrived ? (await replay?.store.hashState())?.hash : null;
    fromIndex = snapshot.index;
    const place = { directory: `${work.directory}/${at}`, onBytes };
    const next = await Replay.from(folder, snapshot, place).catch(note);
    if (next === undefined && hasArrived) return;
    await replay?.close();
    replay = next ?? null;
    if (next === undefined) return;
    last = snapshot;
    if (expected === null) return;
    if ((await next.store.hashState()).hash === expected) compared += 1;
    else
      note(new BackupError("BACKUP_DIVERGED", `replaying the log gives another state than ${snapshot.name}`));
  };

  try {
    for (const [at, snapshot] of snapshots.entries()) await arriveAt(snapshot, at);
    if (replay !== null) await follow(replay, backup.highestIndex).catch(note);
    const record = replay && parseRecord(replay.machine.backupNote);
    // A problem before the period that the cluster's record promises to restore is only a warning (B12).
    if (!isAll && record?.clusterId === folder.clusterId)
      for (const [message, index] of metFrom)
        if (index < Math.min(record.fromIndex, fromIndex) && problems.delete(message))
          work.onWarning(`${message}, but that is before the period that the cluster promises`);
  } finally {
    await replay?.close();
  }
  for (const problem of problems.values()) if (problem.code === "BACKUP_KEY") throw problem;
  // The leader may have pruned during the verification. It deletes a snapshot before the objects that follow it (B7),
  // so problems found in a replay from a snapshot that is now gone are dropped.
  const [oldest] = problems.size === 0 ? [] : await folder.list("snapshots");
  for (const [message, index] of metFrom) if (index < (oldest?.index ?? 0)) problems.delete(message);
  if (fromIndex < (oldest?.index ?? 0))
    note(new BackupError("BACKUP_GAP", "all snapshots were pruned while they were read: verify again"));
  if (snapshots.length === 0) note(new BackupError("BACKUP_GAP", "the backup has no complete snapshot yet"));
  if (isAll) {
    // No restore needs these objects, but damage to them is a warning about the location.
    const isLoose = (name: string): boolean =>
      indexOfPart(name) !== null && !snapshots.some(({ id }) => name.includes(`-${id}-`));
    const loose = (await folder.parts()).filter(isLoose);
    for (const name of [...[...unread].map((log) => log.name), ...loose])
      await folder.read(name).catch(async (error: unknown) => {
        if ((await folder.location.get(`${folder.clusterId}/${name}`)) !== null) note(error);
      });
  }
  return { problems: [...problems.values()], last, snapshots: snapshots.length, entries, compared };
}
