import type { StreamInfo, StreamSeek } from "@raftkv/protocol/model";
import type { Store } from "@raftkv/store";
import type { StreamUpkeep } from "../command/command.js";
import { NO_STREAM_SETTINGS } from "../command/stream-codec.js";
import { chunkHolding, firstChunkWhere } from "./seek.js";
import type { ChunkSource, ChunkSpan } from "./seek.js";
import type { Stream } from "./stream.js";
import type { Streams, StreamsQuery } from "./streams.js";

export interface SoughtChunk {
  /** The revision at which `stream` was read. */
  readonly revision: number;
  readonly stream: StreamInfo | null;
  /** The chunk's first sequence number, or the stream's next sequence number if no chunk matches. */
  readonly chunk: number;
}

/**
 * Answers read-only stream queries for clients and the leader. They may run while entries are being applied.
 *
 * A chunk holds the records of one append. A stream's `head` is its first visible chunk, and its `tail` is the position
 * of the next one. A position's `offset` counts the bytes before it, and its `ordinal` the chunks.
 */
export class StreamReads {
  readonly #streams: Streams;
  readonly #store: Store;

  constructor(streams: Streams, store: Store) {
    this.#streams = streams;
    this.#store = store;
  }

  /** Includes streams that are being deleted. */
  get count(): number {
    return this.#streams.size;
  }

  /** Counts the chunks that are trimmed but not deleted yet. */
  get chunksWaiting(): number {
    let chunks = 0;
    for (const stream of this.#streams.all()) chunks += stream.chunksWaiting;
    return chunks;
  }

  get bytes(): number {
    let bytes = 0;
    for (const { head, tail } of this.#streams.all()) bytes += tail.offset - head.offset;
    return bytes;
  }

  /** The number of records that this replica has appended since it was opened. */
  get appended(): number {
    return this.#streams.appended;
  }

  has(name: Uint8Array): boolean {
    return this.#streams.find(name) !== null;
  }

  list(query: StreamsQuery): ReturnType<Streams["list"]> {
    return this.#streams.list(query);
  }

  info(name: Uint8Array): StreamInfo | null {
    return this.#streams.find(name)?.info ?? null;
  }

  /** Finds a chunk (the records of one append) by sequence number or by time, at the current revision. */
  async seek(name: Uint8Array, { by, at }: StreamSeek): Promise<SoughtChunk> {
    const { revision } = this.#store;
    const stream = this.#streams.find(name);
    if (stream === null || stream.isDeleting) return { revision, stream: null, chunk: 0 };
    const { info } = stream;
    const { seq } = await this.#withPinnedRevision(stream, async (source, span) => {
      if (by === "seq") return chunkHolding(source, span, at);
      if (at > span.tail.timestampMs) return span.tail;
      return firstChunkWhere(source, span, ({ timestampMs }) => timestampMs >= at);
    });
    return { revision, stream: info, chunk: seq };
  }

  /** Returns the names of the streams that need trimming or deleting at cluster time `nowMs`. */
  needingUpkeep(nowMs: number): Uint8Array[] {
    const names: Uint8Array[] = [];
    for (const stream of this.#streams.all()) if (needsUpkeep(stream, nowMs)) names.push(stream.name);
    return names;
  }

  /** Returns the command that deletes more of a stream's trimmed chunks, or null if none are left. */
  sweep(name: Uint8Array, nowMs: number): StreamUpkeep | null {
    const stream = this.#streams.find(name);
    if (stream === null || stream.chunksWaiting === 0) return null;
    return { kind: "streamUpkeep", name, version: stream.version, seq: 0, nowMs };
  }

  /** Computes the trim point on the leader, so that replicas need not search. Returns null if nothing is due. */
  async upkeep(name: Uint8Array, nowMs: number): Promise<StreamUpkeep | null> {
    const stream = this.#streams.find(name);
    if (stream === null || !needsUpkeep(stream, nowMs)) return null;
    const { version, settings } = stream;
    const { keepMs, keepBytes, keepRecords } = settings;
    const seq = await this.#withPinnedRevision(stream, async (source, span) => {
      const { tail } = span;
      const oldestMs = keepMs === 0 ? 0 : nowMs - keepMs;
      if (tail.timestampMs < oldestMs) return tail.seq;
      const offsetMin = keepBytes === 0 ? 0 : tail.offset - keepBytes;
      // `keepBytes` never trims the newest chunk, even if that chunk alone exceeds it.
      const firstKeptChunk = await firstChunkWhere(
        source,
        span,
        ({ timestampMs, offset, ordinal }) =>
          timestampMs >= oldestMs && (offset >= offsetMin || ordinal === tail.ordinal - 1),
      );
      return Math.max(firstKeptChunk.seq, keepRecords === 0 ? 0 : tail.seq - keepRecords);
    });
    return { kind: "streamUpkeep", name, version, seq, nowMs };
  }

  async #withPinnedRevision<Result>(
    { name, head, tail }: Stream,
    read: (source: ChunkSource, span: ChunkSpan) => Promise<Result>,
  ): Promise<Result> {
    const pinnedRevision = this.#store.hold(this.#store.revision);
    try {
      return await read(pinnedRevision, { name, head, tail });
    } finally {
      pinnedRevision.release();
    }
  }
}

function needsUpkeep(stream: Stream, nowMs: number): boolean {
  if (stream.chunksWaiting > 0) return true;
  if (stream.isEmpty) return stream.isAbandoned(nowMs);
  const { settings } = stream;
  if (settings === NO_STREAM_SETTINGS) return false;
  const { first, head, tail } = stream;
  const { keepMs, keepBytes, keepRecords } = settings;
  return (
    (keepMs !== 0 && head.timestampMs < nowMs - keepMs) ||
    (keepRecords !== 0 && tail.seq - first > keepRecords) ||
    (keepBytes !== 0 && tail.offset - head.offset > keepBytes && tail.ordinal - head.ordinal > 1)
  );
}
