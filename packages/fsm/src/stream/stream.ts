import type { StreamInfo, StreamSettings } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { ChunkPlace } from "./chunk.js";
import {
  NO_FENCE,
  NO_STREAM_SETTINGS,
  readStreamSettings,
  writeStreamSettings,
} from "../command/stream-codec.js";

/** A look at the store pays for itself after some hundred appends. */
export const APPENDS_PER_LOOK = 1_024;

/** What a stream knows of itself. It changes in the same turn as its chunks (F7), and only after `Streams.changing`. */
export class Stream {
  /** Its id, from the counter of all streams. */
  readonly place: number;
  readonly name: Uint8Array;
  /** Taken from that counter anew whenever the settings change. */
  version: number;
  settings: StreamSettings = NO_STREAM_SETTINGS;
  fence: Uint8Array = NO_FENCE;
  /** Readers see nothing below this number. */
  first: number;
  /** The chunk that holds `first`; the same as `tail` while the stream is empty. */
  head: ChunkPlace;
  /** The number of the next record. */
  next = 0;
  /** The rest of `tail` is kept in fields. Among many streams an object for each append would live until V8 has moved it twice. */
  #offset = 0;
  #ordinal = 0;
  #timestampMs = 0;
  /** No chunk is left below this number. */
  sweptSeq: number;
  /** So many chunks were deleted. */
  swept = 0;
  /** The cluster's time when it was created, or last became empty. */
  emptySinceMs = 0;
  /** It is gone for clients, and keeps its name until its chunks are gone too. */
  isDeleting = false;
  /**
   * The store knows of no key from the tail on, not even of a deletion that an earlier stream of this name has left. So a chunk is put
   * without a search for the version before it. This is the replica's own knowledge, and changes nothing but the cost (F1).
   */
  isBlankAhead = false;
  /** So many single appends do without that knowledge before the store is asked. */
  appendsUntilLook = APPENDS_PER_LOOK;

  constructor(id: number, name: Uint8Array, startSeq: number) {
    this.place = id;
    this.name = Uint8Array.from(name);
    this.version = id;
    this.first = startSeq;
    this.tail = startOf(startSeq);
    this.head = this.tail;
    this.sweptSeq = startSeq;
  }

  /** Where the next chunk goes. */
  get tail(): ChunkPlace {
    return { seq: this.next, offset: this.#offset, ordinal: this.#ordinal, timestampMs: this.#timestampMs };
  }

  set tail({ seq, offset, ordinal, timestampMs }: ChunkPlace) {
    this.next = seq;
    this.#offset = offset;
    this.#ordinal = ordinal;
    this.#timestampMs = timestampMs;
  }

  get isEmpty(): boolean {
    return this.first === this.next;
  }

  /** Chunks that are trimmed and not deleted yet. */
  get chunksWaiting(): number {
    return this.head.ordinal - this.swept;
  }

  get info(): StreamInfo {
    const { name, fence, first, head, tail } = this;
    return {
      name,
      fence,
      ...this.settings,
      id: this.place,
      first,
      next: tail.seq,
      bytes: tail.offset - head.offset,
      firstTimestampMs: this.isEmpty ? 0 : head.timestampMs,
      lastTimestampMs: tail.timestampMs,
    };
  }

  /** Whether it is to delete itself at this time of the cluster. */
  isAbandoned(nowMs: number): boolean {
    const { deleteEmptyMs } = this.settings;
    return deleteEmptyMs !== 0 && this.isEmpty && nowMs - this.emptySinceMs >= deleteEmptyMs;
  }
}

export function startOf(seq: number): ChunkPlace {
  return { seq, offset: 0, ordinal: 0, timestampMs: 0 };
}

export function writeStream(writer: ByteWriter, stream: Stream): void {
  writer.varint(stream.place);
  writer.blob(stream.name);
  writer.varint(stream.first);
  writer.varint(stream.version);
  writeStreamSettings(writer, stream.settings);
  writer.blob(stream.fence);
  writePlace(writer, stream.head);
  writePlace(writer, stream.tail);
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
  stream.head = readPlace(reader);
  stream.tail = readPlace(reader);
  stream.sweptSeq = reader.varint();
  stream.swept = reader.varint();
  stream.emptySinceMs = reader.varint();
  stream.isDeleting = reader.byte() !== 0;
  return stream;
}

function writePlace(writer: ByteWriter, { seq, offset, ordinal, timestampMs }: ChunkPlace): void {
  writer.varint(seq);
  writer.varint(offset);
  writer.varint(ordinal);
  writer.varint(timestampMs);
}

function readPlace(reader: ByteReader): ChunkPlace {
  return {
    seq: reader.varint(),
    offset: reader.varint(),
    ordinal: reader.varint(),
    timestampMs: reader.varint(),
  };
}
