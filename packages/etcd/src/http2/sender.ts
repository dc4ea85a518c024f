import type { ControlBudget } from "./control-budget.js";
import { ConnectionError, ERROR } from "./errors.js";
import type { FrameWriter } from "./frame-writer.js";
import { FIRST_WINDOW_BYTES, FLAG, FRAME, FRAME_BYTES_MAX, WINDOW_BYTES_MAX } from "./frames.js";
import type { Stream } from "./stream.js";

/** No more data is framed while so much waits for the socket. It stays with its streams, which take turns and can be reset. */
export const SOCKET_BYTES_MAX = 512 * 1024;
/** A stream with so much queued should wait. */
const QUEUE_BYTES_MAX = 64 * 1024;
/** Two window updates and a ping, and one to spare. */
const CONTROL_FRAMES_FOR_DATA = 4;
/** The rest of a request that was answered early, and the client's reset of it. */
const CONTROL_FRAMES_FOR_END = 2;
/** A smaller part of a message earns the client nothing, or a window of one byte would pay for its own updates. */
const EARNING_BYTES_MIN = 1024;

/** Sends the responses of one connection as far as the client's windows and the socket allow (RFC 9113, 5.2). */
export class Sender {
  /** Of all streams. */
  queuedBytes = 0;
  /** Of the streams whose response is complete. */
  endedBytes = 0;
  /** Since the connection began. */
  dataFrames = 0;
  readonly #writer: FrameWriter;
  readonly #budget: ControlBudget;
  readonly #onSent: (stream: Stream) => void;
  /** Streams with queued data and perhaps a window of their own, in the order of their turns. */
  readonly #ready = new Set<Stream>();
  #window = FIRST_WINDOW_BYTES;
  #streamWindow = FIRST_WINDOW_BYTES;

  /** `onSent`: a stream's trailers have left. */
  constructor(writer: FrameWriter, budget: ControlBudget, onSent: (stream: Stream) => void) {
    this.#writer = writer;
    this.#budget = budget;
    this.#onSent = onSent;
  }

  /** What cannot leave now is queued: as a copy if the bytes are `borrowed`. False: the next should wait for `onWritable`. */
  write(stream: Stream, bytes: Uint8Array, isBorrowed: boolean): boolean {
    const sent = stream.queue === null ? this.#send(stream, bytes, Infinity) : 0;
    if (sent === bytes.length) return !stream.wantsDrain;
    const rest = bytes.subarray(sent);
    (stream.queue ??= []).push(isBorrowed ? new Uint8Array(rest) : rest);
    this.#count(stream, rest.length);
    this.#ready.add(stream);
    if (stream.queuedBytes >= QUEUE_BYTES_MAX) stream.wantsDrain = true;
    return !stream.wantsDrain;
  }

  end(stream: Stream, trailers: Buffer): void {
    stream.trailers = trailers;
    this.endedBytes += stream.queuedBytes;
    if (stream.queue === null) this.#finish(stream, trailers);
  }

  /** The stream has closed. */
  forget(stream: Stream): void {
    if (stream.queue === null) return;
    this.#count(stream, -stream.queuedBytes);
    stream.queue = null;
    this.#ready.delete(stream);
  }

  /** @throws {ConnectionError} */
  widen(bytes: number): void {
    this.#window += bytes;
    if (this.#window > WINDOW_BYTES_MAX) throw windowTooLarge();
  }

  /** False: the window has become too large. */
  widenStream(stream: Stream, bytes: number): boolean {
    stream.sendCredit += bytes;
    if (stream.queue !== null) this.#ready.add(stream);
    return this.#streamWindow + stream.sendCredit <= WINDOW_BYTES_MAX;
  }

  /** @throws {ConnectionError} */
  setStreamWindow(bytes: number, streams: Iterable<Stream>): void {
    if (bytes > WINDOW_BYTES_MAX) throw windowTooLarge();
    this.#streamWindow = bytes;
    for (const stream of streams) if (!this.widenStream(stream, 0)) throw windowTooLarge();
  }

  /** Sends what has room now, a frame of each stream in turn. */
  pump(): void {
    if (this.#ready.size === 0) return;
    for (const stream of this.#ready) {
      if (!this.#hasRoom) return;
      this.#ready.delete(stream);
      if (this.#takeTurn(stream)) this.#ready.add(stream);
    }
  }

  get #hasRoom(): boolean {
    return this.#window > 0 && this.#writer.unsentBytes < SOCKET_BYTES_MAX;
  }

  /** Whether the stream wants another turn. */
  #takeTurn(stream: Stream): boolean {
    const queue = stream.queue as Uint8Array[];
    const first = queue[stream.queueAt] as Uint8Array;
    const sent = this.#send(stream, first, FRAME_BYTES_MAX);
    this.#count(stream, -sent);
    if (sent < first.length) {
      queue[stream.queueAt] = first.subarray(sent);
      return sent > 0;
    }
    stream.queueAt += 1;
    if (2 * stream.queueAt >= queue.length) {
      queue.splice(0, stream.queueAt);
      stream.queueAt = 0;
    }
    if (queue.length > 0) return true;
    stream.queue = null;
    if (stream.trailers !== null) this.#finish(stream, stream.trailers);
    else if (stream.wantsDrain) {
      stream.wantsDrain = false;
      stream.listener?.onWritable();
    }
    return false;
  }

  /** Returns how many bytes were framed. */
  #send(stream: Stream, bytes: Uint8Array, bytesMax: number): number {
    const to = Math.min(bytes.length, bytesMax, this.#streamWindow + stream.sendCredit);
    let at = 0;
    while (at < to && this.#hasRoom) {
      const length = Math.min(to - at, FRAME_BYTES_MAX, this.#window);
      this.#writer.frame(
        FRAME.data,
        0,
        stream.id,
        length === bytes.length ? bytes : bytes.subarray(at, at + length),
      );
      at += length;
      this.dataFrames += 1;
      this.#window -= length;
      if (length >= EARNING_BYTES_MIN || at === bytes.length) this.#budget.earn(CONTROL_FRAMES_FOR_DATA);
    }
    stream.sendCredit -= at;
    return at;
  }

  #finish(stream: Stream, trailers: Buffer): void {
    if (trailers.length > 0) this.#writer.headers(stream.id, trailers, true);
    else this.#writer.frame(FRAME.data, FLAG.endStream, stream.id, trailers);
    this.#budget.earn(CONTROL_FRAMES_FOR_END);
    this.#onSent(stream);
  }

  #count(stream: Stream, bytes: number): void {
    stream.queuedBytes += bytes;
    this.queuedBytes += bytes;
    if (stream.trailers !== null) this.endedBytes += bytes;
  }
}

function windowTooLarge(): ConnectionError {
  return new ConnectionError(ERROR.flowControl, "a window is larger than 2^31 - 1");
}
