// Samples the history in LevelDB by size, for the reports on disk usage.

import { firstOfPack } from "../disk/packs/change-packs.js";
import type { Database } from "../disk/database.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { changesIn, revisionOfChange, userKeyOf } from "../record/record-keys.js";
import { isDeletion } from "../record/version.js";

const SAMPLES = 32;
const CHANGES_PER_SAMPLE = 64;
const BYTES_PER_SAMPLE = 64 * 1024;
/** `sampleSpans` divides the history into this many equal parts by size, and samples one window of bytes in each. */
const WINDOWS = 256;
/** The multiples of this number spread evenly over [0, 1), and never repeat. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

interface Source {
  readonly database: Database;
  readonly latest: LatestVersions;
}

/**
 * Estimates which fraction of the changes on disk, by size, are deletions and versions that have been replaced.
 *
 * The samples are evenly spaced in bytes and not in revisions, so that a few large values outweigh many small ones.
 * LevelDB's index locates each sample, so the data that is read does not grow with the store.
 */
export async function oldVersionsShare(source: Source, revision: number): Promise<number> {
  const index = new SizeIndex(source.database, revision);
  const totalBytes = await index.bytesUpTo(revision);
  if (totalBytes === 0) return 0;
  // The searches run together, because every step waits for a turn of the event loop, which is long on a busy node.
  const spans = await Promise.all(
    Array.from({ length: SAMPLES }, (_, sample) => {
      const offset = (totalBytes * (sample + 0.5)) / SAMPLES;
      return Promise.all([index.revisionAt(offset), index.revisionAt(offset + BYTES_PER_SAMPLE)]);
    }),
  );
  let sampleCount = 0;
  let shareSum = 0;
  for (const [from, last] of spans) {
    const share = await shareAt(source, from, last);
    // A span without changes has been collected, and its space is about to be freed.
    if (share === null) continue;
    sampleCount += 1;
    shareSum += share;
  }
  return sampleCount === 0 ? 0 : shareSum / sampleCount;
}

/** Each change of the revisions [from, to) stands for `weight` changes. */
export interface Span {
  readonly from: number;
  readonly to: number;
  weight: number;
}

/**
 * Chooses whole revisions that take about `sampleBytes`, in windows spread over the changes on disk. A part of a
 * revision would be biased, because its changes are in key order. A small store yields a single span.
 */
export async function sampleSpans(
  database: Database,
  revision: number,
  sampleBytes: number,
): Promise<Span[]> {
  const index = new SizeIndex(database, revision);
  const totalBytes = await index.bytesUpTo(revision);
  if (totalBytes <= sampleBytes) return [{ from: 0, to: revision + 1, weight: 1 }];
  const partBytes = totalBytes / WINDOWS;
  const windowBytes = sampleBytes / WINDOWS;
  const weight = totalBytes / sampleBytes;
  const windows = Array.from({ length: WINDOWS }, (_, part) => {
    // Windows at equal distances could fall into step with a periodic workload.
    const start = part * partBytes + ((part * GOLDEN_RATIO) % 1) * (partBytes - windowBytes);
    return spansOfWindow(index, { start, end: start + windowBytes, weight });
  });
  const spans = joinRepeated((await Promise.all(windows)).flat());
  // The newest changes are in LevelDB's small write buffer, which has no size on disk.
  const lastOnDisk = await index.revisionAt(totalBytes - 1);
  return [...spans, { from: lastOnDisk + 1, to: revision + 1, weight: 1 }];
}

/** The bytes [start, end) of the changes on disk. Each of them stands for `weight` bytes. */
interface SampleWindow {
  readonly start: number;
  readonly end: number;
  readonly weight: number;
}

/** Returns a span for the revision at each edge of the window, and one for the revisions between them. */
async function spansOfWindow(index: SizeIndex, window: SampleWindow): Promise<Span[]> {
  const [first, last] = await Promise.all([index.revisionAt(window.start), index.revisionAt(window.end)]);
  const firstSpan = await edgeSpan(index, window, first);
  if (first >= last) return [firstSpan];
  const innerSpan = { from: first + 1, to: last, weight: window.weight };
  return [firstSpan, innerSpan, await edgeSpan(index, window, last)];
}

/**
 * A revision at a window's edge is weighted by the fraction of its bytes inside the window. A huge revision that spans
 * many windows is thus counted only once in total.
 */
async function edgeSpan(index: SizeIndex, window: SampleWindow, revision: number): Promise<Span> {
  const revisionStart = await index.bytesUpTo(revision - 1);
  const revisionEnd = await index.bytesUpTo(revision);
  const bytesInside = Math.max(0, Math.min(revisionEnd, window.end) - Math.max(revisionStart, window.start));
  const shareInside = bytesInside / Math.max(1, revisionEnd - revisionStart);
  return { from: revision, to: revision + 1, weight: window.weight * shareInside };
}

/** A revision may be at the edge of several windows. It is then listed once, with the sum of its weights. */
function joinRepeated(spans: readonly Span[]): Span[] {
  const joined: Span[] = [];
  for (const span of spans) {
    const previous = joined.at(-1);
    if (previous?.from === span.from && previous.to === span.to) previous.weight += span.weight;
    else joined.push(span);
  }
  return joined;
}

/** Maps offsets in the changes on disk to revisions. The searches share the sizes that they have asked LevelDB for. */
class SizeIndex {
  readonly #database: Database;
  readonly #revision: number;
  readonly #sizes = new Map<number, Promise<number>>();

  constructor(database: Database, revision: number) {
    this.#database = database;
    this.#revision = revision;
  }

  bytesUpTo(last: number): Promise<number> {
    const { gte, lt } = changesIn(0, last + 1);
    const size = this.#sizes.get(last) ?? this.#database.approximateSize(gte, lt);
    this.#sizes.set(last, size);
    return size;
  }

  async revisionAt(offset: number): Promise<number> {
    let low = 0;
    let high = this.#revision;
    while (low < high) {
      const middle = low + Math.floor((high - low) / 2);
      if ((await this.bytesUpTo(middle)) > offset) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/**
 * Returns the share of old versions, by size, in the first pack (eight revisions) with changes in [from, last]. Returns
 * null if those revisions have no changes.
 */
async function shareAt({ database, latest }: Source, from: number, last: number): Promise<number | null> {
  const range = { ...changesIn(from, last + 1), reverse: false, highWaterMarkBytes: BYTES_PER_SAMPLE };
  const iterator = database.iterator(range);
  let changes;
  try {
    changes = await iterator.nextv(CHANGES_PER_SAMPLE);
  } finally {
    await iterator.close();
  }
  let pack: number | null = null;
  let bytes = 0;
  let oldBytes = 0;
  for (const [recordKey, record] of changes) {
    const revision = revisionOfChange(recordKey);
    pack ??= firstOfPack(revision);
    if (firstOfPack(revision) !== pack) break;
    const newest = latest.get(userKeyOf(recordKey));
    const size = recordKey.length + record.length;
    bytes += size;
    if (newest?.modRevision !== revision || isDeletion(newest)) oldBytes += size;
  }
  return pack === null ? null : oldBytes / bytes;
}
