import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../key-value.js";
import type { Transaction } from "../watch/event-batch.js";
import { seqOf } from "./chunk-source.js";
import type { ChunkSource, View } from "./chunk-source.js";
import { ChunkWatch } from "./chunk-watch.js";
import type { Start } from "./read-plan.js";
import { recordsOf } from "./records.js";
import type { StreamRecord } from "./records.js";

/** The deletion of a stream without chunks makes no event, so its followers ask this often. */
const EMPTY_LOOK_MS = 5_000;

/** The watches of a client share their events, so a chunk is decoded once for all followers. */
const decoded = new WeakMap<KeyValue, readonly StreamRecord[]>();

type Pages = AsyncGenerator<readonly StreamRecord[], void, undefined>;

/**
 * Reads by number up to the tail, and then, to follow, watches from the revision at which that was the tail. Whenever the next
 * chunk is not the one that is due, it looks at the stream again and goes on by number: no gap, and no record twice (C11).
 */
export class ForwardReader {
  readonly #source: ChunkSource;
  /** Where the reading begins. Once a record was given, it is the number of the next one. */
  #from: Start;
  /** The first number that is wanted from the present view on. */
  #wanted = 0;
  /** The first number of the chunk that is due. */
  #due = 0;
  /** The first number of the last chunk that was read; -1 before one was. */
  #lastChunk = -1;
  #endSeq: number;

  constructor(source: ChunkSource) {
    this.#source = source;
    this.#from = source.plan.from ?? { by: "first", at: 0 };
    this.#endSeq = source.plan.endSeq;
  }

  /** No page is empty. */
  async *pages(): Pages {
    const source = this.#source;
    const { follow } = source.plan;
    while (!this.#isAtEnd) {
      try {
        const view = await this.#locate();
        if (!follow) this.#endSeq = Math.min(this.#endSeq, view.stream.next);
        yield* this.#ofView(view);
      } catch (error) {
        const isPassing = error instanceof RaftKvError && (error.retryable || error.code === "COMPACTED");
        if (!follow || !isPassing) throw error;
        source.setbacks.failed(error);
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
    if (by === "last") at = Math.max(0, (await source.look(null)).stream.next - at);
    const view = await source.look({ by: by === "timestampMs" ? "time" : "seq", at });
    const { first } = view.stream;
    if (by === "seq") source.demandKept(at, first, this.#endSeq);
    this.#wanted = Math.max(first, by === "timestampMs" ? view.chunk : at);
    this.#due = view.chunk;
    // The place is fixed from here on, or an outage would move the start with the tail.
    if (by === "last") this.#from = { by: at > first ? "seq" : "first", at };
    return view;
  }

  async #awaitStream(): Promise<void> {
    for (
      let seen = await this.#source.peek(null);
      seen.stream === null;
      seen = await this.#source.peek(null)
    ) {
      // All records of a stream that does not exist yet come after this moment.
      if (this.#from.by === "last") this.#from = { by: "first", at: 0 };
      const watch = new ChunkWatch(this.#source, seen.revision + 1);
      await watch.next(null).finally(() => watch.close());
    }
  }

  /** Ends early where the chunks are not as the view says. */
  async *#ofView(view: View): Pages {
    const to = Math.min(view.stream.next, this.#endSeq, this.#wanted + this.#source.plan.limit);
    for await (const chunks of this.#source.pages(view, this.#due, this.#isAtEnd ? 0 : to)) {
      const page: StreamRecord[] = [];
      const isWhole = chunks.every((kv) => this.#add(page, recordsOf(seqOf(kv), kv.value)));
      if (page.length > 0) yield page;
      if (!isWhole) return;
    }
    if (this.#source.plan.follow && this.#due === view.stream.next && !this.#isAtEnd)
      yield* this.#follow(view);
  }

  async *#follow({ revision, stream }: View): Pages {
    const watch = new ChunkWatch(this.#source, revision + 1);
    this.#source.setbacks.passed();
    // Every record that comes from now on is owed to the reader, even if none was given yet.
    this.#from = { by: "seq", at: this.#wanted };
    // While the stream has a chunk, that chunk's deletion tells of the stream's. Without one, only asking does.
    let mayBeGone = stream.first === stream.next;
    try {
      while (!this.#isAtEnd) {
        const transactions = await watch.next(mayBeGone ? EMPTY_LOOK_MS : null);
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

  /** Adds the chunks of events to a page, and tells whether the last chunk was deleted, or the reading must go on by number. */
  #addEvents(page: StreamRecord[], transactions: readonly Transaction[]): "deletion" | "gap" | null {
    let isDeleted = false;
    for (const events of transactions) {
      for (const event of events) {
        if (event.kv === null) isDeleted ||= seqOf(event) >= this.#lastChunk;
        // A chunk behind such a deletion may be that of a new stream, even if it has the number that is due.
        else if (isDeleted || !this.#add(page, shared(event.kv))) return "gap";
      }
    }
    return isDeleted ? "deletion" : null;
  }

  /** @throws {RaftKvError} STREAM_NOT_FOUND. */
  async #isEmpty(): Promise<boolean> {
    const { stream } = await this.#source.look(null);
    return stream.first === stream.next;
  }

  /** Adds the wanted records of a chunk to a page. Returns false if the chunk is not the one that is due. */
  #add(page: StreamRecord[], records: readonly StreamRecord[]): boolean {
    const head = records[0];
    if (head?.seq !== this.#due) return false;
    this.#lastChunk = head.seq;
    this.#due += records.length;
    this.#source.progressed();
    const { from } = this.#source.plan;
    const isEarly = from?.by === "timestampMs" && head.timestampMs < from.at;
    if (this.#due <= this.#wanted) return true;
    if (!isEarly) {
      const end = Math.min(records.length, this.#endSeq - head.seq);
      for (let at = Math.max(0, this.#wanted - head.seq); at < end; at += 1)
        page.push(records[at] as StreamRecord);
    }
    this.#wanted = this.#due;
    this.#from = { by: "seq", at: this.#due };
    return true;
  }
}

function shared(kv: KeyValue): readonly StreamRecord[] {
  let records = decoded.get(kv);
  if (records === undefined) decoded.set(kv, (records = recordsOf(seqOf(kv), kv.value)));
  return records;
}
