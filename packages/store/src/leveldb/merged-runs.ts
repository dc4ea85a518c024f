import type { IteratorOptions } from "../disk/database.js";
import { RecordRef } from "../record/record-cursor.js";
import type { RecordCursor } from "../record/record-cursor.js";
import { compareKeys } from "../tables/key-order.js";
import { LastKey } from "../tables/last-key.js";
import { LevelRun } from "./level-run.js";
import { overlapping } from "./level-tables.js";
import type { Runs } from "./level-tables.js";

/**
 * Reads a range straight from the tables that a manifest lists, because LevelDB's binding takes three microseconds to
 * hand over a record. It merges the runs, and returns the newest entry of each key unless that is a deletion. It throws
 * at anything that it cannot read or parse.
 */
export class MergedRuns implements RecordCursor {
  readonly #options: IteratorOptions;
  readonly #lastSequence: number;
  /** Each run that has not ended is in one of these two lists. */
  readonly #unloadedRuns: LevelRun[];
  readonly #loadedRuns: LevelRun[] = [];
  /** The run whose entry was visited last. It moves on only at the next call, since it overwrites the key. */
  #visited: LevelRun | null = null;
  /** The key of that entry, which hides the older entries of that key. */
  readonly last = new LastKey();
  readonly #record = new RecordRef();

  /** `lastSequence` is that of the manifest from which `runs` comes. */
  constructor(location: string, runs: Runs, lastSequence: number, options: IteratorOptions) {
    this.#options = options;
    this.#lastSequence = lastSequence;
    const span = { smallest: options.gte, largest: options.lt };
    this.#unloadedRuns = runs.map((run) => new LevelRun(location, overlapping(run, span), options));
  }

  next(): RecordRef | null {
    const runs = this.#loadedRuns;
    const { gte, lt } = this.#options;
    for (;;) {
      const visited = this.#visited;
      this.#visited = null;
      if (visited?.advance() === false) this.#unloadedRuns.push(...runs.splice(runs.indexOf(visited), 1));
      if (runs.length === 0 || this.#unloadedRuns.length > 0) return null;
      let run = runs[0] as LevelRun;
      for (let at = 1; at < runs.length; at++)
        if (runs[at]?.entry.isBefore(run.entry)) run = runs[at] as LevelRun;
      const { key, keyBytes, isValue, sequence, valueFrom, valueTo } = run.entry;
      if (sequence > this.#lastSequence) throw new RangeError("an entry that LevelDB has not written");
      if (compareKeys(key, 0, keyBytes, lt, 0, lt.length) >= 0) {
        runs.length = 0;
        return null;
      }
      this.#visited = run;
      if (this.last.follow(key, 0, keyBytes) === 0 || !isValue) continue;
      if (compareKeys(key, 0, keyBytes, gte, 0, gte.length) >= 0)
        return this.#record.set(key, 0, keyBytes, run.block, valueFrom, valueTo);
    }
  }

  async load(): Promise<boolean> {
    for (const run of this.#unloadedRuns.splice(0)) if (await run.load()) this.#loadedRuns.push(run);
    return this.#loadedRuns.length > 0;
  }

  /** A run keeps no file open between two reads. */
  close(): Promise<void> {
    return Promise.resolve();
  }
}
