import { performance } from "@raftkv/base/timers";
import { indexOf } from "../format/names.js";
import { damageIn } from "../promise/record.js";
import type { BackupRecord } from "../promise/record.js";
import type { BackupHost } from "./host.js";
import type { View } from "./view.js";

/** The pause between repairs doubles from `slowMs` (by default a minute) to this many times `rareMs` (an hour). */
const REPAIR_PERIODS_MAX = 24;

/** A snapshot that is needed because the backup's newest snapshot, or an object after it, is damaged. */
export interface Repair {
  /** Whether the pause after the previous repair still lasts. */
  readonly isPaused: boolean;
  /** The pause that follows this repair. */
  readonly pauseMs: number;
  /** When the backup was last verified or its record renewed. A change of this value starts the pauses anew. */
  readonly soundMs: number;
}

/** Spaces out the snapshots that repair a backup, because a faulty location may damage every one of them. */
export class RepairBackoff {
  readonly #periods: Pick<BackupHost, "slowMs" | "rareMs">;
  #last = { atMs: -Infinity, pauseMs: 0, soundMs: 0 };

  constructor(periods: Pick<BackupHost, "slowMs" | "rareMs">) {
    this.#periods = periods;
  }

  /**
   * Returns the repair that the recorded damage calls for, or null. `record` is the cluster's replicated description of
   * the backup, which names the damaged objects. `view` is the last listing, and `view.snapshot` its newest snapshot.
   */
  needed(record: BackupRecord | null, view: View, nowMs: number): Repair | null {
    const isDamaged = damageIn(record).some((name) => indexOf(name) >= (view.snapshot?.index ?? 0));
    if (!isDamaged) return null;
    const { rareMs, slowMs } = this.#periods;
    const last = this.#last;
    const soundMs = record?.verifiedMs || (record?.sinceMs ?? 0);
    const sinceLastMs = nowMs - last.atMs;
    // Damage counts as recurring if it comes soon after a repair, with no verification in between.
    const isRecurring = soundMs === last.soundMs && sinceLastMs < last.pauseMs + 2 * rareMs;
    if (!isRecurring) return { isPaused: false, pauseMs: slowMs, soundMs };
    const pauseMs = Math.min(2 * last.pauseMs, REPAIR_PERIODS_MAX * rareMs);
    return { isPaused: sinceLastMs < last.pauseMs, pauseMs, soundMs };
  }

  done({ pauseMs, soundMs }: Repair): void {
    this.#last = { atMs: performance.now(), pauseMs, soundMs };
  }
}
