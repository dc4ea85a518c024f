/** Revisions that are remembered of the time for which history is kept; so what is compacted was kept for up to a tenth longer. */
const SAMPLES = 10;

export interface HistoryRetentionOptions {
  /** For how long every revision stays; 0: until somebody has it compacted. */
  readonly keepMs: number;
  /** The store that is live. */
  readonly store: () => { readonly revision: number; readonly compactionFloor: number } | null;
}

/**
 * Up to where history is older than it has to be kept, as etcd's periodic compaction. Every member sees its own revisions pass, so a new
 * leader goes on where the one before it was; one that was started lately, or is behind, compacts later, and never sooner.
 */
export class HistoryRetention {
  readonly #options: HistoryRetentionOptions;
  /** Ascending. The first one is the newest of those that are old enough, once there is one. */
  readonly #seen: { readonly atMs: number; readonly revision: number }[] = [];

  constructor(options: HistoryRetentionOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const { keepMs, store } = this.#options;
    const revision = keepMs === 0 ? undefined : store()?.revision;
    if (revision === undefined) return;
    const newest = this.#seen.at(-1);
    if (newest === undefined || nowMs - newest.atMs >= keepMs / SAMPLES)
      this.#seen.push({ atMs: nowMs, revision });
    while (nowMs - (this.#seen[1]?.atMs ?? nowMs) >= keepMs) this.#seen.shift();
  }

  /** Up to this revision history is to be compacted; null: it is, or nothing is old enough. */
  due(nowMs: number): number | null {
    const oldest = this.#seen[0];
    if (oldest === undefined || nowMs - oldest.atMs < this.#options.keepMs) return null;
    const floor = this.#options.store()?.compactionFloor ?? Infinity;
    return oldest.revision > floor ? oldest.revision : null;
  }
}
