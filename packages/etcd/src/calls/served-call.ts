import { performance, setTimeout } from "@raftkv/base/timers";
import type { StreamCount } from "../http2/streams.js";
import { REQUEST_TOO_LARGE, ownError } from "../wire/errors.js";
import type { Method } from "../wire/method.js";
import type { Call, Connection, RequestListener } from "./call.js";
import { KeptRequest } from "./kept-request.js";
import type { ServerLimits } from "./limits.js";
import type { ServedRoute } from "./served-route.js";
import { DEADLINE_EXCEEDED, STATUS, StatusError } from "../wire/status.js";
import type { Status } from "../wire/status.js";

/** A stream stops dispatching requests while the client has this many response bytes left to read. */
const STREAM_UNSENT_BYTES_MAX = 4 * 1024 * 1024;

/**
 * The CPU cost of opening, rejecting or canceling a stream, expressed as an equivalent number of received bytes. It is
 * charged to the connection's throttle, because the node's request limits do not cover these actions.
 */
export const CALL_WORK_BYTES = 8 * 1024;

/**
 * A canceled request may stay in the node's queues, so its memory stays charged to the connection until the request
 * timeout. That takes a timer. A request below this size is not worth a timer, and its charge is released at once.
 */
const LINGERING_BYTES_MIN = 4 * 1024;

export interface Shared {
  readonly limits: ServerLimits;
  readonly streams: StreamCount;
  /** The memory that all gRPC calls retain for undispatched requests and long headers. */
  bufferedBytes: number;
  onBug(error: unknown): void;
}

export interface CallHost extends Connection {
  readonly shared: Shared;
  readonly nowMs: number;
  admits(call: ServedCall): boolean;
  pumpSoon(call: ServedCall): void;
  ended(call: ServedCall): void;
  worked(bytes: number): void;
}

/** The base class of gRPC and gateway calls. It dispatches requests to the handler and ends the call exactly once. */
export abstract class ServedCall implements Call<unknown> {
  abstract readonly connection: CallHost;
  abstract readonly isGateway: boolean;
  abstract readonly unsentBytes: number;
  readonly method: Method;
  readonly deadlineMs: number;
  isOver = false;
  rosterIndex = -1;
  requestBytes = 0;
  context: unknown = null;
  onCancel: (() => void) | null = null;
  onDrain: (() => void) | null = null;
  onRefused: ((status: Status) => void) | null = null;
  readonly #served: ServedRoute;
  /** Receives the requests of a duplex call. It is null for other calls, and once the requests have ended. */
  #listener: RequestListener<unknown> | null = null;
  #isPaused = false;
  /** The memory charged for the latest request, until the call ends or the next request arrives. */
  #chargedBytes = 0;

  constructor(served: ServedRoute, deadlineMs: number) {
    this.#served = served;
    this.method = served.route.method;
    this.deadlineMs = deadlineMs;
  }

  abstract metadata(name: string): string | null;
  /** Dispatches the buffered requests for as long as `mayDispatch` allows. */
  abstract pump(): void;
  abstract beginInPieces(bytes: number): (piece: Uint8Array) => boolean;
  protected abstract write(response: unknown): boolean;
  protected abstract writePieces(pieces: readonly Uint8Array[]): void;
  /** Sends the final status (null is success) if the client is still connected, and frees the call's buffers. */
  protected abstract finish(status: Status | null): void;

  send(response: unknown): boolean {
    return this.isOver || this.write(response);
  }

  reply(response: unknown): void {
    this.send(response);
    this.end();
  }

  replyInPieces(pieces: readonly Uint8Array[]): void {
    if (!this.isOver) this.writePieces(pieces);
    this.end();
  }

  end(): void {
    this.#close(null);
  }

  /** Ends the call. A late call gets DEADLINE_EXCEEDED, because a queue that drops it only reports that it is full. */
  fail(status: Status): void {
    this.#close(performance.now() >= this.deadlineMs ? DEADLINE_EXCEEDED : status);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (!this.isOver) this.connection.pumpSoon(this);
  }

  /** Ends the call from the transport's side, and notifies the handler through `onCancel`. */
  cancel(status: Status): void {
    if (this.isOver) return;
    const { onCancel } = this;
    this.connection.worked(CALL_WORK_BYTES);
    this.#releaseMemoryLater();
    this.#close(status);
    if (onCancel !== null) this.#runCatching(onCancel);
  }

  /** Starts the call. The handler of a duplex call runs now, before the first request. */
  open(): void {
    const { open } = this.#served.route;
    if (this.method.kind !== "unary") this.connection.worked(CALL_WORK_BYTES);
    if (open !== null) this.#runCatching(() => (this.#listener = open(this)));
  }

  /** Returns whether a request may be dispatched now. If not, `pump` is called when it is worth trying again. */
  protected mayDispatch(): boolean {
    if (this.isOver || this.#isPaused || this.unsentBytes > STREAM_UNSENT_BYTES_MAX) return false;
    return this.connection.admits(this);
  }

  protected dispatch(request: unknown, bytes: number): void {
    this.requestBytes = bytes;
    if (this.deadlineMs <= this.connection.nowMs) {
      this.cancel(DEADLINE_EXCEEDED);
      return;
    }
    try {
      if (!this.#chargeMemory(request)) return;
      const { handle } = this.#served.route;
      if (handle === null) this.#listener?.onRequest(request);
      else handle(request, this);
    } catch (error) {
      this.#threw(error);
    }
  }

  protected requestsEnded(): void {
    const listener = this.#listener;
    this.#listener = null;
    if (listener !== null && !this.isOver) this.#runCatching(() => listener.onEnd());
  }

  protected drained(): void {
    if (this.onDrain !== null) this.#runCatching(this.onDrain);
    if (this.#listener !== null) this.pump();
  }

  /** Checks a request's size and charges its memory before any service sees it (C7). Returns false if rejected. */
  #chargeMemory(request: unknown): boolean {
    const { kept, shared } = this.connection;
    const { bytes, isTooLarge } = new KeptRequest(this.method, request, shared.limits.fields);
    this.#releaseMemory();
    const overBudget = isTooLarge ? null : kept.whyNoRoom(bytes);
    if (!isTooLarge && overBudget === null) {
      kept.take(bytes);
      this.#chargedBytes = bytes;
      return true;
    }
    const status = overBudget === null ? REQUEST_TOO_LARGE : ownError(STATUS.resourceExhausted, overBudget);
    if (this.onRefused === null) this.cancel(status);
    else this.onRefused(status);
    return false;
  }

  #releaseMemory(): void {
    this.connection.kept.give(this.#chargedBytes);
    this.#chargedBytes = 0;
  }

  /** Delays the release, because a canceled request may stay in the node's queues until the request timeout. */
  #releaseMemoryLater(): void {
    const bytes = this.#chargedBytes;
    if (bytes < LINGERING_BYTES_MIN) return;
    this.#chargedBytes = 0;
    const { kept, shared } = this.connection;
    setTimeout(() => kept.give(bytes), shared.limits.requestTimeoutMs).unref();
  }

  #runCatching(callback: () => unknown): void {
    try {
      callback();
    } catch (error) {
      this.#threw(error);
    }
  }

  #threw(error: unknown): void {
    if (error instanceof StatusError) this.cancel(error);
    else {
      this.connection.shared.onBug(error);
      this.cancel({ code: STATUS.internal, message: "internal error: see the node's log" });
    }
  }

  #close(status: Status | null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.onCancel = null;
    this.onDrain = null;
    this.#listener = null;
    this.#releaseMemory();
    this.#served.ended(status?.code ?? STATUS.ok);
    this.connection.ended(this);
    this.finish(status);
  }
}
