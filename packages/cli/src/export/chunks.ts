import { prefixRange, rangeContains } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { Client, KeyValue, Range, RangeOptions, RangeResult, StreamInfo } from "@raftkv/client";

// A stream stores its records in "chunk" keys, made of the stream's name, a zero byte and a number. The helpers in this
// file leave those keys out of listings and counts.

const COUNTS_AT_ONCE = 64;

export function spanOf(keys: Range<Uint8Array>): KeyRange {
  if ("prefix" in keys) return prefixRange(keys.prefix);
  return { start: keys.start, end: (keys.end as Uint8Array | undefined) ?? null };
}

export function chunksOf(name: Uint8Array): { readonly start: Buffer; readonly end: Buffer } {
  return { start: Buffer.concat([name, Buffer.of(0)]), end: Buffer.concat([name, Buffer.of(1)]) };
}

export function overlap(one: KeyRange, other: KeyRange): KeyRange | null {
  const start = Buffer.compare(one.start, other.start) > 0 ? one.start : other.start;
  const end =
    one.end === null || (other.end !== null && Buffer.compare(other.end, one.end) < 0) ? other.end : one.end;
  return end !== null && Buffer.compare(start, end) >= 0 ? null : { start, end };
}

type Reading = Pick<RangeOptions, "consistency" | "timeoutMs">;

/** Returns the streams whose names are in the span, sorted by name. */
export async function streamsIn(
  client: Client,
  span: KeyRange,
  options: Reading,
): Promise<StreamInfo<Uint8Array>[]> {
  const streams: StreamInfo<Uint8Array>[] = [];
  // `after` is exclusive, so the listing begins at a shorter name, and `rangeContains` drops the names before the span.
  const after = span.start.length > 1 ? { after: span.start.subarray(0, -1) } : {};
  for await (const info of client.streams({ prefix: new Uint8Array(0) }, { ...options, ...after })) {
    if (span.end !== null && Buffer.compare(info.name, span.end) >= 0) break;
    if (rangeContains(span, info.name)) streams.push(info);
  }
  return streams;
}

/** Counts the keys in a span at one revision, excluding the chunks of `streams`. */
export async function countOrdinary(
  client: Client,
  span: KeyRange,
  streams: readonly StreamInfo<Uint8Array>[],
  options: Reading & { readonly revision: number },
): Promise<number> {
  const chunkSpans = streams.flatMap(({ name }) => overlap(span, chunksOf(name)) ?? []);
  if (chunkSpans.length === 0) return client.count(span, options);
  const { revision } = await client.getRange(span, { ...options, limit: 1, keysOnly: true });
  let count = await client.count(span, { ...options, revision });
  while (chunkSpans.length > 0) {
    const counts = chunkSpans
      .splice(0, COUNTS_AT_ONCE)
      .map((chunkSpan) => client.count(chunkSpan, { ...options, revision }));
    for (const chunks of await Promise.all(counts)) count -= chunks;
  }
  return count;
}

/**
 * Yields the pages of a range without the chunks of `streams`. If a page ends inside a stream, the next read starts
 * after that stream, so a long stream is not read in full.
 */
export async function* ordinaryPages(
  client: Client,
  span: KeyRange,
  streams: readonly StreamInfo<Uint8Array>[],
  options: RangeOptions,
): AsyncGenerator<RangeResult<Uint8Array>, void, undefined> {
  if (streams.length === 0) return yield* client.rangePages<Uint8Array>(span, options);
  const names = new Set(streams.map(({ name }) => Buffer.from(name).toString("latin1")));
  const streamOf = ({ key }: KeyValue<Uint8Array>): Uint8Array | null => {
    const name = key.subarray(0, Math.max(0, key.indexOf(0)));
    return name.length > 0 && names.has(Buffer.from(name).toString("latin1")) ? name : null;
  };
  let keysLeft = options.limit || Infinity;
  let revision = options.revision ?? 0;
  let nextSpan: KeyRange | null = span;
  while (nextSpan !== null) {
    const currentSpan: KeyRange = nextSpan;
    nextSpan = null;
    const readOptions: RangeOptions = { ...options, limit: 0, revision };
    for await (const page of client.rangePages<Uint8Array>(currentSpan, readOptions)) {
      revision = page.revision;
      const entries = page.entries.filter((kv) => streamOf(kv) === null);
      // `more` is true only if the limit cut off an ordinary key.
      yield { revision, entries: entries.slice(0, keysLeft), more: entries.length > keysLeft };
      keysLeft -= entries.length;
      if (keysLeft < 0) return;
      const last = page.entries.at(-1);
      const streamAtEnd = page.more && last !== undefined ? streamOf(last) : null;
      if (streamAtEnd !== null) {
        nextSpan = spanBeyond(streamAtEnd, currentSpan, options.order);
        break;
      }
    }
  }
}

/** Returns the part of `span` that follows a stream's chunks in the order of reading, or null if there is none. */
function spanBeyond(stream: Uint8Array, span: KeyRange, order: RangeOptions["order"]): KeyRange | null {
  const chunks = chunksOf(stream);
  if (order === "descending") return overlap(span, { start: span.start, end: chunks.start });
  return overlap(span, { start: chunks.end, end: null });
}

export const nameOf = (key: Uint8Array): string => Buffer.from(key).toString("latin1");
