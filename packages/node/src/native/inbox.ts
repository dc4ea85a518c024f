import { ProtocolError, decodeClientFrame } from "@raftkv/protocol";
import type { ClientRequest, Limits, RefusedRequest, SessionPlace } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { RequestRefusal } from "../base/refusals.js";
import type { RequestScheduler, RequestWindow } from "../service/scheduling/request-scheduler.js";
import type { Throttled } from "../service/scheduling/request-throttle.js";
import { isBulkWrite } from "./kept-requests.js";
import { withTimeLeft } from "../service/time-left.js";

/** The throttle counts an invalid request this many times, because it is costly and does no useful work. */
const REFUSED_WEIGHT = 8;

/** A frame of this size takes every node milliseconds to store, so its sender is throttled. */
const LARGE_FRAME_BYTES = 128 * 1024;

const TOO_LATE: RequestRefusal = {
  code: "OVERLOADED",
  message:
    "the deadline passed while the request was queued behind this client's other requests: it had no effect",
  retryAfterMs: 100,
};

export interface InboxOptions {
  readonly limits: Limits;
  readonly scheduler: RequestScheduler;
  /**
   * Serves a request. The time spent in the queue has already been subtracted from its deadline. The request's single
   * reply must be reported through `sent`. `pinsFrame` is true if the request's keys and values point into a large
   * frame, so that a slow request would keep the whole frame in memory.
   */
  readonly serve: (request: ClientRequest, session: SessionPlace | null, pinsFrame: boolean) => void;
  readonly refuse: (requestId: number, refusal: RequestRefusal) => void;
  /** Reports whether requests are queued. The connection stops reading its socket while they are. */
  readonly onFull: (isFull: boolean) => void;
  /** The connection. When the throttle wakes it, it must call this inbox's `resume`. */
  readonly owner: Throttled;
}

interface DecodedFrame {
  readonly session: SessionPlace | null;
  readonly requests: readonly ClientRequest[];
  /** The frame's invalid requests, which are refused after the valid ones have started. */
  readonly refused: readonly RefusedRequest[];
  readonly arrivedMs: number;
  readonly bytesEach: number;
  readonly pinsFrame: boolean;
  /** The position of the next request to start, counting through `requests` and then through `refused`. */
  next: number;
}

/**
 * Queues one client's requests, and starts them in order as the client's share of the node allows (C5, C7). A frame
 * waits in `#undecodedFrames`, and is then `#currentFrame` until its last request has started.
 *
 * `#window` counts the requests in progress, and its `hasRoom` says whether another may start. That is false while the
 * client has used up its share, and also while the client is *throttled* and the node's throttle is closed. The
 * throttle runs such clients in short batches with pauses, for as long as other clients are active.
 * - Throttling begins when the client sends a large frame or an invalid request, or when a request has to wait.
 * - It ends in `sent`, once no request is waiting or in progress.
 */
export class Inbox {
  readonly #options: InboxOptions;
  readonly #window: RequestWindow;
  #undecodedFrames: { readonly bytes: Buffer; readonly arrivedMs: number }[] = [];
  #currentFrame: DecodedFrame | null = null;
  /** Whether any request is waiting to start, as last reported to `onFull`. */
  #hasWaiting = false;

  constructor(options: InboxOptions) {
    this.#options = options;
    this.#window = options.scheduler.window();
  }

  /** @throws {ProtocolError} if a frame is malformed. The caller must then close the connection. */
  add(bytes: Buffer): void {
    this.#undecodedFrames.push({ bytes, arrivedMs: performance.now() });
    this.resume();
  }

  /** Reports that `answers` replies were sent. @throws {ProtocolError} if a queued frame is malformed. */
  sent(answers: number): void {
    this.#window.ended(answers);
    if (this.#hasWaiting) this.resume();
    else this.#window.noMore();
  }

  /** Counts a request as in progress again, after `sent` has reported it to let it wait elsewhere. */
  takeBack(bytes: number): void {
    this.#window.frameReceived(bytes);
    this.#window.began(bytes, performance.now(), 1);
  }

  /** Sends the client's next requests through the throttle. */
  slowDown(): void {
    this.#window.beginThrottling();
  }

  close(): void {
    this.#undecodedFrames = [];
    this.#currentFrame = null;
    this.#window.close(this.#options.owner);
  }

  /** Starts as many requests as the window allows. @throws {ProtocolError} if a queued frame is malformed. */
  resume(): void {
    while (this.#window.hasRoom) {
      if (this.#currentFrame !== null) this.#beginNext(this.#currentFrame);
      else if (!this.#tryDecodeNextFrame()) break;
    }
    const isFull = this.#currentFrame !== null || this.#undecodedFrames.length > 0;
    if (isFull) this.#window.waitForThrottle(this.#options.owner);
    this.#setFull(isFull);
  }

  /** Returns false if no frame is waiting, or if the next one is large and the throttle holds it back. */
  #tryDecodeNextFrame(): boolean {
    const [frame] = this.#undecodedFrames;
    if (frame === undefined) return false;
    if (frame.bytes.length >= LARGE_FRAME_BYTES) {
      this.#window.beginThrottling();
      if (!this.#window.hasRoom) return false;
    }
    this.#undecodedFrames.shift();
    this.#decode(frame.bytes, frame.arrivedMs);
    return true;
  }

  #decode(bytes: Buffer, arrivedMs: number): void {
    const { requests, refused, session } = decodeClientFrame(bytes, this.#options.limits);
    const requestCount = requests.length + refused.length;
    if (requestCount === 0) throw new ProtocolError("a frame without requests");
    this.#window.frameReceived(bytes.length);
    if (refused.length > 0) this.#window.beginThrottling();
    const bytesEach = bytes.length / requestCount;
    // If a frame holds only writes, they are all answered together, so no single write keeps the frame in memory.
    const pinsFrame =
      bytes.length >= LARGE_FRAME_BYTES && (refused.length > 0 || !requests.every(isBulkWrite));
    this.#currentFrame = { requests, refused, session, arrivedMs, bytesEach, pinsFrame, next: 0 };
  }

  #beginNext(frame: DecodedFrame): void {
    const { bytesEach, arrivedMs, refused, requests } = frame;
    const position = frame.next;
    frame.next += 1;
    if (frame.next === requests.length + refused.length) this.#currentFrame = null;
    const request = requests[position];
    if (request === undefined) {
      this.#window.began(bytesEach, arrivedMs, REFUSED_WEIGHT);
      const refusal = refused[position - requests.length] as RefusedRequest;
      this.#options.refuse(refusal.requestId, refusal);
    } else {
      this.#window.began(bytesEach, arrivedMs, 1);
      this.#serve(request, frame);
    }
  }

  #serve(request: ClientRequest, { arrivedMs, pinsFrame, session }: DecodedFrame): void {
    const { deadlineMs, requestId } = request;
    const waitedMs = performance.now() - arrivedMs;
    if (deadlineMs > 0 && waitedMs > deadlineMs) this.#options.refuse(requestId, TOO_LATE);
    else this.#options.serve(withTimeLeft(request, waitedMs), session, pinsFrame);
  }

  #setFull(isFull: boolean): void {
    if (isFull === this.#hasWaiting) return;
    this.#hasWaiting = isFull;
    this.#options.onFull(isFull);
  }
}
