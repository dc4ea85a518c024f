import type { Duplex } from "node:stream";
import { performance } from "@raftkv/base/timers";
import { ControlBudget } from "./control-budget.js";
import { ConnectionError, ERROR } from "./errors.js";
import { FrameReader } from "./frame-reader.js";
import { FrameWriter } from "./frame-writer.js";
import {
  FIRST_WINDOW_BYTES,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  SETTING,
  SETTING_BYTES,
  read31,
} from "./frames.js";
import type { Frame } from "./frames.js";
import { HeaderBlocks } from "./header-blocks.js";
import { PingAnswers } from "./ping-answers.js";
import type { RequestHead } from "./request-head.js";
import { SOCKET_BYTES_MAX } from "./sender.js";
import type { Stream, StreamListener } from "./stream.js";
import { Streams } from "./streams.js";
import type { StreamCount } from "./streams.js";

/**
 * Reading pauses when this much output is unsent. Flow control does not cover headers and acknowledgements, so a client
 * that sends frames but never reads could otherwise make the output grow without limit.
 */
const UNSENT_BYTES_MAX = 2 * SOCKET_BYTES_MAX;
/** The fixed CPU cost of one frame, for throttling. The unit is the cost of one payload byte. */
const FRAME_WORK_BYTES = 128;
/** Control frames are charged more, because the node's request limits do not apply to them. */
const CONTROL_WORK_BYTES = 512;
const NOTHING = Buffer.alloc(0);

export interface Http2Limits {
  readonly streams: number;
  readonly headerBytes: number;
  /** The initial receive window of each stream. */
  readonly windowBytes: number;
  /** The receive window of the connection, which is renewed as data arrives. */
  readonly connectionWindowBytes: number;
  readonly controlFrames: number;
  /** How long the client may take to send its first SETTINGS, or to close the connection after our last frame. */
  readonly handshakeMs: number;
}

export interface Http2Events {
  /** Handles a new request and may respond synchronously. Returns null to ignore the rest of the request. */
  onRequest(stream: Stream, head: RequestHead): StreamListener | null;
  /** Reports the CPU cost of a frame. The callback may call `hold`. */
  onWork(bytes: number): void;
  /** Called when frames are waiting for `flush`. */
  onDirty(): void;
  /** Called when the amount of unsent data may have decreased. */
  onProgress(): void;
  /** Called when the client violates the protocol or a limit. The connection then closes. */
  onFault(error: ConnectionError): void;
  /** Called when handling a frame throws an unexpected error. The connection then closes. */
  onBug(error: unknown): void;
}

/**
 * The server side of an HTTP/2 connection (RFC 9113), without push or priorities. Respond through `streams`. Output is
 * buffered until the owner calls `flush`, and the owner calls `look` periodically to enforce the timeouts.
 *
 * A connection goes through these phases, but can end in any of them:
 * - handshake: the client has until `#deadlineMs` to send its SETTINGS.
 * - open (`#hasSettings`): requests are served, and an idle client is pinged.
 * - draining (`streams.isDraining`): GOAWAY has been sent. The connection ends with its last stream.
 * - ended (`#hasEnded`): our side is closed. The client has until `#deadlineMs` to close its side.
 *
 * Reading pauses while the owner holds the connection or too much output is unsent. `#reader` keeps the frames that had
 * already arrived, and `#read(null)` continues with them.
 */
export class Http2Connection {
  readonly streams: Streams;
  lastReadAtMs = performance.now();
  readonly #socket: Duplex;
  readonly #limits: Http2Limits;
  readonly #events: Http2Events;
  readonly #reader = new FrameReader();
  readonly #writer: FrameWriter;
  /** Limits the frames that do no useful work. `spend` throws once the client has sent too many. */
  readonly #budget: ControlBudget;
  readonly #blocks: HeaderBlocks;
  readonly #pings: PingAnswers;
  #bytesSinceWindowUpdate = 0;
  #deadlineMs: number;
  #hasSettings = false;
  /** The time of our ping to an idle client, or null if no sign of life is awaited. */
  #pingedAtMs: number | null = null;
  /** A second GOAWAY must not name a higher stream ID than the first (RFC 9113, 6.8). */
  #goAwayLastId = Infinity;
  /** Whether the owner has stopped the reading, with `hold`. */
  #isHeld = false;
  #isPaused = false;
  #hasEnded = false;

  constructor(socket: Duplex, limits: Http2Limits, count: StreamCount, events: Http2Events) {
    this.#socket = socket;
    this.#limits = limits;
    this.#events = events;
    this.#deadlineMs = this.lastReadAtMs + limits.handshakeMs;
    this.#budget = new ControlBudget(limits.controlFrames, (frames) =>
      events.onWork(frames * CONTROL_WORK_BYTES),
    );
    this.#writer = new FrameWriter(socket, {
      onDirty: () => events.onDirty(),
      onWritten: () => this.#read(null),
    });
    this.streams = new Streams({
      count,
      writer: this.#writer,
      budget: this.#budget,
      streamsMax: limits.streams,
      windowBytes: limits.windowBytes,
      onRequest: (stream, head) => events.onRequest(stream, head),
    });
    this.#blocks = new HeaderBlocks(this.streams, limits.headerBytes);
    this.#pings = new PingAnswers(this.#writer);
  }

  /** All the output for this client that is still buffered in this process. */
  get unsentBytes(): number {
    return this.#writer.unsentBytes + this.streams.sender.queuedBytes;
  }

  /** Like `unsentBytes`, but excludes the queues of unfinished responses, which have their own backpressure. */
  get backlogBytes(): number {
    return this.#writer.unsentBytes + this.streams.sender.endedBytes;
  }

  get partialBytes(): number {
    return this.#reader.keptBytes + this.#blocks.keptBytes;
  }

  /** `head` holds the bytes already read from the socket, starting with the preface. */
  start(head: Buffer): void {
    const { connectionWindowBytes, headerBytes, streams, windowBytes } = this.#limits;
    this.#writer.settings([
      [SETTING.maxConcurrentStreams, streams],
      [SETTING.initialWindowSize, windowBytes],
      [SETTING.maxHeaderListSize, headerBytes],
    ]);
    this.#writer.word(FRAME.windowUpdate, 0, connectionWindowBytes - FIRST_WINDOW_BYTES);
    this.#socket.on("data", (chunk: Buffer) => {
      this.lastReadAtMs = performance.now();
      this.#pingedAtMs = null;
      // After our side has closed, input is still read and discarded. Unread input would make the kernel reset the
      // connection before the client has read our last frames.
      if (this.#hasEnded) this.#events.onWork(chunk.length);
      else this.#read(chunk);
    });
    this.#socket.on("end", () => this.#end());
    this.#socket.on("error", () => this.destroy());
    this.#socket.on("close", () => this.destroy());
    this.#read(head);
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    if (isHeld) this.#pauseOrResume();
    else this.#read(null);
  }

  flush(): void {
    this.#pings.release();
    this.#writer.flush();
    if (this.streams.isDraining && this.streams.size === 0) this.#end();
  }

  /** Stops accepting streams, and closes the connection once the open streams have finished. */
  goAway(why: string): void {
    if (this.streams.isDraining || this.#hasEnded) return;
    this.streams.isDraining = true;
    this.#sendGoAway(ERROR.none, why);
  }

  /**
   * Runs the periodic timeout checks and pings an idle client. Returns a reason to drop the connection, or null.
   * `wasAsleep` means that this process has stalled, and so may not have read the client's answer.
   */
  look(nowMs: number, wasAsleep: boolean, silenceMs: number): string | null {
    if (this.#hasEnded) {
      if (nowMs >= this.#deadlineMs) this.destroy();
      return null;
    }
    if (wasAsleep || this.#isHeld) {
      this.#pingedAtMs = null;
      return null;
    }
    if (!this.#hasSettings) return nowMs >= this.#deadlineMs ? "it sent no SETTINGS in time" : null;
    // An idle client is pinged after half of `silenceMs`, and has the other half to answer.
    if (this.#pingedAtMs !== null) return nowMs - this.#pingedAtMs >= silenceMs / 2 ? "it is silent" : null;
    if (nowMs - this.lastReadAtMs >= silenceMs / 2) this.#ping(nowMs);
    else if (this.streams.isDraining) this.flush();
    return null;
  }

  destroy(): void {
    this.#hasEnded = true;
    this.#socket.destroy();
    this.streams.closeAll();
  }

  #ping(nowMs: number): void {
    this.#pingedAtMs = nowMs;
    this.#writer.frame(FRAME.ping, 0, 0, Buffer.alloc(8));
  }

  get #mayRead(): boolean {
    return !this.#isHeld && (this.#hasEnded || this.#writer.unsentBytes < UNSENT_BYTES_MAX);
  }

  /** Processes the input, and sends queued data. A null `chunk` only continues with what is buffered. */
  #read(chunk: Buffer | null): void {
    if (!this.#hasEnded) {
      try {
        const isResuming = this.#isPaused && this.#mayRead;
        if (chunk !== null || isResuming) this.#reader.read(chunk, this.#takeFrame);
        this.streams.sender.pump();
        this.#events.onProgress();
      } catch (error) {
        this.#fail(error);
      }
    }
    this.#pauseOrResume();
  }

  #pauseOrResume(): void {
    const shouldPause = !this.#mayRead;
    if (shouldPause === this.#isPaused) return;
    this.#isPaused = shouldPause;
    if (shouldPause) this.#socket.pause();
    else this.#socket.resume();
  }

  /** Returns whether the reader may go on to the next frame. */
  readonly #takeFrame = (frame: Frame): boolean => {
    const bytes = frame.to - frame.from;
    const extraWorkBytes = this.#handle(frame);
    this.#events.onWork(FRAME_WORK_BYTES + bytes + extraWorkBytes);
    if (this.#hasEnded) return false;
    if (this.#mayRead) return true;
    // Pause now, while frames may still be buffered. When reading is allowed again, `#read(null)` processes those
    // frames only if it finds `#isPaused` set.
    this.#pauseOrResume();
    return false;
  };

  /** Handles a frame. Returns any CPU cost beyond the cost implied by the frame's size. */
  #handle(frame: Frame): number {
    const { type } = frame;
    if (!this.#hasSettings && type !== FRAME.settings)
      throw new ConnectionError(ERROR.protocol, "the first frame is not SETTINGS");
    if (type === FRAME.headers || type === FRAME.continuation || this.#blocks.isUnfinished) {
      if (type !== FRAME.headers) this.#budget.spend();
      // `take` returns the decoded size of the headers. Only an eighth of that size (`>> 3`) is charged as CPU cost,
      // because decoding a header is usually just a cheap lookup in the HPACK table.
      return this.#blocks.take(frame) >> 3;
    }
    if (type === FRAME.data) this.#data(frame);
    else this.#control(frame);
    return 0;
  }

  #data(frame: Frame): void {
    this.#bytesSinceWindowUpdate += frame.to - frame.from;
    // The connection's window is refilled whenever an eighth of it has been used.
    if (8 * this.#bytesSinceWindowUpdate >= this.#limits.connectionWindowBytes) {
      this.#writer.word(FRAME.windowUpdate, 0, this.#bytesSinceWindowUpdate);
      this.#bytesSinceWindowUpdate = 0;
    }
    this.streams.onData(frame);
  }

  /** Ignores unknown frame types (RFC 9113, 5.5) and GOAWAY, which affects only server-initiated streams. */
  #control(frame: Frame): void {
    const { type, flags, streamId, bytes, from, to } = frame;
    this.#budget.spend();
    switch (type) {
      case FRAME.windowUpdate:
        this.#windowUpdate(streamId, read31(bytes, from));
        break;
      case FRAME.ping:
        if ((flags & FLAG.ack) === 0)
          this.#pings.answer(bytes.subarray(from, to), this.streams.sender.dataFrames);
        break;
      case FRAME.reset:
        this.streams.onReset(streamId);
        break;
      case FRAME.settings:
        this.#settings(frame);
        break;
      case FRAME.pushPromise:
        throw new ConnectionError(ERROR.protocol, "a client may not push");
      case FRAME.priority:
        if (read31(bytes, from) === streamId)
          throw new ConnectionError(ERROR.protocol, `stream ${streamId} depends on itself`);
        break;
    }
  }

  #windowUpdate(streamId: number, increment: number): void {
    if (streamId !== 0) this.streams.onWindowUpdate(streamId, increment);
    else if (increment > 0) this.streams.sender.widen(increment);
    else throw new ConnectionError(ERROR.protocol, "WINDOW_UPDATE has an increment of 0");
  }

  #settings({ flags, bytes, from, to }: Frame): void {
    if ((flags & FLAG.ack) !== 0) {
      this.streams.settingsAcknowledged();
      return;
    }
    for (let at = from; at < to; at += SETTING_BYTES) {
      this.#budget.spend();
      const id = bytes.readUInt16BE(at);
      const value = bytes.readUInt32BE(at + 2);
      if (id === SETTING.initialWindowSize) this.streams.setSendWindow(value);
      else if (id === SETTING.headerTableSize) this.#writer.mustSendTableSize = true;
      else if (isOutOfRange(id, value))
        throw new ConnectionError(ERROR.protocol, `the setting ${id} may not be ${value}`);
    }
    this.#hasSettings = true;
    this.#writer.frame(FRAME.settings, FLAG.ack, 0, NOTHING);
  }

  #fail(error: unknown): void {
    if (error instanceof ConnectionError) {
      this.#events.onFault(error);
      this.#sendGoAway(error.code, error.message);
    } else {
      this.#events.onBug(error);
      this.#sendGoAway(ERROR.internal, "");
    }
    this.#end();
  }

  #sendGoAway(code: number, why: string): void {
    this.#goAwayLastId = Math.min(this.#goAwayLastId, this.streams.lastId);
    this.#writer.goAway(this.#goAwayLastId, code, why);
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#deadlineMs = performance.now() + this.#limits.handshakeMs;
    this.streams.closeAll();
    this.#writer.flush();
    this.#socket.end();
    this.#pauseOrResume();
  }
}

/** Checks the settings that this server does not use, but must validate (RFC 9113, 6.5.2). */
function isOutOfRange(id: number, value: number): boolean {
  if (id === SETTING.enablePush) return value > 1;
  return id === SETTING.maxFrameSize && (value < FRAME_BYTES_MAX || value >= 2 ** 24);
}
