import type { KeyRange } from "@raftkv/base";
import type { KeyValue } from "../record/key-value.js";
import { KeyValueList } from "../memory/key-value-list.js";
import type { KeyMetadata, MutableValueRef, ValueRef } from "../memory/key-value-list.js";
import { LatestScan } from "../memory/latest-scan.js";
import type { ScanSource } from "../memory/latest-scan.js";
import type { Order } from "../memory/memtable-scan.js";
import type { ScannedKey } from "../memory/scanned-key.js";
import { PastVersions } from "./past-versions.js";
import type { PastSource } from "./past-versions.js";
import { RangeValues, VALUES_AT_ONCE } from "./range-values.js";
import { isTimeLeft } from "./scan-turns.js";
import type { Version } from "../record/version.js";
import type { RangeSource } from "./inlined-values.js";

/** Describes a range read. Omitted fields do not restrict the result. */
export interface RangeQuery {
  readonly range: KeyRange;
  /** The revision to read. The default is the current revision. */
  readonly revision?: number;
  /** The maximum number of entries. 0 means no limit. */
  readonly limit?: number;
  /** The key order. The default is ascending. */
  readonly order?: Order;
  readonly keysOnly?: boolean;
  /** Counts all matching keys, ignoring `limit` and `maxBytes`, and returns no entries. */
  readonly countOnly?: boolean;
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
  /** True if applying a log entry depends on this read, which then has priority over other reads. */
  readonly isForEntry?: boolean;
  /**
   * A budget for keys that the read visits but does not return. Each such key decrements `left`, and the read stops
   * when `left` drops below 0. Several reads may share one budget.
   */
  readonly skips?: { left: number };
  /** The maximum total size of keys and values. At least one entry is returned regardless. */
  readonly maxBytes?: number;
  /** Called before each batch of scanned keys. Returning false cancels the read. */
  readonly isWanted?: () => boolean;
}

interface RangeSummary {
  readonly revision: number;
  /** True if the result was truncated, for example by `limit` or `maxBytes`. */
  readonly more: boolean;
  /** The number of matching keys, or null if the result was truncated. */
  readonly count: number | null;
  /** If `isWanted` has cancelled the read, this is the first key that the read has not visited. */
  readonly cancelledAt?: Uint8Array;
}

export interface RangeResult extends RangeSummary {
  readonly entries: readonly KeyValue[];
}

/** Like `RangeResult`, but without an object per entry. */
export interface RangeList extends RangeSummary {
  readonly entries: KeyValueList;
}

/** Whether a read's result is just the number of keys in its range. One with `skips` must visit them all (S25). */
export function isPlainCount(query: RangeQuery): boolean {
  return query.countOnly === true && query.skips === undefined && matcherOf(query) === null;
}

/** Reads a range at `revision` without blocking writes. `onFound` receives the latest version of each key. */
export async function readRange(
  source: RangeSource & PastSource,
  query: RangeQuery,
  revision: number,
  onFound: ((found: ScannedKey) => void) | null = null,
): Promise<RangeList> {
  const reader = new RangeReader(source, query, revision, onFound);
  const { entries } = reader;
  const isForEntry = onFound !== null || query.isForEntry === true;
  const scan = new LatestScan(source, query.range, {
    order: query.order,
    liveAt: revision,
    keysWanted: query.countOnly === true ? undefined : reader.limit,
    isForEntry,
  });
  try {
    while (await scan.nextStep()) {
      if (query.isWanted?.() === false)
        return { revision, entries, more: true, count: null, cancelledAt: Uint8Array.from(scan.at.key) };
      reader.step(scan);
      while (!reader.complete()) await scan.nextTurn();
      if (reader.isFull) return { revision, entries, more: true, count: null };
      if (reader.past?.isListDue === true) await reader.past.list(isForEntry);
    }
    return { revision, entries, more: false, count: reader.count };
  } finally {
    reader.values.report(scan);
    await scan.close();
  }
}

/**
 * Collects the entries of a scan. A scanned record may lack its value, so keys are taken in groups, whose missing
 * values are looked up together. An entry is "complete" once it has its value and has been checked against `maxBytes`.
 */
class RangeReader {
  readonly entries: KeyValueList;
  readonly values: RangeValues;
  readonly limit: number;
  count = 0;
  /** True once a limit has ended the read. */
  isFull = false;
  /** Is made for the first key that has changed since the revision. */
  past: PastVersions | null = null;
  readonly #source: RangeSource & PastSource;
  readonly #range: KeyRange;
  readonly #revision: number;
  readonly #onFound: ((found: ScannedKey) => void) | null;
  readonly #matches: ((metadata: KeyMetadata) => boolean) | null;
  readonly #countOnly: boolean;
  readonly #keysOnly: boolean;
  readonly #maxBytes: number;
  readonly #skips: { left: number } | null;
  /**
   * The number of keys per group. `maxBytes` is checked once per group, so the reader may take keys that it then drops.
   * Dropped keys must not reach `onFound` or count against `skips` (F1). With either option, a group is one key.
   */
  readonly #groupKeysMax: number;
  /** The number of entries whose values have been fetched, and the total size of those entries. */
  #completeCount = 0;
  #bytes = 0;

  constructor(
    source: RangeSource & PastSource,
    query: RangeQuery,
    revision: number,
    onFound: ((found: ScannedKey) => void) | null,
  ) {
    this.limit = query.limit === undefined || query.limit === 0 ? Number.POSITIVE_INFINITY : query.limit;
    this.#matches = matcherOf(query);
    this.entries = new KeyValueList(query.keysOnly !== true && this.#matches === null);
    this.#source = source;
    this.#range = query.range;
    this.#revision = revision;
    this.#onFound = onFound;
    this.values = new RangeValues(source, this.entries);
    this.#countOnly = query.countOnly === true;
    this.#keysOnly = query.keysOnly === true;
    this.#maxBytes = query.maxBytes ?? Number.POSITIVE_INFINITY;
    this.#skips = query.skips ?? null;
    this.#groupKeysMax = onFound === null && query.skips === undefined ? VALUES_AT_ONCE : 1;
  }

  /** Takes the keys of one scan step. `complete` must follow. */
  step(scan: LatestScan): void {
    while (scan.isAtKey) {
      const { at } = scan;
      const hasChangedSince = at.header.modRevision > this.#revision;
      const past = hasChangedSince
        ? (this.past ??= new PastVersions(this.#source, this.#range, this.#revision))
        : null;
      const isAdded = this.#take(at, past?.of(at) ?? null);
      // Sizes are normally checked against `maxBytes` once per group. A past value is checked at once, so that a group
      // cannot pile up many large values in memory.
      const endsGroup = hasChangedSince || this.entries.length - this.#completeCount >= this.#groupKeysMax;
      if ((endsGroup && !this.complete()) || this.isFull) return scan.endStep();
      if (isAdded) this.#onFound?.(at);
      // The group's values, or the way back to a past version, may have waited for the disk (C5).
      if (endsGroup && (past?.isListDue === true || !isTimeLeft())) return scan.endStep();
      scan.advance();
    }
  }

  /** Adds the key to the result if it existed at the revision, matches and is within the limit. Returns whether it did. */
  #take(at: ScannedKey, pastVersion: Version | null): boolean {
    const metadata: KeyMetadata = pastVersion ?? at.header;
    // The key was absent at the revision if it changed later and had no live version then, or is a deletion.
    if (metadata.modRevision > this.#revision || metadata.version === 0) return false;
    const isMatch = this.#matches === null || this.#matches(metadata);
    if (isMatch) this.count += 1;
    const { entries } = this;
    const isSkipped = this.#countOnly || !isMatch;
    this.isFull = isSkipped ? this.#skips !== null && --this.#skips.left < 0 : entries.length === this.limit;
    if (isSkipped || this.isFull) return false;
    entries.add(at, metadata);
    const value = this.#keysOnly ? NO_VALUE : availableValue(this.#source, at, pastVersion);
    if (value !== null) entries.setValue(entries.length - 1, value);
    return true;
  }

  /** Fetches the missing values, and drops the entries beyond `maxBytes`. Returns false if it needs another turn. */
  complete(): boolean {
    const { entries } = this;
    this.values.beginGroup();
    for (; this.#completeCount < entries.length; this.#completeCount += 1) {
      const at = this.#completeCount;
      if (!entries.hasValue(at) && !this.values.fill(at)) return false;
      this.#bytes += entries.bytesOf(at);
      if (this.#bytes <= this.#maxBytes || at === 0) continue;
      entries.truncate(at);
      this.isFull = true;
      break;
    }
    return true;
  }
}

const NO_VALUE: ValueRef = { source: Buffer.alloc(0), valueStart: 0, valueEnd: 0, isHeld: true };
/** All values that lie inside their records share this result, so a caller must use it before the next key. */
const INLINE: MutableValueRef = { ...NO_VALUE };

/** Returns the value of `pastVersion` if given, and otherwise the value in the scanned record (null if it has none). */
function availableValue(
  { history }: ScanSource,
  scanned: ScannedKey,
  pastVersion: Version | null,
): ValueRef | null {
  if (pastVersion !== null) return history.withValue(pastVersion, scanned.key);
  if (scanned.header.valueFrom < 0) return null;
  INLINE.source = scanned.bytes;
  INLINE.isHeld = scanned.isHeld;
  INLINE.valueStart = scanned.header.valueFrom;
  INLINE.valueEnd = scanned.to;
  return INLINE;
}

/** Returns a version as an entry, with its value fetched from the history. */
export function valued(source: Pick<ScanSource, "history">, found: Version, key: Buffer): KeyValue {
  return keyValueOf(found, key, source.history.valueOf(found, key));
}

export function keyValueOf(found: KeyMetadata, key: Uint8Array, value: Uint8Array): KeyValue {
  const { createRevision, modRevision, version, lease } = found;
  return { key, value, createRevision, modRevision, version, lease };
}

function matcherOf(query: RangeQuery): ((metadata: KeyMetadata) => boolean) | null {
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
