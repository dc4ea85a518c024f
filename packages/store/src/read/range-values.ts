import { InlinedValues } from "./inlined-values.js";
import type { KeyValueList, ValuePlace } from "../memory/key-value-list.js";
import type { LatestScan, ScanSource } from "../memory/latest-scan.js";
import type { LatestVersions } from "../memory/latest-versions.js";

/** The values of so many keys are looked up together, so that the processor waits for their memory only once. */
export const VALUES_AT_ONCE = 32;

/** The parts of the store that a range reads. */
export interface RangeSource extends ScanSource {
  readonly latest: LatestVersions;
  /** See `StoreOptions`. */
  readonly scanValueBytesMax: number;
}

/** The hashes of the keys whose values are being looked up. */
const HASHES = new Int32Array(VALUES_AT_ONCE);

/**
 * Finds the values that a range's entries lack, since the tables have only the small ones. Most are in the cache of latest values,
 * and the others are read from LevelDB.
 */
export class RangeValues {
  readonly #source: RangeSource;
  readonly #entries: KeyValueList;
  /** What the tables covered when the scan began. */
  readonly #flushedRevision: number;
  #from = 0;
  /** How many of the values were small enough to stand in the tables. */
  #small = 0;

  constructor(source: RangeSource, entries: KeyValueList) {
    this.#source = source;
    this.#entries = entries;
    this.#flushedRevision = source.memtables.flushedRevision;
  }

  /** Announces `fill` for the entries from `from` on, which are at most VALUES_AT_ONCE. The calls must come in this turn. */
  prepare(from: number): void {
    const entries = this.#entries;
    const { latest } = this.#source;
    const count = entries.length - from;
    for (let i = 0; i < count; i++) {
      const at = from + i;
      HASHES[i] = latest.hashOf(entries.keySource(at), entries.keyFrom(at), entries.keyTo(at));
    }
    latest.prefetch(HASHES, count);
    this.#from = from;
  }

  /** Gives an entry its value. */
  fill(at: number): void {
    const entries = this.#entries;
    const { latest } = this.#source;
    const hash = HASHES[at - this.#from] as number;
    const revision = entries.modRevision(at);
    const cached = latest.findValue(
      entries.keySource(at),
      entries.keyFrom(at),
      entries.keyTo(at),
      revision,
      hash,
    );
    const value = cached ?? this.#read(entries.key(at), revision);
    if (value.valueEnd - value.valueStart <= this.#source.scanValueBytesMax) this.#small += 1;
    entries.setValue(at, value);
  }

  /** Tells the tables what was looked up. If that goes on, they take the values in. */
  report(scan: LatestScan): void {
    if (this.#small > 0) scan.lookedUp(this.#small, new InlinedValues(this.#source));
  }

  #read(key: Buffer, revision: number): ValuePlace {
    const { history, latest, memtables } = this.#source;
    const read = history.change(key.toString("latin1"), key, revision);
    // The index begins empty at each start. A version from the tables is still the latest if memory has none and nothing was flushed since.
    if (memtables.flushedRevision === this.#flushedRevision && latest.peek(key) === null)
      latest.keepScanned(read);
    else latest.keepValue(read);
    return read;
  }
}
