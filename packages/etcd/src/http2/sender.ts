import type { ControlBudget } from "./control-budget.js";
import { ConnectionError, ERROR } from "./errors.js";
import type { FrameWriter } from "./frame-writer.js";
import { FIRST_WINDOW_BYTES, FLAG, FRAME, FRAME_BYTES_MAX, WINDOW_BYTES_MAX } from "./frames.js";
import type { Stream } from "./stream.js";

/** Above this much unsent output, data stays in the stream queues, where it can still be interleaved or dropped. */
export const SOCKET_BYTES_MAX = 512 * 1024;
/** `write` signals backpressure once a stream has this much queued. */
const QUEUE_BYTES_MAX = 64 * 1024;
/**
 * `ControlBudget` limits how many control frames a client may send. A client normally reacts to a DATA frame with two
 * window updates and a ping, so each DATA frame that we send adds those three to the budget, plus one spare.
 */
const CONTROL_FRAMES_FOR_DATA = 4;
/** A finished response adds two frames to the budget, as the client may still send a request frame and a reset. */
const CONTROL_FRAMES_FOR_END = 2;
/**
 * A DATA frame smaller than this adds nothing to the budget, unless the frame completes a write. Without this minimum,
 * a client could use a one-byte window to earn four control frames for every byte.
 */
const EARNING_BYTES_MIN = 1024;

/** A payload of this size is passed to the socket as it is. For a smaller one, a copy costs less. */
const UNCOPIED_BYTES_MIN = 8 * 1024;

/** Sends one connection's responses as fast as the client's windows and the socket allow (RFC 9113, 5.2). */
export class Sender {
  queuedBytes = 0;
  /** The bytes queued on streams whose response is complete. */
  endedBytes = 0;
  dataFrames = 0;
  readonly #writer: FrameWriter;
  readonly #budget: ControlBudget;
  readonly #onSent: (stream: Stream) => void;
  /** The streams that have queued data and may have window left, in round-robin order. */
  readonly #ready = new Set<Stream>();
  #connectionWindow = FIRST_WINDOW_BYTES;
  /** The initial window of every stream. A stream's current window is this plus its `sendCredit`. */
  #streamWindow = FIRST_WINDOW_BYTES;

  /** `onSent` is called when a stream's last frame has been written. */
  constructor(writer: FrameWriter, budget: ControlBudget, onSent: (stream: Stream) => void) {
    this.#writer = writer;
    this.#budget = budget;
    this.#onSent = onSent;
  }

  /** Sends what fits and queues the rest (a copy, if `isBorrowed`). Returns false to signal backpressure. */
  write(stream: Stream, bytes: Uint8Array, isBorrowed: boolean): boolean {
    const sent = stream.queue === null ? this.#send(stream, bytes, Infinity, isBorrowed) : 0;
    if (sent === bytes.length) return !stream.wantsDrain;
    const rest = bytes.subarray(sent);
    (stream.queue ??= []).push(isBorrowed ? new Uint8Array(rest) : rest);
    this.#countQueued(stream, rest.length);
    this.#ready.add(stream);
    if (stream.queuedBytes >= QUEUE_BYTES_MAX) stream.wantsDrain = true;
    return !stream.wantsDrain;
  }

  end(stream: Stream, trailers: Buffer): void {
    stream.trailers = trailers;
    this.endedBytes += stream.queuedBytes;
    if (stream.queue === null) this.#finish(stream, trailers);
  }

  forget(stream: Stream): void {
    if (stream.queue === null) return;
    this.#countQueued(stream, -stream.queuedBytes);
    stream.queue = null;
    this.#ready.delete(stream);
  }

  /** Enlarges the connection's send window. @throws {ConnectionError} */
  widen(bytes: number): void {
    this.#connectionWindow += bytes;
    if (this.#connectionWindow > WINDOW_BYTES_MAX) throw windowTooLarge();
  }

  /** Enlarges a stream's send window. Returns false if the window now exceeds the maximum. */
  widenStream(stream: Stream, bytes: number): boolean {
    stream.sendCredit += bytes;
    if (stream.queue !== null) this.#ready.add(stream);
    return this.#streamWindow + stream.sendCredit <= WINDOW_BYTES_MAX;
  }

  /** Applies the client's SETTINGS_INITIAL_WINDOW_SIZE. @throws {ConnectionError} */
  setStreamWindow(bytes: number, streams: Iterable<Stream>): void {
    if (bytes > WINDOW_BYTES_MAX) throw windowTooLarge();
    this.#streamWindow = bytes;
    for (const stream of streams) if (!this.widenStream(stream, 0)) throw windowTooLarge();
  }

  /**
   * Sends as much queued data as fits, one frame per stream in round-robin order. A stream that is added to the set
   * again comes up again in the same loop.
   */
  pump(): void {
    if (this.#ready.size === 0) return;
    for (const stream of this.#ready) {
      if (!this.#canWrite) return;
      this.#ready.delete(stream);
      if (this.#takeTurn(stream)) this.#ready.add(stream);
    }
  }

  get #canWrite(): boolean {
    return this.#connectionWindow > 0 && this.#writer.unsentBytes < SOCKET_BYTES_MAX;
  }

  /** Sends at most one frame, and returns whether the stream should stay in the ready set. */
  #takeTurn(stream: Stream): boolean {
    const queue = stream.queue as Uint8Array[];
    const first = queue[stream.queueAt] as Uint8Array;
    const sent = this.#send(stream, first, FRAME_BYTES_MAX, false);
    this.#countQueued(stream, -sent);
    if (sent < first.length) {
      queue[stream.queueAt] = first.subarray(sent);
      return sent > 0;
    }
    stream.queueAt += 1;
    // Sent buffers are removed only once they make up half of the queue, so that the cost per buffer stays constant.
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

  #send(stream: Stream, bytes: Uint8Array, bytesMax: number, isBorrowed: boolean): number {
    const to = Math.min(bytes.length, bytesMax, this.#streamWindow + stream.sendCredit);
    let at = 0;
    while (at < to && this.#canWrite) {
      const length = Math.min(to - at, FRAME_BYTES_MAX, this.#connectionWindow);
      const payload = length === bytes.length ? bytes : bytes.subarray(at, at + length);
      if (isBorrowed || length < UNCOPIED_BYTES_MIN) this.#writer.data(stream.id, payload);
      else this.#writer.uncopiedData(stream.id, payload);
      at += length;
      this.dataFrames += 1;
      this.#connectionWindow -= length;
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

  #countQueued(stream: Stream, bytes: number): void {
    stream.queuedBytes += bytes;
    this.queuedBytes += bytes;
    if (stream.trailers !== null) this.endedBytes += bytes;
  }
}

function windowTooLarge(): ConnectionError {
  return new ConnectionError(ERROR.flowControl, "a window is larger than 2^31 - 1");
}
