import { open, utimes } from "node:fs/promises";
import { join } from "node:path";
import { tunable } from "@raftkv/base";
import type { FileSystems } from "./file-systems.js";

const PROBE_EVERY_TICKS = 200;
/** A disk hangs after this many ticks without a completed write. One slow sync must not reach the limit. */
export const STALLED_TICKS = tunable(500, [10, 30]);

interface Probe {
  readonly folder: string;
  isRunning: boolean;
  /** The ticks since the last probe began. Ticks are counted because a paused process is no sign of a hung disk. */
  ticks: number;
  /** The node had applied the log up to this index when the last probe began. */
  appliedIndex: number;
}

interface WatchedGroup {
  readonly appliedIndex: number;
  readonly isApplying: boolean;
  readonly isLogStalled: boolean;
}

/**
 * Finds the node's disks that have stopped completing writes. The log's own writes show that for its disk. Each other
 * disk is probed while entries arrive, because the store's progress cannot tell a hung disk from a long entry.
 */
export class HungDisks {
  /** Each hung disk is named by a folder on it, as in `FileSystems`. */
  folders: readonly string[] = [];
  readonly #directory: string;
  readonly #ofLog: string;
  readonly #probes: readonly Probe[];

  constructor(directory: string, { folders, ofLog }: FileSystems) {
    this.#directory = directory;
    this.#ofLog = ofLog;
    this.#probes = folders
      .filter((folder) => folder !== ofLog)
      .map((folder) => ({ folder, isRunning: false, ticks: 0, appliedIndex: 0 }));
  }

  tick(ticks: number, group: WatchedGroup): void {
    const hung = group.isLogStalled ? [this.#ofLog] : [];
    for (const probe of this.#probes) {
      probe.ticks += ticks;
      const isInUse = group.appliedIndex > probe.appliedIndex || group.isApplying;
      if (probe.isRunning && probe.ticks > STALLED_TICKS) hung.push(probe.folder);
      if (probe.isRunning || probe.ticks < PROBE_EVERY_TICKS || !isInUse) continue;
      Object.assign(probe, { isRunning: true, ticks: 0, appliedIndex: group.appliedIndex });
      // An error is an answer too. The writes that matter report their own.
      void touch(join(this.#directory, probe.folder))
        .catch(() => undefined)
        .then(() => (probe.isRunning = false));
    }
    this.folders = hung;
  }
}

/** Writes to a folder's disk without needing space there. A frozen file system holds the change, a dead disk the sync. */
async function touch(path: string): Promise<void> {
  // A folder that belongs to another user refuses the change, but can still be synced.
  await Promise.allSettled([utimes(path, Date.now() / 1000, Date.now() / 1000)]);
  const folder = await open(path, "r");
  await Promise.allSettled([folder.sync()]);
  await folder.close();
}
