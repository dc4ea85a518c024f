import type { Writable } from "node:stream";
import { FLAG, FRAME, FRAME_BYTES_MAX, FRAME_HEAD_BYTES, SETTING_BYTES } from "./frames.js";
import { NO_TABLE } from "./header-encoder.js";

const NOTHING = Buffer.alloc(0);
const BUFFER_BYTES_MIN = 256;
/** This much is written at once, so that the client works on the first of many events while the rest are made. */
const BUFFER_BYTES_MAX = 32 * 1024;

export interface FrameWriterEvents {
  /** Called when the first frame since the last `flush` is buffered. */
  onDirty(): void;
  /** Called when the kernel has accepted the bytes of a `flush`. */
  onWritten(): void;
}

/** Buffers frames so that an event-loop turn usually needs only one write. An idle writer holds no buffer. */
export class FrameWriter {
  /** After the client sets its header table size, the next header block must announce our size (RFC 7541, 4.2). */
  mustSendTableSize = false;
  readonly #socket: Writable;
  readonly #events: FrameWriterEvents;
  #fullBuffers: Uint8Array[] = [];
  #fullBuffersBytes = 0;
  /** The bytes that were written into own buffers since the last `flush`. */
  #copiedBytes = 0;
  #buffer = NOTHING;
  #at = 0;
  /** The stream and the offset of the last frame, if `data` may extend it. Otherwise the stream is 0. */
  #dataStreamId = 0;
  #dataAt = 0;
  #nextBufferBytes = BUFFER_BYTES_MIN;
  readonly #written = (): void => this.#events.onWritten();

  constructor(socket: Writable, events: FrameWriterEvents) {
    this.#socket = socket;
    this.#events = events;
  }

  get unsentBytes(): number {
    return this.#fullBuffersBytes + this.#at + this.#socket.writableLength;
  }

  frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const at = this.#begin(type, flags, streamId, payload.length);
    this.#buffer.set(payload, at);
  }

  /** Copies a stream's data. It extends that stream's frame if that is the last, as a client pays for each frame. */
  data(streamId: number, payload: Uint8Array): void {
    const buffer = this.#buffer;
    const end = this.#at + payload.length;
    const length = end - this.#dataAt - FRAME_HEAD_BYTES;
    if (streamId === this.#dataStreamId && end <= buffer.length && length <= FRAME_BYTES_MAX) {
      buffer.writeUInt32BE((length << 8) | FRAME.data, this.#dataAt);
      buffer.set(payload, this.#at);
      this.#at = end;
      this.#copiedBytes += payload.length;
      return;
    }
    this.frame(FRAME.data, 0, streamId, payload);
    this.#dataStreamId = streamId;
    this.#dataAt = this.#at - payload.length - FRAME_HEAD_BYTES;
  }

  /** Writes a DATA frame whose payload the caller will not change. */
  uncopiedData(streamId: number, payload: Uint8Array): void {
    const at = this.#begin(FRAME.data, 0, streamId, payload.length, 0);
    this.#fullBuffers.push(this.#buffer.subarray(0, at), payload);
    this.#fullBuffersBytes += at + payload.length;
    this.#buffer = this.#buffer.subarray(at);
    this.#at = 0;
  }

  /** Writes a frame whose payload is one 32-bit number. */
  word(type: number, streamId: number, value: number): void {
    const at = this.#begin(type, 0, streamId, 4);
    this.#buffer.writeUInt32BE(value, at);
  }

  headers(streamId: number, headers: Buffer, isEnd: boolean): void {
    let block = this.mustSendTableSize ? Buffer.concat([NO_TABLE, headers]) : headers;
    this.mustSendTableSize = false;
    let type: number = FRAME.headers;
    let flags = isEnd ? FLAG.endStream : 0;
    while (block.length > FRAME_BYTES_MAX) {
      this.frame(type, flags, streamId, block.subarray(0, FRAME_BYTES_MAX));
      block = block.subarray(FRAME_BYTES_MAX);
      type = FRAME.continuation;
      flags = 0;
    }
    this.frame(type, flags | FLAG.endHeaders, streamId, block);
  }

  settings(settings: readonly (readonly [id: number, value: number])[]): void {
    let at = this.#begin(FRAME.settings, 0, 0, settings.length * SETTING_BYTES);
    for (const [id, value] of settings)
      at = this.#buffer.writeUInt32BE(value, this.#buffer.writeUInt16BE(id, at));
  }

  goAway(lastStreamId: number, code: number, why: string): void {
    const at = this.#begin(FRAME.goAway, 0, 0, 8 + why.length);
    this.#buffer.writeUInt32BE(lastStreamId, at);
    this.#buffer.writeUInt32BE(code, at + 4);
    this.#buffer.write(why, at + 8, "latin1");
  }

  flush(): void {
    const buffers = this.#fullBuffers;
    const last = this.#at === 0 ? buffers.pop() : this.#buffer.subarray(0, this.#at);
    if (last === undefined) return;
    this.#nextBufferBytes = Math.min(BUFFER_BYTES_MAX, BUFFER_BYTES_MIN + this.#copiedBytes);
    this.#buffer = NOTHING;
    this.#at = 0;
    this.#fullBuffersBytes = 0;
    this.#copiedBytes = 0;
    this.#dataStreamId = 0;
    if (buffers.length > 0) this.#fullBuffers = [];
    const socket = this.#socket;
    if (!socket.writable) return;
    socket.cork();
    for (const buffer of buffers) socket.write(buffer);
    socket.write(last, this.#written);
    socket.uncork();
  }

  /** Writes a frame header, reserves `reserved` bytes after it, and returns their offset. */
  #begin(type: number, flags: number, streamId: number, length: number, reserved = length): number {
    const bytes = FRAME_HEAD_BYTES + reserved;
    this.#dataStreamId = 0;
    if (bytes > this.#buffer.length - this.#at) this.#nextBuffer(bytes);
    const at = this.#at;
    this.#buffer.writeUInt32BE((length << 8) | type, at);
    this.#buffer[at + 4] = flags;
    this.#buffer.writeUInt32BE(streamId, at + 5);
    this.#at += bytes;
    this.#copiedBytes += bytes;
    return at + FRAME_HEAD_BYTES;
  }

  #nextBuffer(bytes: number): void {
    if (this.#copiedBytes + bytes > BUFFER_BYTES_MAX) this.flush();
    if (this.#copiedBytes === 0) this.#events.onDirty();
    else if (this.#at > 0) this.#fullBuffers.push(this.#buffer.subarray(0, this.#at));
    this.#fullBuffersBytes += this.#at;
    this.#buffer = Buffer.allocUnsafe(Math.max(bytes, this.#nextBufferBytes));
    this.#nextBufferBytes = Math.min(BUFFER_BYTES_MAX, 2 * this.#buffer.length);
    this.#at = 0;
  }
}
