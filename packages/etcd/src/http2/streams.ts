import { ByNumber } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { ControlBudget } from "./control-budget.js";
import { ConnectionError, ERROR } from "./errors.js";
import type { FrameWriter } from "./frame-writer.js";
import { FIRST_WINDOW_BYTES, FLAG, FRAME, SETTING, stripPadding } from "./frames.js";
import type { Frame } from "./frames.js";
import type { HeaderField } from "./header-field.js";
import { areTrailers, requestHeadOf } from "./request-head.js";
import type { RequestHead } from "./request-head.js";
import { Roster } from "./roster.js";
import { Sender } from "./sender.js";
import { Stream } from "./stream.js";
import type { StreamListener } from "./stream.js";

const NOTHING = Buffer.alloc(0);

/** The number of open streams across all connections of a server. */
export interface StreamCount {
  open: number;
}

export interface StreamsOptions {
  readonly count: StreamCount;
  readonly writer: FrameWriter;
  /** Limits the frames that do no useful work. `spend` throws `ConnectionError` once a client has sent too many. */
  readonly budget: ControlBudget;
  readonly streamsMax: number;
  readonly windowBytes: number;
  readonly onRequest: (stream: Stream, head: RequestHead) => StreamListener | null;
}

/**
 * Manages the lifecycle of one connection's streams (RFC 9113, 5.1). The frame handlers throw `ConnectionError` for an
 * error of the connection. An error of one stream only resets that stream, through `#fault` or `#refuse`.
 *
 * It also keeps the streams' receive windows, while `sender` keeps the send windows. A new stream starts with the usual
 * window, `options.windowBytes`, until `widen` or `resize` announces another in SETTINGS. A larger window takes effect
 * at once, and a smaller one only when the client has acknowledged all our SETTINGS.
 */
export class Streams {
  readonly sender: Sender;
  /** The highest stream ID that the client has used. */
  lastId = 0;
  /** True after GOAWAY has been sent. New streams are then refused. */
  isDraining = false;
  /** The time that the client took to acknowledge our first SETTINGS, or 0 until it has. */
  roundTripMs = 0;
  readonly #openedAtMs = performance.now();
  readonly #options: StreamsOptions;
  readonly #writer: FrameWriter;
  readonly #openById = new ByNumber<Stream>();
  /** The same streams as in `#openById`, for iteration. */
  readonly #roster = new Roster<Stream>();
  /** The highest stream ID that we have reset. Frames that were in flight may still arrive for IDs up to this one. */
  #lastResetId = 0;
  /** Whether the client has left out an ID. A lower ID may then name a stream that was never open. */
  #hasSkippedIds = false;
  /**
   * The bytes by which the client may exceed a stream's window. Until the client acknowledges our SETTINGS, it may
   * still assume the protocol's default window, which can be larger than ours.
   */
  #windowSlackBytes: number;
  /** The receive window of a new stream. */
  #windowBytes: number;
  /** It starts at 1, because the connection sends SETTINGS as its first frame. */
  #unacknowledgedSettings = 1;
  /** The window in our latest SETTINGS. */
  #announcedBytes: number;

  constructor(options: StreamsOptions) {
    this.#options = options;
    this.#writer = options.writer;
    this.#windowBytes = options.windowBytes;
    this.#announcedBytes = options.windowBytes;
    this.#windowSlackBytes = Math.max(0, FIRST_WINDOW_BYTES - options.windowBytes);
    this.sender = new Sender(options.writer, options.budget, (stream) => this.#responseSent(stream));
  }

  get size(): number {
    return this.#openById.size;
  }

  get isWide(): boolean {
    return this.#windowBytes > this.#options.windowBytes;
  }

  respond(stream: Stream, headers: Buffer): void {
    if (!stream.isClosed) this.#writer.headers(stream.id, headers, false);
  }

  /** Returns false to signal backpressure. Unless `isBorrowed`, the bytes are not copied and must not change. */
  write(stream: Stream, bytes: Uint8Array, isBorrowed: boolean): boolean {
    return stream.isClosed || this.sender.write(stream, bytes, isBorrowed);
  }

  /** Ends the response with trailers (possibly empty) or a headers-only block, and detaches the stream's listener. */
  end(stream: Stream, headers: Buffer): void {
    stream.listener = null;
    if (!stream.isClosed) this.sender.end(stream, headers);
  }

  abort(stream: Stream): void {
    if (stream.isClosed) return;
    this.#reset(stream.id, ERROR.internal);
    this.#close(stream);
  }

  /** Raises the stream's receive window to `bytes`. */
  grant(stream: Stream, bytes: number): void {
    if (bytes <= stream.receiveWindow || stream.hasRequestEnded || stream.isClosed) return;
    this.#writer.word(FRAME.windowUpdate, stream.id, bytes - stream.receiveWindow);
    stream.receiveWindow = bytes;
  }

  /** Raises the initial window of all streams, unless it is that large already. Returns whether it did. */
  widen(bytes: number): boolean {
    if (bytes <= this.#windowBytes) return false;
    this.resize(bytes);
    return true;
  }

  /** Sets the initial window. The client may use a larger, earlier one until it acknowledges that (RFC 9113, 6.9.3). */
  resize(bytes = this.#options.windowBytes): void {
    this.#announcedBytes = bytes;
    this.#unacknowledgedSettings += 1;
    this.#writer.settings([[SETTING.initialWindowSize, bytes]]);
    if (bytes > this.#windowBytes) this.#setWindow(bytes);
  }

  settingsAcknowledged(): void {
    if (this.#unacknowledgedSettings === 0) return;
    this.#unacknowledgedSettings -= 1;
    this.#windowSlackBytes = 0;
    this.roundTripMs ||= performance.now() - this.#openedAtMs;
    if (this.#announcedBytes < this.#windowBytes && this.#unacknowledgedSettings === 0)
      this.#finishNarrowing();
  }

  #finishNarrowing(): void {
    this.#setWindow(this.#announcedBytes);
    for (const stream of this.#roster.all()) {
      if (stream.hasRequestEnded) continue;
      // The smaller window may not fit a message in progress. An empty delivery makes the listener grant what it needs.
      this.#deliver(stream, NOTHING, 0, 0, false);
    }
  }

  setSendWindow(bytes: number): void {
    // The change visits every open stream, so each 16 of them are charged as one more control frame.
    this.#options.budget.spend(this.#openById.size >> 4);
    this.sender.setStreamWindow(bytes, this.#roster.all());
  }

  /** `isValid` is false if the frame's priority field makes the stream depend on itself. */
  onHeaders(id: number, fields: HeaderField[], bytes: number, isEnd: boolean, isValid: boolean): void {
    if (id % 2 === 0) throw new ConnectionError(ERROR.protocol, `a client may not begin stream ${id}`);
    if (id <= this.lastId) {
      this.#onTrailers(id, isEnd && isValid && areTrailers(fields));
      return;
    }
    if (id > this.lastId + 2) this.#hasSkippedIds = true;
    this.lastId = id;
    const head = isValid ? requestHeadOf(fields, bytes) : null;
    const isBusy = this.isDraining || this.#openById.size >= this.#options.streamsMax;
    if (head === null) this.#refuse(id, ERROR.protocol);
    else if (isBusy) this.#refuse(id, ERROR.refusedStream);
    else this.#open(id, head, isEnd);
  }

  onData(frame: Frame): void {
    const windowBytes = frame.to - frame.from;
    const isEnd = (frame.flags & FLAG.endStream) !== 0;
    stripPadding(frame);
    const stream = this.#find(frame.streamId);
    if (stream === undefined) {
      const mayHaveCrossedReset = frame.streamId <= this.#lastResetId;
      if (mayHaveCrossedReset) this.#options.budget.spend();
      else this.#refuse(frame.streamId, ERROR.streamClosed);
      return;
    }
    const isUseless = frame.from === frame.to && !isEnd;
    if (isUseless) this.#options.budget.spend();
    stream.receiveWindow -= windowBytes;
    const exceedsWindow = windowBytes > 0 && stream.receiveWindow < -this.#windowSlackBytes;
    if (stream.hasRequestEnded) this.#fault(stream, ERROR.streamClosed);
    else if (exceedsWindow) this.#fault(stream, ERROR.flowControl);
    else this.#deliver(stream, frame.bytes, frame.from, frame.to, isEnd);
  }

  onReset(id: number): void {
    const stream = this.#find(id);
    if (stream !== undefined) this.#close(stream);
  }

  onWindowUpdate(id: number, bytes: number): void {
    const stream = this.#find(id);
    if (stream === undefined) return;
    if (bytes === 0) this.#fault(stream, ERROR.protocol);
    else if (!this.sender.widenStream(stream, bytes)) this.#fault(stream, ERROR.flowControl);
  }

  closeAll(): void {
    for (const stream of this.#roster.all()) this.#close(stream);
  }

  /** A new initial window also moves the windows of the open streams (RFC 9113, 6.9.2). */
  #setWindow(bytes: number): void {
    for (const stream of this.#roster.all()) stream.receiveWindow += bytes - this.#windowBytes;
    this.#windowBytes = bytes;
  }

  #open(id: number, head: RequestHead, isEnd: boolean): void {
    const stream = new Stream(id, head, this.#windowBytes);
    stream.hasRequestEnded = isEnd;
    this.#openById.set(id, stream);
    this.#roster.add(stream);
    this.#options.count.open += 1;
    const listener = this.#options.onRequest(stream, head);
    // The handler may have ended the response already, and then needs no listener.
    if (stream.trailers === null) stream.listener = listener;
    if (isEnd) this.#deliver(stream, NOTHING, 0, 0, true);
  }

  #onTrailers(id: number, areValid: boolean): void {
    const stream = this.#openById.get(id);
    if (stream === undefined) this.#onHeadersOfClosedStream(id);
    else if (stream.hasRequestEnded) this.#fault(stream, ERROR.streamClosed);
    else if (areValid) this.#deliver(stream, NOTHING, 0, 0, true);
    else this.#fault(stream, ERROR.protocol);
  }

  /** Such headers are tolerated only if they may have been in flight when we reset the stream. */
  #onHeadersOfClosedStream(id: number): void {
    if (id <= this.#lastResetId) this.#options.budget.spend();
    else if (this.#hasSkippedIds) throw new ConnectionError(ERROR.protocol, `stream ${id} is out of order`);
    else throw new ConnectionError(ERROR.streamClosed, `headers came for the closed stream ${id}`);
  }

  #deliver(stream: Stream, bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    stream.hasRequestEnded = isEnd;
    if (stream.bodyBytesLeft !== null && !stream.isClosed) {
      stream.bodyBytesLeft -= to - from;
      const breaksContentLength = stream.bodyBytesLeft < 0 || (isEnd && stream.bodyBytesLeft > 0);
      if (breaksContentLength) this.#fault(stream, ERROR.protocol);
    }
    stream.listener?.onData(bytes, from, to, isEnd);
  }

  #find(id: number): Stream | undefined {
    if (id > this.lastId || id % 2 === 0)
      throw new ConnectionError(ERROR.protocol, `a frame came for stream ${id}, which has not begun`);
    return this.#openById.get(id);
  }

  #responseSent(stream: Stream): void {
    // The rest of the request is no longer needed (RFC 9113, 8.1).
    if (!stream.hasRequestEnded) this.#reset(stream.id, ERROR.none);
    this.#close(stream);
  }

  #fault(stream: Stream, code: number): void {
    this.#close(stream);
    this.#refuse(stream.id, code);
  }

  #refuse(id: number, code: number): void {
    this.#options.budget.spend();
    this.#reset(id, code);
  }

  #reset(id: number, code: number): void {
    this.#lastResetId = Math.max(this.#lastResetId, id);
    this.#writer.word(FRAME.reset, id, code);
  }

  #close(stream: Stream): void {
    const { listener } = stream;
    stream.isClosed = true;
    stream.listener = null;
    if (this.#openById.delete(stream.id)) this.#options.count.open -= 1;
    this.#roster.delete(stream);
    this.sender.forget(stream);
    listener?.onReset();
  }
}
