import { pause, willPass } from "../base/passing.js";
import type { KeyValue } from "../model/key-value.js";
import type { Transaction } from "../watch/event-batch.js";
import { seqOf } from "./chunk-source.js";
import type { ChunkSource, View } from "./chunk-source.js";
import { ChunkWatch } from "./chunk-watch.js";
import type { Start } from "./read-plan.js";
import type { StreamRecord } from "../model/records.js";

/**
 * How often a follower checks that an empty stream still exists. An empty stream has no keys, so a watch would not
 * report its deletion.
 */
const EMPTY_POLL_MS = 5_000;
/** This is below every sequence number. */
const NO_CHUNK = -1;

/** Caches decoded chunks. A client's watches share their event objects, so its followers decode a chunk only once. */
const decodedChunks = new WeakMap<KeyValue, readonly StreamRecord[]>();

type Pages = AsyncGenerator<readonly StreamRecord[], void, undefined>;

/**
 * Reads a stream from a given position up to its tail. The records are stored in chunks, one key per append. With
 * `follow`, the reader goes on to watch for new chunks, starting at the revision at which it saw the tail.
 *
 * Each chunk must start where the previous one ended. If one does not, the reader fetches the stream's state again and
 * resumes at the next unread record, so no record is skipped or repeated (C11).
 *
 * A *follower* is such a reader with `follow`, not a Raft role. A `View` is the stream's state at one revision: the
 * records [first, next) exist, and `chunk` is where the chunk that was searched for starts.
 */
export class ForwardReader {
  readonly #source: ChunkSource;
  /**
   * The position that `#locate` looks up. It begins as the plan's start, and moves on as records are read. "first" and
   * "seq" both give a sequence number, but only "seq" can fail because that record was trimmed.
   */
  #resumeAt: Start;
  /** The sequence number of the next record to yield. */
  #nextRecordSeq = 0;
  /** Where the next chunk must start. It is below `#nextRecordSeq` if the read begins in the middle of a chunk. */
  #nextChunkSeq = 0;
  /** Where the last chunk that was read starts. */
  #lastChunkSeq = NO_CHUNK;
  /** The exclusive end of the read. Without `follow`, it is at most the tail that the first view showed. */
  #endSeq: number;

  constructor(source: ChunkSource) {
    this.#source = source;
    this.#resumeAt = source.plan.from ?? { by: "first", at: 0 };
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
        if (!follow || !willPass(error, "stale")) throw error;
        source.outageWarning.failed(error);
        if (error.retryAfterMs !== null) await pause(0, source.signal, error);
      }
      if (!this.#isAtEnd) await source.pause();
    }
  }

  get #isAtEnd(): boolean {
    return this.#nextRecordSeq >= this.#endSeq;
  }

  /** Fetches the stream's state, and sets `#nextRecordSeq` and `#nextChunkSeq` from `#resumeAt`. */
  async #locate(): Promise<View> {
    const source = this.#source;
    if (source.plan.follow && this.#lastChunkSeq === NO_CHUNK) await this.#awaitStream();
    const { by, at } = this.#resumeAt;
    switch (by) {
      case "first":
        return this.#startAt(at, await source.fetchView({ by: "seq", at }));
      case "seq": {
        const view = await source.fetchView({ by: "seq", at });
        source.checkNotTrimmed(at, view.stream.first, this.#endSeq);
        return this.#startAt(at, view);
      }
      case "timestampMs": {
        const view = await source.fetchView({ by: "time", at });
        return this.#startAt(view.chunk, view);
      }
      case "last": {
        const seq = Math.max(0, (await source.fetchView(null)).stream.next - at);
        const view = await source.fetchView({ by: "seq", at: seq });
        // Turn `{ last: n }` into a fixed position, so that a retry after an outage does not start from a newer tail.
        this.#resumeAt = { by: seq > view.stream.first ? "seq" : "first", at: seq };
        return this.#startAt(seq, view);
      }
    }
  }

  #startAt(seq: number, view: View): View {
    this.#nextRecordSeq = Math.max(view.stream.first, seq);
    this.#nextChunkSeq = view.chunk;
    return view;
  }

  async #awaitStream(): Promise<void> {
    for (;;) {
      const reply = await this.#source.peek(null);
      if (reply.stream !== null) return;
      // The stream does not exist yet, so all its records will be new.
      if (this.#resumeAt.by === "last") this.#resumeAt = { by: "first", at: 0 };
      const watch = new ChunkWatch(this.#source, reply.revision + 1);
      await watch.next(null).finally(() => watch.close());
    }
  }

  /** Yields the records that existed in `view`, and then follows if asked. Stops early at an unexpected chunk. */
  async *#readView(view: View): Pages {
    const to = Math.min(view.stream.next, this.#endSeq, this.#nextRecordSeq + this.#source.plan.limit);
    for await (const chunks of this.#source.pages(view, this.#nextChunkSeq, this.#isAtEnd ? 0 : to)) {
      const page: StreamRecord[] = [];
      const isContiguous = chunks.every((kv) => this.#addChunk(page, this.#source.recordsOf(kv)));
      if (page.length > 0) yield page;
      if (!isContiguous) return;
    }
    const isAtTail = this.#nextChunkSeq === view.stream.next;
    if (this.#source.plan.follow && isAtTail && !this.#isAtEnd) yield* this.#follow(view);
  }

  async *#follow({ revision, stream }: View): Pages {
    const watch = new ChunkWatch(this.#source, revision + 1);
    this.#source.outageWarning.passed();
    // Pin the position, so that a retry cannot skip records even if none has been delivered yet.
    this.#resumeAt = { by: "seq", at: this.#nextRecordSeq };
    // The watch detects a deleted stream by its deleted chunks. An empty stream has no chunks, so it is polled.
    let isEmpty = stream.first === stream.next;
    try {
      while (!this.#isAtEnd) {
        const transactions = await watch.next(isEmpty ? EMPTY_POLL_MS : null);
        if (isEmpty) isEmpty = await this.#fetchIsEmpty();
        const page: StreamRecord[] = [];
        const interruption = this.#addEvents(page, transactions);
        if (page.length > 0) yield page;
        if (interruption === "gap") return;
        if (interruption === "deletion") isEmpty = await this.#fetchIsEmpty();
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
    let isNewestDeleted = false;
    for (const events of transactions) {
      for (const event of events) {
        if (event.kv === null) isNewestDeleted ||= seqOf(event) >= this.#lastChunkSeq;
        // If the newest chunk was deleted, the stream may have been deleted and recreated. A later chunk is then not
        // trusted, even if it starts at the expected sequence number.
        else if (isNewestDeleted || !this.#addChunk(page, decodeOnce(this.#source, event.kv))) return "gap";
      }
    }
    return isNewestDeleted ? "deletion" : null;
  }

  /** @throws {RaftKvError} STREAM_NOT_FOUND if the stream was deleted, which ends the read. */
  async #fetchIsEmpty(): Promise<boolean> {
    const { stream } = await this.#source.fetchView(null);
    return stream.first === stream.next;
  }

  /** Adds a chunk's requested records to a page. Returns false if it is not the expected chunk. */
  #addChunk(page: StreamRecord[], records: readonly StreamRecord[]): boolean {
    const firstRecord = records[0];
    if (firstRecord?.seq !== this.#nextChunkSeq) return false;
    this.#lastChunkSeq = firstRecord.seq;
    this.#nextChunkSeq += records.length;
    this.#source.progressed();
    // A chunk that ends before the requested position only advances `#nextChunkSeq`.
    if (this.#nextChunkSeq <= this.#nextRecordSeq) return true;
    const { from } = this.#source.plan;
    // If the start time lies beyond the tail, chunks that are appended later may still be older than it.
    const isBeforeStartTime = from?.by === "timestampMs" && firstRecord.timestampMs < from.at;
    if (!isBeforeStartTime) {
      const end = Math.min(records.length, this.#endSeq - firstRecord.seq);
      for (let at = Math.max(0, this.#nextRecordSeq - firstRecord.seq); at < end; at += 1)
        page.push(records[at] as StreamRecord);
    }
    this.#nextRecordSeq = this.#nextChunkSeq;
    this.#resumeAt = { by: "seq", at: this.#nextChunkSeq };
    return true;
  }
}

function decodeOnce(source: ChunkSource, kv: KeyValue): readonly StreamRecord[] {
  let records = decodedChunks.get(kv);
  if (records === undefined) {
    records = source.recordsOf(kv);
    decodedChunks.set(kv, records);
  }
  return records;
}
