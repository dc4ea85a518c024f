import { closeWithTest, standIn } from "@raftkv/kit";
import {
  CHUNK_HEAD_BYTES,
  DEFAULT_LIMITS,
  Op,
  RaftKvError,
  chunkKey,
  decodeClientFrame,
  encodeRecords,
  encodeRequests,
} from "@raftkv/protocol";
import type { ErrorCode, RangeRequest, StreamSeek } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import type { Call } from "../../dist/calls/call.js";
import type { StreamContext } from "../../dist/reading/stream-context.js";
import type { WatchFeed } from "../../dist/watch/watch-feed.js";

/** The size of every record's body. */
export const BODY_BYTES = 10;

/** The key that holds the records [first, next) of one append. */
interface Chunk {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly modRevision: number;
  readonly first: number;
  readonly next: number;
  readonly timestampMs: number;
}

function encodeChunk(count: number, timestampMs: number): Buffer {
  const head = Buffer.alloc(CHUNK_HEAD_BYTES);
  const format = 1;
  const countAt = head.writeUInt8(format);
  const timestampAt = head.writeUInt32LE(count, countAt);
  head.writeUIntLE(timestampMs, timestampAt, 6);
  const records = Array.from({ length: count }, () => ({ body: Buffer.alloc(BODY_BYTES), headers: [] }));
  return Buffer.concat([head, encodeRecords(records)]);
}

/** One stream in memory, with the `context` through which a reader sends requests about it and watches it. */
export class FakeStream {
  readonly name = Buffer.from("s");
  /** Aborting this closes the client. */
  readonly client = new AbortController();
  readonly context: StreamContext;
  /** The revision at which each watch so far has started. */
  readonly watchedFrom: number[] = [];
  revision = 1;
  requestCount = 0;
  /** Runs once, just before the next page of chunks is read. */
  beforeNextPage: (() => void) | null = null;
  readonly #feeds = new Set<WatchFeed>();
  /** Null while the stream does not exist. */
  #id: number | null = null;
  #chunks: Chunk[] = [];
  #next = 0;

  /** Begins with one append for each number of records. Without any, the stream does not exist. */
  constructor(...counts: number[]) {
    const watches = {
      add: (feed: WatchFeed) => {
        this.watchedFrom.push(feed.nextRevision);
        this.#feeds.add(feed);
      },
      end: (feed: WatchFeed, error: unknown) => {
        this.#feeds.delete(feed);
        feed.end(error);
      },
      consumed() {},
    };
    const submit = (call: Call, _timeoutMs: number, signal: AbortSignal) => this.#answer(call, signal);
    this.context = standIn({ requests: { submit }, watches, namespace: null, closed: this.client.signal });
    closeWithTest({ close: () => this.client.abort() });
    for (const count of counts) this.append(count);
  }

  /** Creates the stream if necessary. With `isWatched: false`, watches miss the append. */
  append(count: number, { timestampMs = 0, isWatched = true } = {}): void {
    this.revision += 1;
    this.#id ??= this.revision;
    const first = this.#next;
    this.#next += count;
    const key = chunkKey(this.name, first);
    const value = encodeChunk(count, timestampMs);
    const kv = { key, value, modRevision: this.revision, first, next: this.#next, timestampMs };
    this.#chunks.push(kv);
    if (isWatched) this.#announce([{ key, kv }]);
  }

  /** Removes the chunks below `seq`. */
  trim(seq: number): void {
    this.revision += 1;
    const trimmed = this.#chunks.filter(({ next }) => next <= seq);
    this.#chunks = this.#chunks.slice(trimmed.length);
    if (trimmed.length > 0) this.#announce(trimmed.map(({ key }) => ({ key, kv: null })));
  }

  /** A later append creates a new stream, which continues the sequence numbers of this one. */
  delete(): void {
    this.trim(Infinity);
    this.#id = null;
  }

  failNextPage(code: ErrorCode): void {
    this.beforeNextPage = () => {
      throw new RaftKvError(code, code);
    };
  }

  #announce(changes: readonly { key: Buffer; kv: Chunk | null }[]): void {
    const { revision } = this;
    const events = changes.map((change) => ({ ...change, revision, previous: null }));
    const batch = { revision, moreOfRevision: false, transactions: () => [events] };
    for (const feed of this.#feeds) feed.add(batch as never);
  }

  async #answer(call: Call, signal: AbortSignal): Promise<object> {
    this.requestCount += 1;
    await nextTurn();
    signal.throwIfAborted();
    const frame = encodeRequests([call.toWire(2, 1_000, 0)], null);
    const request: unknown = decodeClientFrame(Buffer.from(frame), DEFAULT_LIMITS).requests[0];
    if (call.op === Op.range) return this.#page(request as RangeRequest);
    return this.#info((request as { seek: StreamSeek | null }).seek);
  }

  #info(seek: StreamSeek | null): object {
    const next = this.#next;
    const stream = this.#id === null ? null : { id: this.#id, first: this.#chunks[0]?.first ?? next, next };
    const sought = this.#chunks.find((chunk) =>
      seek?.by === "time" ? chunk.timestampMs >= seek.at : chunk.next > (seek?.at ?? 0),
    );
    return { revision: this.revision, stream, chunk: sought?.first ?? next };
  }

  #page({ limit, order, range }: RangeRequest): object {
    const interruption = this.beforeNextPage;
    this.beforeNextPage = null;
    interruption?.();
    const { start, end } = range;
    const found = this.#chunks.filter(
      ({ key }) => key.compare(start) >= 0 && (end === null || key.compare(end) < 0),
    );
    if (order === "descending") found.reverse();
    return { revision: this.revision, entries: found.slice(0, limit), more: found.length > limit };
  }
}
