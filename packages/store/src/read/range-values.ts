import { InlinedValues } from "./inlined-values.js";
import type { RangeSource } from "./inlined-values.js";
import { isTimeLeft } from "./scan-turns.js";
import type { KeyValueList, ValueRef } from "../memory/key-value-list.js";
import type { LatestScan } from "../memory/latest-scan.js";

/** Values are looked up in groups of this size, and a scan looks at the clock once for each group. */
export const VALUES_AT_ONCE = 32;

/** Fetches the values that are too large to be stored in the tables, from the value cache or from LevelDB. */
export class RangeValues {
  readonly #source: RangeSource;
  readonly #entries: KeyValueList;
  /** The memtables' flushed revision when the scan began. */
  readonly #flushedRevision: number;
  /** Whether a value of this group has been read from the history. */
  #hasRead = false;
  /** The number of fetched values that are small enough for a later merge to copy into the tables. */
  #smallValues = 0;

  constructor(source: RangeSource, entries: KeyValueList) {
    this.#source = source;
    this.#entries = entries;
    this.#flushedRevision = source.memtables.flushedRevision;
  }

  beginGroup(): void {
    this.#hasRead = false;
  }

  /** Returns false if the value needs a read for which this turn has no time. A group's first read always runs (C5). */
  fill(at: number): boolean {
    const entries = this.#entries;
    const { latest } = this.#source;
    const revision = entries.modRevision(at);
    const cached = latest.findValue(entries.keySource(at), entries.keyFrom(at), entries.keyTo(at), revision);
    if (cached === null && this.#hasRead && !isTimeLeft()) return false;
    this.#hasRead ||= cached === null;
    const value = cached ?? this.#read(entries.key(at), revision);
    if (value.valueEnd - value.valueStart <= this.#source.scanValueBytesMax) this.#smallValues += 1;
    entries.setValue(at, value);
    return true;
  }

  /** Reports how many small values were fetched. Many such fetches trigger a merge that copies them into the tables. */
  report(scan: LatestScan): void {
    if (this.#smallValues > 0) scan.lookedUp(this.#smallValues, new InlinedValues(this.#source));
  }

  /** Reads a value from the history, and offers it to the cache of latest versions, `latest`. */
  #read(key: Buffer, revision: number): ValueRef {
    const { history, latest, memtables } = this.#source;
    const version = history.change(key.toString("latin1"), key, revision);
    // `keepScanned` requires the key's latest version. A write since the scan began would either still be in memory or
    // have been flushed, so both cases are ruled out first. `keepValue` makes its own check.
    if (memtables.flushedRevision === this.#flushedRevision && latest.peek(key) === null)
      latest.keepScanned(version);
    else latest.keepValue(version);
    return version;
  }
}
