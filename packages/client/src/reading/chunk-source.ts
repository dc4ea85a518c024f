import { CHUNK_KEY_BYTES, EVERYTHING, RaftKvError, chunkKey } from "@raftkv/protocol";
import type { KeyRange, StreamInfo, StreamInfoReply, StreamSeek } from "@raftkv/protocol";
import { delay, performance } from "@raftkv/base/timers";
import type { Call } from "../calls/call.js";
import { RangeCall } from "../calls/range-call.js";
import type { FoundPage } from "../calls/range-call.js";
import { streamInfoCall } from "../calls/stream-calls.js";
import type { KeyValue } from "../model/key-value.js";
import { backoffMs } from "../base/backoff.js";
import { OutageWarning } from "../base/outage-warning.js";
import { isPatient, patiently } from "../base/passing.js";
import type { ReadPlan } from "./read-plan.js";
import { recordsOf } from "../model/records.js";
import type { StreamRecord } from "../model/records.js";
import type { StreamContext } from "./stream-context.js";

const BACKOFF_MS = { first: 10, last: 500 };
/**
 * Chunks are read in pages. The first page has `firstChunks` chunks. Each later page asks for about `bytes`, going by
 * the average chunk size of the previous page. At most one page is prefetched, which bounds memory use.
 */
const PAGE = { bytes: 1024 * 1024, firstChunks: 16, chunksMax: 4096 };

/** A stream's state at one revision. `chunk` is the first sequence number of the chunk that was searched for. */
export interface View extends Pick<StreamInfoReply, "revision" | "chunk"> {
  readonly stream: StreamInfo;
}

/**
 * Fetches a stream's state and chunks for one read. A chunk is a key-value entry that holds the records of one append.
 * The class detects if the stream is deleted and recreated during the read (C11).
 */
export class ChunkSource {
  readonly context: StreamContext;
  readonly name: Uint8Array;
  readonly plan: ReadPlan;
  /** Aborted when the read ends. */
  readonly signal: AbortSignal;
  readonly outageWarning: OutageWarning;
  /** The id that the stream must keep. It is null until the stream is first seen, unless the plan names one. */
  #streamId: number | null;
  /** The newest revision at which `peek` has seen the stream's state. */
  #newestRevision = 0;
  /** The number of retries since the last chunk was read, and the time of the first. Null if there was none. */
  #stall: { tries: number; readonly sinceMs: number } | null = null;

  constructor(context: StreamContext, name: Uint8Array, plan: ReadPlan, signal: AbortSignal) {
    this.context = context;
    this.name = name;
    this.plan = plan;
    this.signal = plan.follow || isPatient(plan.signal) ? patiently(signal) : signal;
    this.outageWarning = new OutageWarning(context.watches, "a follower of a stream");
    this.#streamId = plan.id;
  }

  recordsOf(chunk: KeyValue): StreamRecord[] {
    return recordsOf(seqOf(chunk), chunk, this.context.namespace?.prefix);
  }

  /** Like `fetchView`, but a missing stream is not an error unless this read has seen the stream before. */
  async peek(seek: StreamSeek | null): Promise<StreamInfoReply> {
    for (;;) {
      const reply = (await this.#submit(
        streamInfoCall(this.name, this.plan.linearizable, seek),
      )) as StreamInfoReply;
      // A serializable read may reach a node that lags behind the one that answered last. If so, ask again.
      if (reply.revision < this.#newestRevision) {
        await this.pause();
        continue;
      }
      this.#newestRevision = reply.revision;
      if (this.#streamId !== null && reply.stream?.id !== this.#streamId)
        throw this.#notFound("was deleted while it was read");
      this.#streamId = reply.stream?.id ?? null;
      return reply;
    }
  }

  /** @throws {RaftKvError} STREAM_NOT_FOUND if the stream is missing or was replaced by another of the same name. */
  async fetchView(seek: StreamSeek | null): Promise<View> {
    const { chunk, revision, stream } = await this.peek(seek);
    if (stream === null) throw this.#notFound("is not there");
    return { chunk, revision, stream };
  }

  /**
   * Yields the chunks that start at sequence numbers in [from, to), in the plan's order. Each page is read at the
   * latest revision, so that compaction cannot interrupt a long read.
   *
   * The stream may have changed since `view` was fetched. Chunks that were trimmed meanwhile are left out. The
   * iteration stops early if a page comes from a lagging node or from a recreated stream.
   */
  async *pages(
    view: Pick<View, "revision">,
    from: number,
    to: number,
  ): AsyncGenerator<readonly KeyValue[], void, undefined> {
    if (from >= to) return;
    let range: KeyRange = { start: chunkKey(this.name, from), end: chunkKey(this.name, to) };
    let nextPage: Promise<FoundPage> | null = this.#page(range, PAGE.firstChunks);
    while (nextPage !== null) {
      const { entries, more, revision }: FoundPage = await nextPage;
      const last = entries.at(-1);
      // A page from an older revision than the view comes from a lagging node. A chunk that was modified after the view
      // belongs to a recreated stream, because chunks are immutable.
      const matchesView = revision >= view.revision && entries.every((kv) => kv.modRevision <= view.revision);
      if (last === undefined || !matchesView) return;
      range = this.plan.isBackwards
        ? { start: range.start, end: chunkKey(this.name, seqOf(last)) }
        : { start: chunkKey(this.name, seqOf(last) + 1), end: range.end };
      nextPage = more ? this.#page(range, nextPageChunks(entries)) : null;
      yield entries;
    }
  }

  /** @throws {RaftKvError} STREAM_TRIMMED if a read of [at, endSeq) would miss records below `first`. */
  checkNotTrimmed(at: number, first: number, endSeq: number): void {
    if (at >= Math.min(first, endSeq) || this.plan.skipTrimmed) return;
    const message = `the records ${at} to ${first - 1} of ${this.shownName} were trimmed before they were read`;
    throw new RaftKvError("STREAM_TRIMMED", message, { nextSeq: first });
  }

  progressed(): void {
    this.outageWarning.passed();
    this.#stall = null;
  }

  /** Backs off before a retry. @throws {RaftKvError} TIMEOUT if a read without `follow` has stalled for `timeoutMs`. */
  async pause(): Promise<void> {
    const { follow, timeoutMs } = this.plan;
    this.#stall ??= { tries: 0, sinceMs: performance.now() };
    if (!follow && performance.now() - this.#stall.sinceMs > timeoutMs)
      throw new RaftKvError(
        "TIMEOUT",
        `no node had the next records of ${this.shownName} within ${timeoutMs} ms`,
      );
    this.#stall.tries += 1;
    await delay(backoffMs(this.#stall.tries - 1, BACKOFF_MS), { signal: this.signal });
  }

  get shownName(): string {
    return `the stream ${JSON.stringify(Buffer.from(this.name).toString())}`;
  }

  #page(range: KeyRange, limit: number): Promise<FoundPage> {
    const { isBackwards, linearizable } = this.plan;
    const order = isBackwards ? "descending" : "ascending";
    const page = this.#submit(
      new RangeCall({ ...EVERYTHING, range, limit, order, linearizable, revision: 0 }, false),
    );
    // Avoid an unhandled rejection, because a prefetched page is never awaited if the read ends early.
    page.catch(() => {});
    return page as Promise<FoundPage>;
  }

  #submit(call: Call): Promise<unknown> {
    return this.context.requests.submit(call, this.plan.timeoutMs, this.signal);
  }

  #notFound(what: string): RaftKvError {
    return new RaftKvError("STREAM_NOT_FOUND", `${this.shownName} ${what}`);
  }
}

/** Returns the sequence number of a chunk's first record. The key must be a Uint8Array. */
export function seqOf({ key }: Pick<KeyValue, "key">): number {
  const bytes = key as Uint8Array;
  let seq = 0;
  // The key ends with the number in ASCII digits, and 0x30 is "0".
  for (let at = bytes.length - CHUNK_KEY_BYTES + 1; at < bytes.length; at += 1)
    seq = seq * 10 + ((bytes[at] as number) - 0x30);
  return seq;
}

function nextPageChunks(entries: readonly KeyValue[]): number {
  const bytes = entries.reduce((sum, { value }) => sum + value.length, 0);
  return Math.min(PAGE.chunksMax, Math.ceil((PAGE.bytes * entries.length) / bytes));
}
