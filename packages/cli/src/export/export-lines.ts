import type { KeyRange } from "@raftkv/base";
import { recordsOfKey, streamOfKey } from "@raftkv/client";
import { chunksOf, nameOf } from "./chunks.js";
import { endLine, entryLine, headLine } from "./export-format.js";
import type { ExportSource, SourceKey, SourceStream } from "./export-source.js";
import { recordLine, streamLine } from "./stream-lines.js";

type Chunks = ReturnType<typeof chunksOf>;

/** Produces the export of a key span at one revision, including the streams whose names are in the span. */
export class ExportLines {
  /** The expected number of keys and records, for the progress bar. */
  total = 0;
  readonly counts = { keys: 0, streams: 0, records: 0, leftOut: 0 };
  /** The number of keys with a lease, which an import skips. */
  withLease = 0;
  readonly #source: ExportSource;
  /** The streams, keyed by their names in Latin-1. `isBegun` is set once the stream's own line is written. */
  readonly #streams = new Map<string, { readonly info: SourceStream; isBegun: boolean }>();

  constructor(source: ExportSource) {
    this.#source = source;
  }

  /** Yields the export one page at a time. */
  async *pages(span: KeyRange): AsyncGenerator<string, void, undefined> {
    const { hasLifetimes, keys, revision, streams } = this.#source;
    for (const info of streams) this.#streams.set(nameOf(info.name), { info, isBegun: false });
    this.total = streams.reduce((sum, { first, next }) => sum + next - first, keys);
    let text = headLine(revision, keys, streams.length > 0 || hasLifetimes);
    // The first pass writes the ordinary keys, and skips the "chunks", the keys that hold streams' records. Keys come
    // first so that an import has written a consumer's position before the consumer sees any record.
    const endOfStreamAt = (key: Buffer) => {
      const info = this.#streamOf(key)?.info;
      return info === undefined ? null : chunksOf(info.name).end;
    };
    for await (const entries of this.#read(span, endOfStreamAt)) {
      for (const kv of entries) text += this.#keyLine(kv);
      yield text;
      text = "";
    }
    // The name of a single stream has no key, so the header may still wait.
    yield text;
    text = "";
    yield* this.#recordPages(streams);
    // A stream without records has not got its line yet.
    for (const stream of this.#streams.values()) text += this.#streamLineOnce(stream, stream.info.first);
    yield text + endLine(this.counts.keys, this.counts);
  }

  /** The second pass writes the records, and skips the ordinary keys between the streams. */
  async *#recordPages(streams: readonly SourceStream[]): AsyncGenerator<string, void, undefined> {
    const chunks = streams.map(({ name }) => chunksOf(name));
    const first = chunks[0];
    const last = chunks.at(-1);
    if (first === undefined || last === undefined) return;
    let at = 0;
    const startOfNextStream = (key: Buffer) => {
      while (at < chunks.length - 1 && key.compare((chunks[at] as Chunks).end) >= 0) at += 1;
      return (chunks[at] as Chunks).start;
    };
    for await (const entries of this.#read({ start: first.start, end: last.end }, startOfNextStream))
      yield entries.map((kv) => this.#chunkLines(kv)).join("");
  }

  /** Reads a span page by page. `skipTo` may name a later key to go on at, given the last key of a page. */
  async *#read(span: KeyRange, skipTo: (last: Buffer) => Buffer | null) {
    let { start } = span;
    while (span.end === null || Buffer.compare(start, span.end) < 0) {
      const page = await this.#source.page({ start, end: span.end });
      const last = page?.entries.at(-1);
      if (page === undefined || last === undefined) return;
      yield page.entries;
      if (!page.more) return;
      const next = Buffer.concat([last.key, Buffer.of(0)]);
      const skipTarget = skipTo(Buffer.from(last.key));
      start = skipTarget !== null && skipTarget.compare(next) > 0 ? skipTarget : next;
    }
  }

  #streamOf(key: Uint8Array) {
    const name = streamOfKey(key);
    return name === null ? undefined : this.#streams.get(nameOf(name));
  }

  /** Returns the line of an ordinary key, and nothing for a chunk, a key that holds a stream's records. */
  #keyLine(kv: SourceKey): string {
    if (this.#streamOf(kv.key) !== undefined) return "";
    // A chunk of an unknown stream is not exported: the stream was deleted, and its chunks have not been removed yet.
    // The header has already counted it as a key, so the end line corrects that count with `leftOut`.
    if (recordsOfKey(kv) !== null) {
      this.counts.leftOut += 1;
      return "";
    }
    this.counts.keys += 1;
    if (kv.lease !== 0) this.withLease += 1;
    return entryLine(kv, this.#source.remainingMs(kv));
  }

  /** Returns the record lines of a chunk, and nothing for any other key. */
  #chunkLines(kv: SourceKey): string {
    const stream = this.#streamOf(kv.key);
    if (stream === undefined) return "";
    const untrimmedRecords = recordsOfKey(kv)?.filter(({ seq }) => seq >= stream.info.first) ?? [];
    if (untrimmedRecords[0] === undefined) return "";
    this.counts.records += untrimmedRecords.length;
    return this.#streamLineOnce(stream, untrimmedRecords[0].seq) + untrimmedRecords.map(recordLine).join("");
  }

  /** Returns the line that precedes a stream's records, or "" if it has been written already. */
  #streamLineOnce(stream: { readonly info: SourceStream; isBegun: boolean }, first: number): string {
    if (stream.isBegun) return "";
    stream.isBegun = true;
    this.counts.streams += 1;
    return streamLine(stream.info, first);
  }
}
