import { formatSize } from "@raftkv/base";
import type { StateMachine } from "@raftkv/fsm";
import type { Store } from "@raftkv/store";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import type { Logger } from "../../log-lines/logger.js";
import { MIB } from "../../settings/numeric/numeric-setting.js";
import { isStoreGone } from "./store-gone.js";

const FIRST_MEASUREMENT_MS = 10_000;
const MEASUREMENT_INTERVAL_MS = 60_000;
const WATCHED_INTERVAL_MS = 10_000;
const BRIEF_WAIT_MS = 2_000;
const WARNING_INTERVAL_MS = 3_600_000;
/** Less history than this is not worth an operator's attention, however small the rest of the store is. */
const ALARM_BYTES = 16 * MIB;

/** The limit of a store's history, and an estimate of the history's size. */
export interface HistoryStatus {
  /** How long old revisions are kept. 0 means forever. */
  readonly keepMs: number;
  /** "cluster" if `raftkv admin history` has set the limit, and "node" if the limit is this node's own setting. */
  readonly source: "cluster" | "node";
  /** The disk size of deletions and replaced versions. Both sizes are 0 until the store has been measured. */
  readonly bytes: number;
  /** The disk size of the whole store. */
  readonly storeBytes: number;
  /** Names the remedy if there is no limit and history is most of the store, and is null otherwise. */
  readonly alarm: string | null;
}

export interface HistoryMonitorOptions {
  /** Returns null on a witness, and while the store is damaged. */
  readonly machine: () => Pick<StateMachine, "settings"> | null;
  readonly store: () => Pick<Store, "sizes" | "collected" | "oldVersionsShare"> | null;
  /** This node's own setting. */
  readonly keepMs: number;
  readonly logger: Logger;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Reports how long old revisions (the history) are kept, and measures their share of the store. It warns if they are
 * kept for ever and make up most of the store.
 */
export class HistoryMonitor {
  readonly #options: HistoryMonitorOptions;
  #sizes = { bytes: 0, storeBytes: 0 };
  /** Identifies the state of the store that `#sizes` describes, so that an unchanged store is not sampled again. */
  #measuredFingerprint = "";
  #runningMeasurement: Promise<void> | null = null;
  #nextMeasurementMs = performance.now() + FIRST_MEASUREMENT_MS;
  #lastMeasurementMs = performance.now();
  #nextWarningMs = 0;

  constructor(options: HistoryMonitorOptions) {
    this.#options = options;
  }

  /** The limit that applies while this node leads. The cluster's limit overrides the node's own. */
  get keepMs(): number {
    return this.#options.machine()?.settings.historyKeepMs ?? this.#options.keepMs;
  }

  /** Null if this node has no data to serve. */
  get status(): HistoryStatus | null {
    const machine = this.#options.machine();
    if (machine === null) return null;
    const { keepMs } = this;
    const { bytes, storeBytes } = this.#sizes;
    const source = machine.settings.historyKeepMs === undefined ? "node" : "cluster";
    const alarm =
      keepMs === 0 && bytes >= ALARM_BYTES && 2 * bytes > storeBytes
        ? `history has no limit, and is about ${Math.round((100 * bytes) / storeBytes)} % of a store of ` +
          `${formatSize(storeBytes)}; to keep one hour of it, run: raftkv admin history 1h`
        : null;
    return { keepMs, source, bytes, storeBytes, alarm };
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextMeasurementMs) return;
    this.#lastMeasurementMs = nowMs;
    this.#nextMeasurementMs = nowMs + MEASUREMENT_INTERVAL_MS;
    void this.#measureOnce();
  }

  /** Brings the next measurement forward, because somebody is watching the sizes. */
  hurry(): void {
    this.#nextMeasurementMs = Math.min(
      this.#nextMeasurementMs,
      this.#lastMeasurementMs + WATCHED_INTERVAL_MS,
    );
  }

  /** Brings `status` up to date, but waits at most `BRIEF_WAIT_MS`, so that a busy node still answers its client. */
  measureBriefly(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, BRIEF_WAIT_MS);
      void this.#measureOnce().finally(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /** Concurrent calls share one measurement. */
  #measureOnce(): Promise<void> {
    this.#runningMeasurement ??= this.#measure()
      .catch((error: unknown) => {
        if (!isStoreGone(error)) this.#options.onFailed(error);
      })
      .finally(() => (this.#runningMeasurement = null));
    return this.#runningMeasurement;
  }

  async #measure(): Promise<void> {
    const store = this.#options.machine() === null ? null : this.#options.store();
    if (store === null) return;
    const { historyBytes, keys, latestBytes } = await store.sizes();
    const fingerprint = [historyBytes, latestBytes, keys, store.collected].join();
    if (fingerprint !== this.#measuredFingerprint) {
      const bytes = Math.round(historyBytes * (await store.oldVersionsShare()));
      this.#sizes = { bytes, storeBytes: historyBytes + latestBytes };
      this.#measuredFingerprint = fingerprint;
    }
    const alarm = this.status?.alarm ?? null;
    if (alarm === null || performance.now() < this.#nextWarningMs) return;
    this.#nextWarningMs = performance.now() + WARNING_INTERVAL_MS;
    this.#options.logger.warn(alarm);
  }
}
