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
  return new Verification(folder, backup, { isAll, work }).run();
}

interface Problem {
  readonly error: BackupError;
  /** The snapshot that had last been tried when the problem was found. The problem is in it, or in the log after it. */
  readonly startIndex: number;
}

/**
 * Walks through the snapshots, oldest first, with one `Replay`: a temporary store that applies the backed-up log.
 * At each snapshot, the replay is compared with the restored snapshot, which then becomes the replay. After the last
 * snapshot, the rest of the log is applied.
 *
 * A problem does not end the walk. It is noted with the snapshot that was last tried, so that it can be dropped at the
 * end if it concerns a part of the backup that nobody relies on.
 */
class Verification {
  readonly #folder: Folder;
  readonly #highestIndex: number;
  readonly #isAll: boolean;
  readonly #work: Work;
  readonly #snapshots: readonly Stored[];
  readonly #logs: readonly Stored[];
  readonly #unreadLogs: Set<Stored>;
  readonly #progress: { doneBytes: number; readonly totalBytes: number };
  /** The problems by message, so that each is reported once. */
  readonly #problems = new Map<string, Problem>();
  /** The warnings about objects with an unknown key. They wait for the end, because an error may say more. */
  readonly #locked = new Set<string>();
  /** Null before the first snapshot, and after one that could be neither loaded nor reached through the log. */
  #replay: Replay | null = null;
  /** The index of the snapshot that was last tried as the start of a replay, or Infinity before the first. */
  #lastTriedIndex = Infinity;
  #lastRestored: Mark | null = null;
  #entries = 0;
  #compared = 0;

  constructor(folder: Folder, backup: ClusterBackup, { isAll, work }: { isAll: boolean; work: Work }) {
    this.#folder = folder;
    this.#highestIndex = backup.highestIndex;
    this.#isAll = isAll;
    this.#work = work;
    this.#snapshots = backup.snapshots.slice(isAll ? 0 : -2);
    this.#logs = backup.logs.filter(({ index }) => isAll || index >= (this.#snapshots[0]?.index ?? 0));
    this.#unreadLogs = new Set(this.#logs);
    const totalBytes = [...this.#snapshots, ...this.#logs].reduce((sum, { bytes }) => sum + bytes, 0);
    this.#progress = { doneBytes: 0, totalBytes };
  }

  async run(): Promise<Verdict> {
    try {
      for (const [at, snapshot] of this.#snapshots.entries()) await this.#checkSnapshot(snapshot, at);
      if (this.#replay !== null) {
        await this.#replayUpTo(this.#replay, this.#highestIndex).catch(this.#noteProblem);
        this.#warnOfUnpromisedProblems(this.#replay);
      }
    } finally {
      await this.#replay?.close();
    }
    for (const { error } of this.#problems.values()) if (error.code === "BACKUP_KEY") throw error;
    if (this.#problems.size > 0) await this.#dropProblemsOfPruned();
    if (this.#snapshots.length === 0) this.#noteGap("the backup has no complete snapshot yet");
    if (this.#isAll) await this.#readUnneededObjects();
    for (const text of this.#locked) this.#work.onWarning(text);
    return {
      problems: [...this.#problems.values()].map(({ error }) => error),
      last: this.#lastRestored,
      snapshots: this.#snapshots.length,
      entries: this.#entries,
      compared: this.#compared,
    };
  }

  /** Replays the log up to a snapshot, restores the snapshot in the directory `at`, and compares the two states. */
  async #checkSnapshot(snapshot: Stored, at: number): Promise<void> {
    const previous = this.#replay;
    const hasArrived =
      previous !== null &&
      (await this.#replayUpTo(previous, snapshot.index).catch(this.#noteProblem)) === true;
    const replayedHash = hasArrived ? (await previous.store.hashState()).hash : null;

    this.#lastTriedIndex = snapshot.index;
    const place = { directory: `${this.#work.directory}/${at}`, onBytes: this.#onBytes };
    const restored = await Replay.from(this.#folder, snapshot, place).catch(this.#noteProblem);
    if (restored === undefined) {
      // The snapshot is unusable. A replay that has reached it continues in its place.
      if (hasArrived) return;
      await previous?.close();
      this.#replay = null;
      return;
    }

    await previous?.close();
    this.#replay = restored;
    this.#lastRestored = snapshot;
    if (replayedHash === null) return;
    if ((await restored.store.hashState()).hash === replayedHash) this.#compared += 1;
    else
      this.#noteProblem(
        new BackupError("BACKUP_DIVERGED", `replaying the log gives another state than ${snapshot.name}`),
      );
  }

  /** Replays up to `index`, and returns whether it got there. */
  async #replayUpTo(replay: Replay, index: number): Promise<boolean> {
    const earlierProblems = this.#problems.size;
    const batches = entriesAfter(
      this.#folder,
      this.#logs,
      { ...replay.store.applied },
      this.#noteProblem,
      (text) => this.#locked.add(text),
    );
    for await (const { frames, object } of batches) {
      const framesToApply = frames.filter((frame) => frame.index <= index);
      await replay.apply(object, framesToApply);
      this.#entries += framesToApply.length;
      if (this.#unreadLogs.delete(object)) this.#onBytes(object.bytes);
      if (framesToApply.length > 0) {
        const { revision } = replay.store;
        this.#lastRestored = { index: replay.index, revision, timeMs: replay.timeAfter(object) };
      }
      // Overlapping objects are compared as they are read, so reading goes on until one begins at `index` or later.
      if (object.first >= index) break;
    }
    const hasFoundCause = this.#problems.size !== earlierProblems;
    if (replay.index < index && !hasFoundCause)
      this.#noteGap(`the log after ${markText(this.#lastRestored as Mark)} is missing`);
    return replay.index === index;
  }

  /**
   * Turns the problems before the promised period into warnings (B12). The cluster's replicated record of its backup
   * promises a restore from the snapshot at `fromIndex` on. Problems from the newest snapshot on stay.
   */
  #warnOfUnpromisedProblems(finalReplay: Replay): void {
    const record = parseRecord(finalReplay.machine.backupNote);
    if (this.#isAll || record?.clusterId !== this.#folder.clusterId) return;
    const countsFromIndex = Math.min(record.fromIndex, this.#lastTriedIndex);
    for (const [message, { startIndex }] of this.#problems) {
      if (startIndex >= countsFromIndex) continue;
      this.#problems.delete(message);
      this.#work.onWarning(`${message}, but that is before the period that the cluster promises`);
    }
  }

  /**
   * Drops the problems found in a replay from a snapshot that is gone. The leader may have pruned during the
   * verification, and it deletes a snapshot before the objects that follow it (B7).
   */
  async #dropProblemsOfPruned(): Promise<void> {
    const [oldestSnapshot] = await this.#folder.list("snapshots");
    const oldestIndex = oldestSnapshot?.index ?? 0;
    for (const [message, { startIndex }] of this.#problems)
      if (startIndex < oldestIndex) this.#problems.delete(message);
    if (this.#lastTriedIndex < oldestIndex)
      this.#noteGap("all snapshots were pruned while they were read: verify again");
  }

  /**
   * Reads the log objects that no replay has used, and the snapshot parts that belong to no complete snapshot. No
   * restore needs them, but damage to them is a warning about the location.
   */
  async #readUnneededObjects(): Promise<void> {
    const folder = this.#folder;
    const isOrphan = (name: string): boolean =>
      indexOfPart(name) !== null && !this.#snapshots.some(({ id }) => name.includes(`-${id}-`));
    const orphanParts = (await folder.parts()).filter(isOrphan);
    const unreadLogs = [...this.#unreadLogs].map(({ name }) => name);
    for (const name of [...unreadLogs, ...orphanParts])
      await folder.read(name).catch(async (error: unknown) => {
        const stillExists = (await folder.location.get(`${folder.clusterId}/${name}`)) !== null;
        if (stillExists) this.#noteProblem(error);
      });
  }

  /** Records a finding about the backup, and rethrows any other error. A step that it catches yields undefined. */
  readonly #noteProblem = (thrown: unknown): undefined => {
    const error = thrown as BackupError;
    const { code, message } = error;
    // `run` throws for a missing encryption key later, unless it concerns only data before the promised period.
    const isPostponed = code === "BACKUP_KEY" && !this.#isAll;
    const isFinding = isDamage(thrown) || code === "BACKUP_GAP" || code === "BACKUP_DIVERGED";
    if (!isFinding && !isPostponed) throw thrown;
    this.#problems.set(message, { error, startIndex: this.#lastTriedIndex });
  };

  #noteGap(message: string): void {
    this.#noteProblem(new BackupError("BACKUP_GAP", message));
  }

  readonly #onBytes = (bytes: number): void => {
    const progress = this.#progress;
    progress.doneBytes += bytes;
    this.#work.onProgress(Math.min(progress.doneBytes, progress.totalBytes), progress.totalBytes);
  };
}
