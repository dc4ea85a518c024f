import { recordsOfKey, streamOfKey } from "@raftkv/client";
import type { Client, KeyValue, StreamInfo } from "@raftkv/client";
import { chunksOf, countOrdinary, isIn, streamsIn } from "../commands/kv/chunks.js";
import type { Span } from "../commands/kv/chunks.js";
import { endLine, entryLine, headLine } from "../export-format.js";
import { Lifetimes } from "./lifetimes.js";
import { recordLine, streamLine } from "./stream-lines.js";

const PAGE_KEYS = 1000;

/** Produces the export of a key span at one revision, including the streams whose names are in the span. */
export class ExportLines {
  revision = 0;
  /** The expected number of keys and records, for the progress bar. */
  total = 0;
  readonly counts = { keys: 0, streams: 0, records: 0, leftOut: 0 };
  /** The number of keys with a lease, which an import skips. */
  withLease = 0;
  readonly warnings: string[] = [];
  readonly #client: Client;
  readonly #timeoutMs: number;
  /** The streams, keyed by their names in Latin-1. `isBegun` is set once the stream's own line is written. */
  readonly #streams = new Map<string, { readonly info: StreamInfo<Uint8Array>; isBegun: boolean }>();

  constructor(client: Client, timeoutMs: number) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  /** Yields the export one page at a time. @param asked the revision to export, or 0 for the current one. */
  async *pages(span: Span, asked: number): AsyncGenerator<string, void, undefined> {
    const [client, timeoutMs] = [this.#client, this.#timeoutMs];
    const lifetimes = await Lifetimes.read(client, span, {
      asked,
      timeoutMs,
      warn: (text) => this.warnings.push(text),
    });
    const { revision } = lifetimes;
    // The streams are listed after the revision is chosen, so that none is missed.
    const streams = await streamsIn(client, span, { timeoutMs });
    for (const info of streams) this.#streams.set(nameOf(info.name), { info, isBegun: false });
    const keys = await countOrdinary(client, span, streams, { revision, timeoutMs });
    this.revision = revision;
    this.total = streams.reduce((sum, { first, next }) => sum + next - first, keys);
    let text = headLine(revision, keys, streams.length > 0 || !lifetimes.isEmpty);
    for await (const { entries } of client.rangePages<Uint8Array>(withChunks(span, streams), {
      revision,
      pageSize: PAGE_KEYS,
      timeoutMs,
    })) {
      for (const kv of entries) text += this.#chunkLines(kv) ?? this.#keyLine(kv, lifetimes);
      yield text;
      text = "";
    }
    for (const stream of this.#streams.values()) text += this.#begin(stream, stream.info.first);
    yield text + endLine(this.counts.keys, this.counts);
  }

  #keyLine(kv: KeyValue<Uint8Array>, lifetimes: Lifetimes): string {
    this.counts.keys += 1;
    if (kv.lease !== 0) this.withLease += 1;
    return entryLine(kv, lifetimes.remainingMs(kv));
  }

  /** Returns the record lines for a chunk, a key that holds a stream's records. Returns null for an ordinary key. */
  #chunkLines(kv: KeyValue<Uint8Array>): string | null {
    const records = recordsOfKey(kv);
    const name = streamOfKey(kv.key);
    if (records === null || name === null) return null;
    const stream = this.#streams.get(nameOf(name));
    // If the stream is unknown, it was deleted and its chunks have not been removed yet. Such a chunk is not exported.
    // The header has already counted it as a key, so the end line corrects that count with `leftOut`.
    if (stream === undefined) this.counts.leftOut += 1;
    const kept = records.filter(({ seq }) => seq >= (stream?.info.first ?? Infinity));
    if (stream === undefined || kept[0] === undefined) return "";
    this.counts.records += kept.length;
    return this.#begin(stream, kept[0].seq) + kept.map(recordLine).join("");
  }

  #begin(stream: { readonly info: StreamInfo<Uint8Array>; isBegun: boolean }, first: number): string {
    if (stream.isBegun) return "";
    stream.isBegun = true;
    this.counts.streams += 1;
    return streamLine(stream.info, first);
  }
}

/**
 * Extends the end of the span, if necessary, to include the last stream's chunks. The chunks are the keys that hold a
 * stream's records, and they sort just after the stream's name.
 */
function withChunks(span: Span, streams: readonly StreamInfo<Uint8Array>[]): Span {
  const last = streams.at(-1);
  if (last === undefined) return span;
  const { end } = chunksOf(last.name);
  return isIn(span, end) ? span : { start: span.start, end };
}

function nameOf(name: Uint8Array): string {
  return Buffer.from(name).toString("latin1");
}
