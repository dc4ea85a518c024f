import type { KeyRange } from "../bytes/key-range.js";
import type { KeyValue } from "../record/key-value.js";
import { KeyValueList } from "../memory/key-value-list.js";
import type { EntryFacts, ValuePlace } from "../memory/key-value-list.js";
import { LatestScan } from "../memory/latest-scan.js";
import type { Order, ScanSource, ScannedKey } from "../memory/latest-scan.js";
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
  source: ScanSource,
  query: RangeQuery,
  revision: number,
  onFound: ((found: ScannedKey) => void) | null = null,
): Promise<RangeList> {
  const { countOnly = false, keysOnly = false, maxBytes = Number.POSITIVE_INFINITY, skips } = query;
  const limit = query.limit === undefined || query.limit === 0 ? Number.POSITIVE_INFINITY : query.limit;
  const matches = matcherOf(query);
  const entries = new KeyValueList();
  let count = 0;
  let bytes = 0;
  const scan = new LatestScan(source, query.range, {
    order: query.order,
    keysWanted: countOnly ? undefined : limit,
    isForEntry: onFound !== null || query.isForEntry === true,
  });
  const { at } = scan;
  try {
    while (await scan.goOn()) {
      if (query.isWanted?.() === false) return { revision, entries, more: true, count: null };
      for (; scan.isAtKey; scan.advance()) {
        const older = at.header.modRevision > revision ? aliveAt(source, at, revision) : null;
        const facts: EntryFacts = older ?? at.header;
        if (facts.modRevision > revision || facts.version === 0) continue;
        const isMatch = matches(facts);
        if (isMatch) count += 1;
        if (countOnly || !isMatch) {
          if (skips === undefined) continue;
          skips.left -= 1;
          if (skips.left < 0) return { revision, entries, more: true, count: null };
          continue;
        }
        if (entries.length === limit) return { revision, entries, more: true, count: null };
        const value = keysOnly ? NO_VALUE : valueOf(source, at, older);
        bytes += at.keyTo - at.keyFrom + value.valueEnd - value.valueStart;
        if (bytes > maxBytes && entries.length > 0) return { revision, entries, more: true, count: null };
        onFound?.(at);
        entries.add(at, facts, value);
      }
    }
    return { revision, entries, more: false, count };
  } finally {
    await scan.close();
  }
}

/** The version of the key that a scan is at, as of `revision`; null when it was not there then. */
export function aliveAt(source: ScanSource, scanned: ScannedKey, revision: number): Version | null {
  const version = source.history.at(scanned.latest, scanned.key, revision);
  return version === null || isDeletion(version) ? null : version;
}

const NO_VALUE: ValuePlace = { source: Buffer.alloc(0), valueStart: 0, valueEnd: 0 };

/** Of the latest version, or of an older one. */
function valueOf({ history }: ScanSource, scanned: ScannedKey, older: Version | null): ValuePlace {
  return older === null ? history.latestValue(scanned) : history.withValue(older, scanned.key);
}

/** With the value, a copy. */
export function valued(source: Pick<ScanSource, "history">, found: Version, key: Buffer): KeyValue {
  return keyValueOf(found, key, source.history.valueOf(found, key));
}

export function keyValueOf(found: EntryFacts, key: Uint8Array, value: Uint8Array): KeyValue {
  const { createRevision, modRevision, version, lease } = found;
  return { key, value, createRevision, modRevision, version, lease };
}

function matcherOf(query: RangeQuery): (facts: EntryFacts) => boolean {
  const { minModRevision = 0, minCreateRevision = 0 } = query;
  const { maxModRevision = Number.MAX_SAFE_INTEGER, maxCreateRevision = Number.MAX_SAFE_INTEGER } = query;
  return ({ modRevision, createRevision }) =>
    modRevision >= minModRevision &&
    modRevision <= maxModRevision &&
    createRevision >= minCreateRevision &&
    createRevision <= maxCreateRevision;
}
