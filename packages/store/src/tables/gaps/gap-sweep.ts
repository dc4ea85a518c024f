import { tunable } from "@raftkv/base";
import { asError } from "../../bytes/errors.js";
import { briefPause } from "../../bytes/brief-pause.js";
import type { LatestOptions, LatestRecords } from "../../disk/database.js";
import { ALL_LATEST } from "../../record/record-keys.js";

/** A sweep starts once the new deletions reach both this count and this share of the entries that it would visit. */
const DELETIONS_MIN = tunable(2_048, [2]);
const DELETIONS_SHARE = 1 / 4;
/** One scan of a sweep visits this many entries. It yields at each read of a table (C5). */
const ENTRIES_PER_SCAN = tunable(16_384, [16]);
const REST_MS = 10;

interface ScannedTables {
  scan(options: LatestOptions): LatestRecords;
}

/**
 * Scans all tables in the background after many deletions (S21). As a side effect, any scan records the gaps that it
 * crosses, which are the key ranges with only deleted keys. After a sweep, even a range's first reader can skip them.
 */
export class GapSweep {
  readonly #tables: ScannedTables;
  readonly #onFailure: (error: Error) => void;
  /** The entries that the last sweep visited plus those added since, and the deletions added since it began. */
  #entries = 0;
  #deletions = 0;
  /** The key at which the sweep goes on, or null between two sweeps. */
  #resumeKey: Buffer | null = null;
  #state: "free" | "paused" | "stopped" = "free";
  #running: Promise<void> | null = null;

  constructor(tables: ScannedTables, onFailure: (error: Error) => void) {
    this.#tables = tables;
    this.#onFailure = onFailure;
  }

  /** Pauses the sweep during a flush, which keeps only the gaps that were known at its start. `added` resumes it. */
  pause(): void {
    if (this.#state === "free") this.#state = "paused";
  }

  /** Counts the entries of new tables, and starts or resumes a sweep if one is due. */
  added({ deletions, entries }: { readonly deletions: number; readonly entries: number }): void {
    if (this.#state === "paused") this.#state = "free";
    this.#entries += entries;
    this.#deletions += deletions;
    this.#running ??= this.#run()
      .catch((error: unknown) => this.#onFailure(asError(error)))
      .finally(() => (this.#running = null));
  }

  async stop(): Promise<void> {
    this.#state = "stopped";
    await this.#running;
  }

  get #isDue(): boolean {
    return this.#deletions >= Math.max(DELETIONS_MIN, DELETIONS_SHARE * this.#entries);
  }

  async #run(): Promise<void> {
    while (this.#resumeKey !== null || this.#isDue) {
      await briefPause(REST_MS);
      if (this.#state !== "free") return;
      if (this.#resumeKey === null) {
        this.#resumeKey = ALL_LATEST.gte;
        this.#entries = 0;
        this.#deletions = 0;
      }
      const next = await this.#scanFrom(this.#resumeKey);
      // If a flush has paused the sweep meanwhile, the gaps just found may be lost, so this part is scanned again.
      if (this.#state === "free") this.#resumeKey = next;
    }
  }

  /** Visits up to ENTRIES_PER_SCAN entries. Returns the key at which to continue, or null at the end. */
  async #scanFrom(gte: Buffer): Promise<Buffer | null> {
    const scan = this.#tables.scan({
      gte,
      lt: ALL_LATEST.lt,
      reverse: false,
      isLong: true,
      liveAt: Infinity,
    });
    try {
      for (let left = ENTRIES_PER_SCAN; ; left--, scan.advance()) {
        if (!scan.isLoaded) await scan.load();
        if (scan.current === null) return null;
        const { bytes, offsets } = scan.current;
        if (left === 0) return Buffer.from(bytes.subarray(offsets.keyFrom, offsets.keyTo));
        this.#entries += 1;
      }
    } finally {
      await scan.close();
    }
  }
}
