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
  /** The index of the snapshot from which the replay had started. */
  readonly startIndex: number;
}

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
  /** Null before the first snapshot, and after one that could be neither loaded nor reached through the log. */
  #replay: Replay | null = null;
  /** The index of the snapshot that was last tried as the start of a replay. */
  #startIndex = Infinity;
  #last: Mark | null = null;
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
      for (const [at, snapshot] of this.#snapshots.entries()) await this.#arriveAt(snapshot, at);
      if (this.#replay !== null) {
        await this.#replayUpTo(this.#replay, this.#highestIndex).catch(this.#noteProblem);
        this.#excuseUnpromised(this.#replay);
      }
    } finally {
      await this.#replay?.close();
    }
    for (const { error } of this.#problems.values()) if (error.code === "BACKUP_KEY") throw error;
    if (this.#problems.size > 0) await this.#excusePruned();
    if (this.#snapshots.length === 0) this.#noteGap("the backup has no complete snapshot yet");
    if (this.#isAll) await this.#readUnneededObjects();
    return {
      problems: [...this.#problems.values()].map(({ error }) => error),
      last: this.#last,
      snapshots: this.#snapshots.length,
      entries: this.#entries,
      compared: this.#compared,
    };
  }

  /** Replays the log up to a snapshot, restores the snapshot, and compares the two states. */
  async #arriveAt(snapshot: Stored, at: number): Promise<void> {
    const previous = this.#replay;
    const hasArrived =
      previous !== null &&
      (await this.#replayUpTo(previous, snapshot.index).catch(this.#noteProblem)) === true;
    const replayedHash = hasArrived ? (await previous.store.hashState()).hash : null;
    this.#startIndex = snapshot.index;
    const place = { directory: `${this.#work.directory}/${at}`, onBytes: this.#onBytes };
    const restored = await Replay.from(this.#folder, snapshot, place).catch(this.#noteProblem);
    // A replay that has reached an unusable snapshot continues in its place.
    if (restored === undefined && hasArrived) return;
    await previous?.close();
    this.#replay = restored ?? null;
    if (restored === undefined) return;
    this.#last = snapshot;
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
    const batches = entriesAfter(this.#folder, this.#logs, { ...replay.store.applied }, this.#noteProblem);
    for await (const { frames, object } of batches) {
      const framesToApply = frames.filter((frame) => frame.index <= index);
      await replay.apply(object, framesToApply);
      this.#entries += framesToApply.length;
      if (this.#unreadLogs.delete(object)) this.#onBytes(object.bytes);
      if (framesToApply.length > 0) {
        const { revision } = replay.store;
        this.#last = { index: replay.index, revision, timeMs: replay.timeAfter(object) };
      }
      if (object.first >= index) break;
    }
    if (replay.index < index && this.#problems.size === earlierProblems)
      this.#noteGap(`the log after ${markText(this.#last as Mark)} is missing`);
    return replay.index === index;
  }

  /** Turns the problems before the period that the cluster's record promises to restore into warnings (B12). */
  #excuseUnpromised(finalReplay: Replay): void {
    const record = parseRecord(finalReplay.machine.backupNote);
    if (this.#isAll || record?.clusterId !== this.#folder.clusterId) return;
    for (const [message, { startIndex }] of this.#problems) {
      if (startIndex >= Math.min(record.fromIndex, this.#startIndex)) continue;
      this.#problems.delete(message);
      this.#work.onWarning(`${message}, but that is before the period that the cluster promises`);
    }
  }

  /**
   * Drops the problems found in a replay from a snapshot that is gone. The leader may have pruned during the
   * verification, and it deletes a snapshot before the objects that follow it (B7).
   */
  async #excusePruned(): Promise<void> {
    const [oldestSnapshot] = await this.#folder.list("snapshots");
    const oldestIndex = oldestSnapshot?.index ?? 0;
    for (const [message, { startIndex }] of this.#problems)
      if (startIndex < oldestIndex) this.#problems.delete(message);
    if (this.#startIndex < oldestIndex)
      this.#noteGap("all snapshots were pruned while they were read: verify again");
  }

  /** No restore needs these objects, but damage to them is a warning about the location. */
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

  /** Records an error that is a finding about the backup, and rethrows any other. */
  readonly #noteProblem = (thrown: unknown): undefined => {
    const error = thrown as BackupError;
    const { code, message } = error;
    // `run` throws for a missing encryption key later, unless it concerns only data before the promised period.
    const isPostponed = code === "BACKUP_KEY" && !this.#isAll;
    const isFinding = isDamage(thrown) || code === "BACKUP_GAP" || code === "BACKUP_DIVERGED";
    if (!isFinding && !isPostponed) throw thrown;
    this.#problems.set(message, { error, startIndex: this.#startIndex });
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
