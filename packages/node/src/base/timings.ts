import type { Registry } from "prom-client";
import { DurationHistogram } from "./duration-histogram.js";

const LATEST_SYNCS = 8;

export class Timings {
  readonly write = new DurationHistogram();
  readonly read = new DurationHistogram();
  readonly logSync = new DurationHistogram();
  readonly apply = new DurationHistogram();
  readonly checkpoint = new DurationHistogram();
  readonly #latestSyncsMs: number[] = [];

  /** The quickest of the log's latest syncs, or 0. A busy moment says nothing about the disk. */
  get quickestSyncMs(): number {
    return this.#latestSyncsMs.length === 0 ? 0 : Math.min(...this.#latestSyncsMs);
  }

  synced(tookMs: number): void {
    if (this.#latestSyncsMs.push(tookMs) > LATEST_SYNCS) this.#latestSyncsMs.shift();
    this.logSync.observe(tookMs);
  }

  register(registry: Registry): void {
    const { apply, checkpoint, logSync, read, write } = this;
    write.register(
      registry,
      "raftkv_write_seconds",
      "Time from receiving a client's write to answering it, including queueing",
    );
    read.register(registry, "raftkv_read_seconds", "Time that a linearizable read waits for confirmation");
    logSync.register(registry, "raftkv_wal_sync_seconds", "Time to write and sync one batch of the log");
    apply.register(registry, "raftkv_apply_seconds", "Time to apply one batch of committed entries");
    checkpoint.register(registry, "raftkv_checkpoint_seconds", "Time to write one checkpoint of the store");
  }
}
