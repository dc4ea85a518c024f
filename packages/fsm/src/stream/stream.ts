import { tunable } from "@raftkv/base";
import type { StreamInfo, StreamSettings } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { ChunkPosition } from "./chunk.js";
import {
  NO_FENCE,
  NO_STREAM_SETTINGS,
  readStreamSettings,
  writeStreamSettings,
} from "../command/stream-codec.js";

/** Refreshing `Stream.isBlankAhead` is expensive, so it is done only once per this many appends. */
export const APPENDS_PER_LOOK = tunable(1_024, [1, 4]);

/**
 * A stream's metadata. The records themselves are stored in chunks, one key per append, and the metadata changes
 * atomically with the chunks (F7). Call `Streams.changing` before any change.
 */
export class Stream {
  /** The stream's id, taken from `Streams.nextVersion`. */
  readonly serial: number;
  readonly name: Uint8Array;
  /** A new value is taken from `Streams.nextVersion` whenever the settings change. */
  version: number;
  settings: StreamSettings = NO_STREAM_SETTINGS;
  /** The fencing token against which appends are checked. It is empty if none is set. */
  fence: Uint8Array = NO_FENCE;
  /** The first sequence number that readers can see. */
  first: number;
  /** The chunk that contains `first`. It equals `tail` while the stream is empty. */
  head: ChunkPosition;
  /** The sequence number of the next record. */
  next = 0;
  /** These three fields and `next` make up `tail`. They are separate numbers so that no object is kept per append. */
  #offset = 0;
  #ordinal = 0;
  #timestampMs = 0;
  /** All chunks below this sequence number have been deleted. */
  sweptSeq: number;
  /** The number of deleted chunks. */
  swept = 0;
  /** The cluster time at which the stream was created or last became empty. */
  emptySinceMs = 0;
  /** Clients see the stream as deleted, but its name stays reserved until all its chunks are deleted. */
  isDeleting = false;
  /**
   * Whether the store has no keys from the tail on, not even tombstones of an earlier stream with this name. If so, a
   * chunk is written without looking up its previous version. The flag is not replicated and only affects speed (F1).
   */
  isBlankAhead = false;
  /** The number of standalone appends until `lookAhead` refreshes `isBlankAhead`. */
  appendsUntilLook = APPENDS_PER_LOOK;

  constructor(id: number, name: Uint8Array, startSeq: number) {
    this.serial = id;
    this.name = Uint8Array.from(name);
    this.version = id;
    this.first = startSeq;
    this.tail = startOf(startSeq);
    this.head = this.tail;
    this.sweptSeq = startSeq;
  }

  /** The position of the next chunk. `offset` counts the bytes of all earlier records, and `ordinal` their chunks. */
  get tail(): ChunkPosition {
    return { seq: this.next, offset: this.#offset, ordinal: this.#ordinal, timestampMs: this.#timestampMs };
  }

  set tail({ seq, offset, ordinal, timestampMs }: ChunkPosition) {
    this.next = seq;
    this.#offset = offset;
    this.#ordinal = ordinal;
    this.#timestampMs = timestampMs;
  }

  get isEmpty(): boolean {
    return this.first === this.next;
  }

  /** The number of chunks that are trimmed but not yet deleted. */
  get chunksWaiting(): number {
    return this.head.ordinal - this.swept;
  }

  get info(): StreamInfo {
    const { name, fence, first, head, tail } = this;
    return {
      name,
      fence,
      ...this.settings,
      id: this.serial,
      first,
      next: tail.seq,
      bytes: tail.offset - head.offset,
      firstTimestampMs: this.isEmpty ? 0 : head.timestampMs,
      lastTimestampMs: tail.timestampMs,
    };
  }

  /** Whether the stream has been empty for `deleteEmptyMs` at cluster time `nowMs`. */
  isAbandoned(nowMs: number): boolean {
    const { deleteEmptyMs } = this.settings;
    return deleteEmptyMs !== 0 && this.isEmpty && nowMs - this.emptySinceMs >= deleteEmptyMs;
  }
}

export function startOf(seq: number): ChunkPosition {
  return { seq, offset: 0, ordinal: 0, timestampMs: 0 };
}

export function writeStream(writer: ByteWriter, stream: Stream): void {
  writer.varint(stream.serial);
  writer.blob(stream.name);
  writer.varint(stream.first);
  writer.varint(stream.version);
  writeStreamSettings(writer, stream.settings);
  writer.blob(stream.fence);
  writePosition(writer, stream.head);
  writePosition(writer, stream.tail);
  writer.varint(stream.sweptSeq);
  writer.varint(stream.swept);
  writer.varint(stream.emptySinceMs);
  writer.byte(stream.isDeleting ? 1 : 0);
}

export function readStream(reader: ByteReader): Stream {
  const stream = new Stream(reader.varint(), reader.blob(), reader.varint());
  stream.version = reader.varint();
  stream.settings = { ...NO_STREAM_SETTINGS, ...readStreamSettings(reader) };
  const fence = reader.blob();
  if (fence.length > 0) stream.fence = Uint8Array.from(fence);
  stream.head = readPosition(reader);
  stream.tail = readPosition(reader);
  stream.sweptSeq = reader.varint();
  stream.swept = reader.varint();
  stream.emptySinceMs = reader.varint();
  stream.isDeleting = reader.byte() !== 0;
  return stream;
}

function writePosition(writer: ByteWriter, { seq, offset, ordinal, timestampMs }: ChunkPosition): void {
  writer.varint(seq);
  writer.varint(offset);
  writer.varint(ordinal);
  writer.varint(timestampMs);
}

function readPosition(reader: ByteReader): ChunkPosition {
  return {
    seq: reader.varint(),
    offset: reader.varint(),
    ordinal: reader.varint(),
    timestampMs: reader.varint(),
  };
}
