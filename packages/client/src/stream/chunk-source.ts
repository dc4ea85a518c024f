import { CHUNK_KEY_BYTES, EVERYTHING, RaftKvError, chunkKey } from "@raftkv/protocol";
import type { KeyRange, StreamInfo, StreamInfoReply, StreamSeek } from "@raftkv/protocol";
import { delay, performance } from "@raftkv/protocol/timers";
import type { Call } from "../calls/call.js";
import { RangeCall } from "../calls/range-call.js";
import type { FoundPage } from "../calls/range-call.js";
import { streamInfoCall } from "../calls/stream-calls.js";
import type { KeyValue } from "../key-value.js";
import { backoffMs } from "../requests/backoff.js";
import { Setbacks } from "../requests/setbacks.js";
import type { ReadPlan } from "./read-plan.js";
import type { StreamContext } from "./stream-context.js";

const AGAIN_MS = { first: 10, last: 500 };
/** A page is sized by the chunks of the page before. One is in hand and one is read ahead, which bounds the memory. */
const PAGE = { bytes: 1024 * 1024, firstChunks: 16, chunksMax: 4096 };

/** A stream as it was at one revision, with the first number of the chunk that was sought. */
export interface View extends Pick<StreamInfoReply, "revision" | "chunk"> {
  readonly stream: StreamInfo;
}

/** Reads the state and the chunks of one stream for one reading, and sees to it that it stays the same stream (C11). */
export class ChunkSource {
  readonly context: StreamContext;
  readonly name: Uint8Array;
  readonly plan: ReadPlan;
  /** Aborted when the reading ends. */
  readonly signal: AbortSignal;
  readonly setbacks: Setbacks;
  #id: number | null;
  #revision = 0;
  /** Counts the tries since the last chunk was read, and has the time of the first. */
  #stalled: { tries: number; readonly sinceMs: number } | null = null;

  constructor(context: StreamContext, name: Uint8Array, plan: ReadPlan, signal: AbortSignal) {
    this.context = context;
    this.name = name;
    this.plan = plan;
    this.signal = signal;
    this.setbacks = new Setbacks(context.watches, "a follower of a stream");
    this.#id = plan.id;
  }

  /** As `look`, but a stream that was never seen may be missing. */
  async peek(seek: StreamSeek | null): Promise<StreamInfoReply> {
    for (;;) {
      const reply = (await this.#submit(
        streamInfoCall(this.name, this.plan.linearizable, seek),
      )) as StreamInfoReply;
      // A serializable read may come to a node that lags behind the one that was asked before.
      if (reply.revision < this.#revision) {
        await this.pause();
        continue;
      }
      this.#revision = reply.revision;
      if (this.#id !== null && reply.stream?.id !== this.#id)
        throw this.#notFound("was deleted while it was read");
      this.#id = reply.stream?.id ?? null;
      return reply;
    }
  }

  /** @throws {RaftKvError} STREAM_NOT_FOUND: there is none, or another one has its name now. */
  async look(seek: StreamSeek | null): Promise<View> {
    const { chunk, revision, stream } = await this.peek(seek);
    if (stream === null) throw this.#notFound("is not there");
    return { chunk, revision, stream };
  }

  /**
   * Gives the chunks of a view whose first numbers are in [from, to), in the plan's order. No revision is held, so a reading may
   * take any time. The pages end early at anything that is not of the view, and may lack what was trimmed since.
   */
  async *pages(view: View, from: number, to: number): AsyncGenerator<readonly KeyValue[], void, undefined> {
    if (from >= to) return;
    let range: KeyRange = { start: chunkKey(this.name, from), end: chunkKey(this.name, to) };
    let ahead: Promise<FoundPage> | null = this.#page(range, PAGE.firstChunks);
    while (ahead !== null) {
      const { entries, more, revision }: FoundPage = await ahead;
      const last = entries.at(-1);
      // Chunks never change, so a later one under a number of the view is that of a new stream.
      const isOfView = revision >= view.revision && entries.every((kv) => kv.modRevision <= view.revision);
      if (last === undefined || !isOfView) return;
      range = this.plan.isBackwards
        ? { start: range.start, end: chunkKey(this.name, seqOf(last)) }
        : { start: chunkKey(this.name, seqOf(last) + 1), end: range.end };
      ahead = more ? this.#page(range, chunksBehind(entries)) : null;
      yield entries;
    }
  }

  /** @throws {RaftKvError} STREAM_TRIMMED: a reading from the number `at` up to `endSeq` would miss records below `first`. */
  demandKept(at: number, first: number, endSeq: number): void {
    if (at >= Math.min(first, endSeq) || this.plan.skipTrimmed) return;
    const message = `the records ${at} to ${first - 1} of ${this.shownName} were trimmed before they were read`;
    throw new RaftKvError("STREAM_TRIMMED", message, { nextSeq: first });
  }

  progressed(): void {
    this.setbacks.passed();
    this.#stalled = null;
  }

  /** Waits before another try. @throws {RaftKvError} TIMEOUT: a reading that does not follow has stalled for its time. */
  async pause(): Promise<void> {
    const { follow, timeoutMs } = this.plan;
    this.#stalled ??= { tries: 0, sinceMs: performance.now() };
    if (!follow && performance.now() - this.#stalled.sinceMs > timeoutMs)
      throw new RaftKvError(
        "TIMEOUT",
        `no node had the next records of ${this.shownName} within ${timeoutMs} ms`,
      );
    this.#stalled.tries += 1;
    await delay(backoffMs(this.#stalled.tries - 1, AGAIN_MS), { signal: this.signal });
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
    // Nobody awaits a page that was read ahead when the reading ends before it.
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

/** Gives the number of the first record of a chunk, whose key was asked for as bytes. */
export function seqOf({ key }: Pick<KeyValue, "key">): number {
  const bytes = key as Uint8Array;
  let seq = 0;
  for (let at = bytes.length - CHUNK_KEY_BYTES + 1; at < bytes.length; at += 1)
    seq = seq * 10 + ((bytes[at] as number) - 0x30);
  return seq;
}

function chunksBehind(entries: readonly KeyValue[]): number {
  const bytes = entries.reduce((sum, { value }) => sum + value.length, 0);
  return Math.min(PAGE.chunksMax, Math.ceil((PAGE.bytes * entries.length) / bytes));
}
