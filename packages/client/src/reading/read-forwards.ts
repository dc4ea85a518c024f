import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../model/key-value.js";
import type { Transaction } from "../watch/event-batch.js";
import { seqOf } from "./chunk-source.js";
import type { ChunkSource, View } from "./chunk-source.js";
import { ChunkWatch } from "./chunk-watch.js";
import type { Start } from "./read-plan.js";
import { recordsOf } from "../model/records.js";
import type { StreamRecord } from "../model/records.js";

/**
 * How often a follower checks that an empty stream still exists. An empty stream has no keys, so a watch would not
 * report its deletion.
 */
const EMPTY_POLL_MS = 5_000;

/** Caches decoded chunks. A client's watches share their event objects, so its followers decode a chunk only once. */
const decoded = new WeakMap<KeyValue, readonly StreamRecord[]>();

type Pages = AsyncGenerator<readonly StreamRecord[], void, undefined>;

/**
 * Reads a stream from a given position up to its tail. The records are stored in chunks, one key per append. With
 * `follow`, the reader goes on to watch for new chunks, starting at the revision at which it saw the tail.
 *
 * Each chunk must start where the previous one ended. If one does not, the reader fetches the stream's state again and
 * resumes at the next unread record, so no record is skipped or repeated (C11).
 */
export class ForwardReader {
  readonly #source: ChunkSource;
  /** Where to start or resume. After the first record, it is the next sequence number. */
  #from: Start;
  /** The sequence number of the next record to yield. */
  #wanted = 0;
  /** The first sequence number of the next expected chunk. */
  #nextChunk = 0;
  /** The first sequence number of the last chunk that was read, or -1. */
  #lastChunk = -1;
  #endSeq: number;

  constructor(source: ChunkSource) {
    this.#source = source;
    this.#from = source.plan.from ?? { by: "first", at: 0 };
    this.#endSeq = source.plan.endSeq;
  }

  /** Yields only non-empty pages. */
  async *pages(): Pages {
    const source = this.#source;
    const { follow } = source.plan;
    while (!this.#isAtEnd) {
      try {
        const view = await this.#locate();
        if (!follow) this.#endSeq = Math.min(this.#endSeq, view.stream.next);
        yield* this.#readView(view);
      } catch (error) {
        const isTransient = error instanceof RaftKvError && (error.retryable || error.code === "COMPACTED");
        if (!follow || !isTransient) throw error;
        source.outageWarning.failed(error);
      }
      if (!this.#isAtEnd) await source.pause();
    }
  }

  get #isAtEnd(): boolean {
    return this.#wanted >= this.#endSeq;
  }

  async #locate(): Promise<View> {
    const source = this.#source;
    if (source.plan.follow && this.#lastChunk < 0) await this.#awaitStream();
    let { at } = this.#from;
    const { by } = this.#from;
    if (by === "last") at = Math.max(0, (await source.fetchView(null)).stream.next - at);
    const view = await source.fetchView({ by: by === "timestampMs" ? "time" : "seq", at });
    const { first } = view.stream;
    if (by === "seq") source.checkNotTrimmed(at, first, this.#endSeq);
    this.#wanted = Math.max(first, by === "timestampMs" ? view.chunk : at);
    this.#nextChunk = view.chunk;
    // Turn `{ last: n }` into a fixed position, so that a retry after an outage does not start from a newer tail.
    if (by === "last") this.#from = { by: at > first ? "seq" : "first", at };
    return view;
  }

  async #awaitStream(): Promise<void> {
    for (
      let seen = await this.#source.peek(null);
      seen.stream === null;
      seen = await this.#source.peek(null)
    ) {
      // The stream does not exist yet, so all its records will be new.
      if (this.#from.by === "last") this.#from = { by: "first", at: 0 };
      const watch = new ChunkWatch(this.#source, seen.revision + 1);
      await watch.next(null).finally(() => watch.close());
    }
  }

  /** Yields the records that existed in `view`, and then follows if asked. Stops early at an unexpected chunk. */
  async *#readView(view: View): Pages {
    const to = Math.min(view.stream.next, this.#endSeq, this.#wanted + this.#source.plan.limit);
    for await (const chunks of this.#source.pages(view, this.#nextChunk, this.#isAtEnd ? 0 : to)) {
      const page: StreamRecord[] = [];
      const isWhole = chunks.every((kv) => this.#add(page, recordsOf(seqOf(kv), kv.value)));
      if (page.length > 0) yield page;
      if (!isWhole) return;
    }
    if (this.#source.plan.follow && this.#nextChunk === view.stream.next && !this.#isAtEnd)
      yield* this.#follow(view);
  }

  async *#follow({ revision, stream }: View): Pages {
    const watch = new ChunkWatch(this.#source, revision + 1);
    this.#source.outageWarning.passed();
    // Pin the position, so that a retry cannot skip records even if none has been delivered yet.
    this.#from = { by: "seq", at: this.#wanted };
    // The watch detects a deleted stream by its deleted chunks. An empty stream has no chunks, so it is polled.
    let mayBeGone = stream.first === stream.next;
    try {
      while (!this.#isAtEnd) {
        const transactions = await watch.next(mayBeGone ? EMPTY_POLL_MS : null);
        if (mayBeGone) mayBeGone = await this.#isEmpty();
        const page: StreamRecord[] = [];
        const stop = this.#addEvents(page, transactions);
        if (page.length > 0) yield page;
        if (stop === "gap") return;
        if (stop === "deletion") mayBeGone = await this.#isEmpty();
      }
    } finally {
      watch.close();
    }
  }

  /**
   * Adds the events' chunks to a page. Returns "gap" if a chunk is not the expected one, and "deletion" if the newest
   * chunk was deleted.
   */
  #addEvents(page: StreamRecord[], transactions: readonly Transaction[]): "deletion" | "gap" | null {
    let isDeleted = false;
    for (const events of transactions) {
      for (const event of events) {
        if (event.kv === null) isDeleted ||= seqOf(event) >= this.#lastChunk;
        // If the newest chunk was deleted, the stream may have been deleted and recreated. A later chunk is then not
        // trusted, even if it starts at the expected sequence number.
        else if (isDeleted || !this.#add(page, decodeOnce(event.kv))) return "gap";
      }
    }
    return isDeleted ? "deletion" : null;
  }

  async #isEmpty(): Promise<boolean> {
    const { stream } = await this.#source.fetchView(null);
    return stream.first === stream.next;
  }

  /** Adds a chunk's requested records to a page. Returns false if it is not the expected chunk. */
  #add(page: StreamRecord[], records: readonly StreamRecord[]): boolean {
    const head = records[0];
    if (head?.seq !== this.#nextChunk) return false;
    this.#lastChunk = head.seq;
    this.#nextChunk += records.length;
    this.#source.progressed();
    const { from } = this.#source.plan;
    const isEarly = from?.by === "timestampMs" && head.timestampMs < from.at;
    if (this.#nextChunk <= this.#wanted) return true;
    if (!isEarly) {
      const end = Math.min(records.length, this.#endSeq - head.seq);
      for (let at = Math.max(0, this.#wanted - head.seq); at < end; at += 1)
        page.push(records[at] as StreamRecord);
    }
    this.#wanted = this.#nextChunk;
    this.#from = { by: "seq", at: this.#nextChunk };
    return true;
  }
}

function decodeOnce(kv: KeyValue): readonly StreamRecord[] {
  let records = decoded.get(kv);
  if (records === undefined) decoded.set(kv, (records = recordsOf(seqOf(kv), kv.value)));
  return records;
}
