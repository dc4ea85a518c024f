import type { KeyRange } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import type { KeyValue as Entry } from "@raftkv/store";
import { RangeResponse, SORT_TARGET, encode } from "../wire/index.js";
import type { RangeRequest } from "../wire/index.js";
import { toKeyValue } from "./keys.js";
import type { RangeAnswer } from "./range-answer.js";
import { PAGE_BYTES, entryBytes } from "./range-scan.js";
import type { RangeScan } from "./range-scan.js";
import { clamped, comparatorOf, filterOf, sortsFirstKeysOnly } from "./selection.js";
import { SortedRuns } from "./sorted-runs.js";

export interface RangeJob {
  readonly request: RangeRequest;
  readonly range: KeyRange;
  readonly scan: RangeScan;
  readonly answer: RangeAnswer;
}

/**
 * Adds a range to the response, sorted by something other than the key. Each pass scans the whole range, and selects
 * the next entries in sort order that fit in `windowBytes`. One pass is enough unless the node has a memory limit (C7).
 * Returns how many entries a pass has seen, and whether it reached the end of the range.
 *
 * `answer.grow` accounts for the memory that the sort holds, and may wait or throw if the node has too little.
 */
export async function addSorted(
  job: RangeJob,
  windowBytes: number,
): Promise<{ readonly seen: number; readonly sawAll: boolean }> {
  const { answer, range, request, scan } = job;
  const limit = clamped(request.limit) || Infinity;
  const compare = comparatorOf(request);
  let lastAdded: Entry | undefined;
  const isAfterLast = (entry: Entry): boolean =>
    lastAdded === undefined || (compare(entry, lastAdded) || Buffer.compare(entry.key, lastAdded.key)) > 0;
  let addedCount = 0;
  for (;;) {
    // Later passes leave out the values unless they sort by them, so that many more entries fit.
    const keysOnly = (request.keys_only || addedCount > 0) && request.sort_target !== SORT_TARGET.VALUE;
    const query = {
      ...filterOf(request),
      keysOnly,
      limit: sortsFirstKeysOnly(request) ? limit + 1 : Infinity,
    };
    const runs = new SortedRuns(compare, {
      count: limit - addedCount,
      bytes: windowBytes,
      bytesOf: entryBytes,
    });
    let seen = 0;
    const rest = await scan.each(range, query, async (entries, isLast) => {
      seen += entries.length;
      const candidates = entries.toArray().filter((entry) => isAfterLast(entry) && runs.mayKeep(entry));
      await runs.add(runs.isFull ? candidates.map(withOwnMemory) : candidates);
      await answer.grow(isLast, runs.bytes);
    });
    const sorted = await runs.finish();
    const lacksValues = keysOnly && !request.keys_only;
    await addPieces(job, sorted, lacksValues);
    addedCount += sorted.length;
    lastAdded = sorted.at(-1);
    if (addedCount >= Math.min(limit, seen)) return { seen, sawAll: rest === null };
  }
}

/** A small buffer is a view of a pool, so a few entries of each page would keep all pages alive. */
function withOwnMemory(entry: Entry): Entry {
  return { ...entry, key: new Uint8Array(entry.key), value: new Uint8Array(entry.value) };
}

/** Adds sorted entries to the response, page by page. With `lacksValues`, it reads their values first. */
async function addPieces(job: RangeJob, sorted: readonly Entry[], lacksValues: boolean): Promise<void> {
  let leftBytes = sorted.reduce((sum, entry) => sum + entryBytes(entry), 0);
  for (let at = 0; at < sorted.length;) {
    if (at > 0) await nextTurn();
    const page = pageFrom(sorted, at);
    // The scan may return fewer entries than the page has. The rest then begin the next page.
    const entries = lacksValues ? await job.scan.get(job.range, page.map(keyOf), false) : page;
    at += entries.length;
    const joinedKeys = Buffer.concat(entries.map(keyOf));
    const keyLengths = Uint32Array.from(entries, ({ key }) => key.length);
    job.answer.add(encoded(job, entries), readerOf(job, joinedKeys, keyLengths));
    for (const entry of page.slice(0, entries.length)) leftBytes -= entryBytes(entry);
    await job.answer.grow(true, leftBytes);
  }
}

function pageFrom(sorted: readonly Entry[], from: number): Entry[] {
  let to = from;
  for (let bytes = 0; bytes < PAGE_BYTES && to < sorted.length; to++)
    bytes += entryBytes(sorted[to] as Entry);
  return sorted.slice(from, to);
}

function keyOf({ key }: Entry): Uint8Array {
  return key;
}

/**
 * Returns a function that reads and encodes a page again, which the answer needs if it had no memory to keep the page.
 * The function retains only the page's keys, packed into one buffer.
 */
function readerOf(job: RangeJob, joinedKeys: Buffer, lengths: Uint32Array): () => Promise<Uint8Array[]> {
  return async () => {
    let at = 0;
    const keys = Array.from(lengths, (length) => joinedKeys.subarray(at, (at += length)));
    const entries: Entry[] = [];
    while (entries.length < keys.length)
      entries.push(...(await job.scan.get(job.range, keys.slice(entries.length), job.request.keys_only)));
    return [encoded(job, entries)];
  };
}

function encoded({ answer, request }: RangeJob, entries: readonly Entry[]): Uint8Array {
  return encode(RangeResponse, {
    kvs: entries.map((entry) => toKeyValue(entry, answer.ids, request.keys_only)),
  });
}
