import type { KeyRange } from "../bytes/key-range.js";
import type { KeyValue } from "../record/key-value.js";
import { KeyValueList } from "../memory/key-value-list.js";
import type { EntryFacts, OwnPlace, ValuePlace } from "../memory/key-value-list.js";
import { LatestScan } from "../memory/latest-scan.js";
import type { Order, ScanSource, ScannedKey } from "../memory/latest-scan.js";
import { RangeValues, VALUES_AT_ONCE } from "./range-values.js";
import type { RangeSource } from "./range-values.js";
import { isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";

/** Which keys to read, and what of them. What is absent does not restrict. */
export interface RangeQuery {
  readonly range: KeyRange;
  /** By default the current one. */
  readonly revision?: number;
  /** At most so many entries; 0 as absent: all. */
  readonly limit?: number;
  /** Of keys, by default ascending. */
  readonly order?: Order;
  /** Leaves the values out. */
  readonly keysOnly?: boolean;
  /** Counts all that match, whatever the limits, and gives no entry. */
  readonly countOnly?: boolean;
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
  /** What is to be applied waits for it: it waits for no reader. */
  readonly isForEntry?: boolean;
  /** How many keys may be looked at and not given, with what else shares it. Where it falls below 0 the reading ends. */
  readonly skips?: { left: number };
  /** Stops before keys and values take more than this, but gives at least one entry. */
  readonly maxBytes?: number;
  /** Asked before each step; false: nobody waits for it any more, and the reading ends there. */
  readonly isWanted?: () => boolean;
}

/** What a range holds, but for its entries. */
interface RangeFacts {
  /** The revision that was read. */
  readonly revision: number;
  /** There are more that match: `limit` or `maxBytes` cut them off. */
  readonly more: boolean;
  /** How many match; null when that is not known since they were cut off. */
  readonly count: number | null;
}

export interface RangeResult extends RangeFacts {
  readonly entries: readonly KeyValue[];
}

/** The same without an object for each entry. */
export interface RangeList extends RangeFacts {
  readonly entries: KeyValueList;
}

/** Reads a range as it stood at `revision`, in short turns, while writes go on. `onFound`, of an entry that is to be applied, is told of each key, at its latest version. */
export async function readRange(
  source: RangeSource,
  query: RangeQuery,
  revision: number,
  onFound: ((found: ScannedKey) => void) | null = null,
): Promise<RangeList> {
  const reader = new RangeReader(source, query, revision, onFound);
  const { entries } = reader;
  const scan = new LatestScan(source, query.range, {
    order: query.order,
    keysWanted: query.countOnly === true ? undefined : reader.limit,
    isForEntry: onFound !== null || query.isForEntry === true,
  });
  try {
    while (await scan.goOn()) {
      if (query.isWanted?.() === false || !reader.step(scan))
        return { revision, entries, more: true, count: null };
    }
    return { revision, entries, more: false, count: reader.count };
  } finally {
    reader.values.report(scan);
    await scan.close();
  }
}

/** Collects the entries of a range from its scan. It takes several keys first, and then looks up their values together. */
class RangeReader {
  readonly entries: KeyValueList;
  readonly values: RangeValues;
  readonly limit: number;
  /** Keys that matched so far. */
  count = 0;
  readonly #source: RangeSource;
  readonly #revision: number;
  readonly #onFound: ((found: ScannedKey) => void) | null;
  /** Null: every key matches. */
  readonly #matches: ((facts: EntryFacts) => boolean) | null;
  readonly #countOnly: boolean;
  readonly #keysOnly: boolean;
  readonly #maxBytes: number;
  readonly #skips: { left: number } | null;
  /** How many keys are taken before their values. Only one where looking past the last entry would have an effect (F1). */
  readonly #aheadMax: number;
  /** The entries before this one have their values, and take so many bytes. */
  #complete = 0;
  #bytes = 0;
  #lacksValues = false;

  constructor(
    source: RangeSource,
    query: RangeQuery,
    revision: number,
    onFound: ((found: ScannedKey) => void) | null,
  ) {
    this.limit = query.limit === undefined || query.limit === 0 ? Number.POSITIVE_INFINITY : query.limit;
    this.#matches = matcherOf(query);
    this.entries = new KeyValueList(query.keysOnly !== true && this.#matches === null);
    this.#source = source;
    this.#revision = revision;
    this.#onFound = onFound;
    this.values = new RangeValues(source, this.entries);
    this.#countOnly = query.countOnly === true;
    this.#keysOnly = query.keysOnly === true;
    this.#maxBytes = query.maxBytes ?? Number.POSITIVE_INFINITY;
    this.#skips = query.skips ?? null;
    this.#aheadMax = onFound === null && query.skips === undefined ? VALUES_AT_ONCE : 1;
  }

  /** Takes the keys of one step of the scan. False: a limit ends the range here. */
  step(scan: LatestScan): boolean {
    while (scan.isAtKey && this.#take(scan.at)) scan.advance();
    return this.#completeEntries() && !scan.isAtKey;
  }

  #take(at: ScannedKey): boolean {
    const revision = this.#revision;
    const older = at.header.modRevision > revision ? aliveAt(this.#source, at, revision) : null;
    const facts: EntryFacts = older ?? at.header;
    if (facts.modRevision > revision || facts.version === 0) return true;
    const isMatch = this.#matches === null || this.#matches(facts);
    if (isMatch) this.count += 1;
    if (this.#countOnly || !isMatch) return this.#skip();
    const { entries } = this;
    if (entries.length === this.limit) return false;
    entries.add(at, facts);
    const value = this.#keysOnly ? NO_VALUE : valueAtHand(this.#source, at, older);
    if (value === null) this.#lacksValues = true;
    else entries.setValue(entries.length - 1, value);
    // An older value is read at once and may be large, so it is counted before the next is read.
    if (older === null && entries.length - this.#complete < this.#aheadMax) return true;
    if (!this.#completeEntries()) return false;
    this.#onFound?.(at);
    return true;
  }

  #skip(): boolean {
    const skips = this.#skips;
    if (skips === null) return true;
    skips.left -= 1;
    return skips.left >= 0;
  }

  /** Gives the entries their values. False: they took too many bytes, and the last ones were dropped. */
  #completeEntries(): boolean {
    const { entries } = this;
    if (this.#lacksValues) this.values.prepare(this.#complete);
    this.#lacksValues = false;
    for (let at = this.#complete; at < entries.length; at++) {
      if (!entries.hasValue(at)) this.values.fill(at);
      this.#bytes += entries.bytesOf(at);
      if (this.#bytes > this.#maxBytes && at > 0) {
        entries.truncate(at);
        this.#complete = at;
        return false;
      }
    }
    this.#complete = entries.length;
    return true;
  }
}

/** The version of the key that a scan is at, as of `revision`; null when it was not there then. */
export function aliveAt(source: ScanSource, scanned: ScannedKey, revision: number): Version | null {
  const version = source.history.at(scanned.latest, scanned.key, revision);
  return version === null || isDeletion(version) ? null : version;
}

const NO_VALUE: ValuePlace = { source: Buffer.alloc(0), valueStart: 0, valueEnd: 0, isHeld: true };
/** Locates a value within its record. One object is reused. */
const INLINE: OwnPlace = { ...NO_VALUE };

/** The value of the latest version, or of an older one. Null: it is not in the scanned record, and is looked up later. */
function valueAtHand({ history }: ScanSource, scanned: ScannedKey, older: Version | null): ValuePlace | null {
  if (older !== null) return history.withValue(older, scanned.key);
  if (scanned.header.valueFrom < 0) return null;
  INLINE.source = scanned.bytes;
  INLINE.isHeld = scanned.isHeld;
  INLINE.valueStart = scanned.header.valueFrom;
  INLINE.valueEnd = scanned.to;
  return INLINE;
}

/** With the value, a copy. */
export function valued(source: Pick<ScanSource, "history">, found: Version, key: Buffer): KeyValue {
  return keyValueOf(found, key, source.history.valueOf(found, key));
}

export function keyValueOf(found: EntryFacts, key: Uint8Array, value: Uint8Array): KeyValue {
  const { createRevision, modRevision, version, lease } = found;
  return { key, value, createRevision, modRevision, version, lease };
}

/** Null when the query has no bounds. */
function matcherOf(query: RangeQuery): ((facts: EntryFacts) => boolean) | null {
  const { minModRevision = 0, minCreateRevision = 0 } = query;
  const { maxModRevision = Number.MAX_SAFE_INTEGER, maxCreateRevision = Number.MAX_SAFE_INTEGER } = query;
  const isOpenAbove = Math.min(maxModRevision, maxCreateRevision) >= Number.MAX_SAFE_INTEGER;
  if (isOpenAbove && minModRevision === 0 && minCreateRevision === 0) return null;
  return ({ modRevision, createRevision }) =>
    modRevision >= minModRevision &&
    modRevision <= maxModRevision &&
    createRevision >= minCreateRevision &&
    createRevision <= maxCreateRevision;
}
