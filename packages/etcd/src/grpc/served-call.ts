import { setTimeout } from "@raftkv/protocol/timers";
import { REQUEST_TOO_LARGE, ownError } from "../api/errors.js";
import type { Method } from "../wire/method.js";
import type { Call, RequestListener } from "./call.js";
import { KeptRequest } from "./kept-request.js";
import type { ServedConnection } from "./served-connection.js";
import type { ServedRoute } from "./served-route.js";
import { DEADLINE_EXCEEDED, STATUS, StatusError } from "./status.js";
import type { Status } from "./status.js";

/** A client with so much unread on a stream has no more requests of it handed over, since each may cause a response. */
const STREAM_UNSENT_BYTES_MAX = 4 * 1024 * 1024;

/** The node's shares hold back requests, but not the calls that are canceled, refused or opened as streams. So these count as this much work. */
export const UNSHARED_WORK_BYTES = 8 * 1024;

/** A request of this size is worth a timer when its call is canceled. */
const LINGERING_BYTES_MIN = 4 * 1024;

/** What a call is by gRPC and through the gateway alike: it hands requests to its handler, and ends once. */
export abstract class ServedCall implements Call<unknown> {
  abstract readonly connection: ServedConnection;
  abstract readonly isGateway: boolean;
  abstract readonly unsentBytes: number;
  readonly method: Method;
  readonly deadlineMs: number;
  isOver = false;
  /** See `Roster`. */
  place = -1;
  requestBytes = 0;
  context: unknown = null;
  onCancel: (() => void) | null = null;
  onDrain: (() => void) | null = null;
  onRefused: ((status: Status) => void) | null = null;
  readonly #served: ServedRoute;
  #listener: RequestListener<unknown> | null = null;
  #isPaused = false;
  /** The size of the latest request. It is counted until the call ends or has another. */
  #requestKeptBytes = 0;

  constructor(served: ServedRoute, deadlineMs: number) {
    this.#served = served;
    this.method = served.route.method;
    this.deadlineMs = deadlineMs;
  }

  abstract metadata(name: string): string | null;
  /** Hands over what has come, as far as `mayHandOver` allows. */
  abstract pump(): void;
  abstract beginInPieces(bytes: number): (piece: Uint8Array) => boolean;
  protected abstract write(response: unknown): boolean;
  protected abstract writePieces(pieces: readonly Uint8Array[]): void;
  /** Tells the client how the call ended, if it still listens, and lets go of what was kept. Null is success. */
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

  fail(status: Status): void {
    this.#close(status);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (!this.isOver) this.connection.pumpSoon(this);
  }

  /** Ends it over the handler's head. */
  cancel(status: Status): void {
    if (this.isOver) return;
    const { onCancel } = this;
    this.connection.worked(UNSHARED_WORK_BYTES);
    this.#letGoLater();
    this.#close(status);
    if (onCancel !== null) this.#run(onCancel);
  }

  /** A duplex call begins before its first request. */
  open(): void {
    const { open } = this.#served.route;
    if (this.method.kind !== "unary") this.connection.worked(UNSHARED_WORK_BYTES);
    if (open !== null) this.#run(() => (this.#listener = open(this)));
  }

  /** After false, `pump` is called when that may have changed. */
  protected mayHandOver(): boolean {
    if (this.isOver || this.#isPaused || this.unsentBytes > STREAM_UNSENT_BYTES_MAX) return false;
    return this.connection.admits(this);
  }

  protected handOver(request: unknown, bytes: number): void {
    this.requestBytes = bytes;
    if (this.deadlineMs <= this.connection.nowMs) {
      this.cancel(DEADLINE_EXCEEDED);
      return;
    }
    try {
      if (!this.#keep(request)) return;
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
    if (listener !== null && !this.isOver) this.#run(() => listener.onEnd());
  }

  protected drained(): void {
    if (this.onDrain !== null) this.#run(this.onDrain);
    if (this.#listener !== null) this.pump();
  }

  /** Every request passes here before any service sees it (C7). False: it was refused. */
  #keep(request: unknown): boolean {
    const { kept, shared } = this.connection;
    const { bytes, isTooLarge } = new KeptRequest(this.method, request, shared.limits.fields);
    this.#letGo();
    const whyNoRoom = isTooLarge ? null : kept.whyNoRoom(bytes);
    if (!isTooLarge && whyNoRoom === null) {
      kept.take(bytes);
      this.#requestKeptBytes = bytes;
      return true;
    }
    const status = whyNoRoom === null ? REQUEST_TOO_LARGE : ownError(STATUS.resourceExhausted, whyNoRoom);
    if (this.onRefused === null) this.cancel(status);
    else this.onRefused(status);
    return false;
  }

  #letGo(): void {
    this.connection.kept.give(this.#requestKeptBytes);
    this.#requestKeptBytes = 0;
  }

  /** The request of a canceled call may stay in the node's queues until its time is over there. */
  #letGoLater(): void {
    const bytes = this.#requestKeptBytes;
    if (bytes < LINGERING_BYTES_MIN) return;
    this.#requestKeptBytes = 0;
    const { kept, shared } = this.connection;
    setTimeout(() => kept.give(bytes), shared.limits.requestTimeoutMs).unref();
  }

  #run(callback: () => unknown): void {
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
      this.cancel({ code: STATUS.internal, message: "the call failed in the server, whose log says why" });
    }
  }

  #close(status: Status | null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.onCancel = null;
    this.onDrain = null;
    this.#listener = null;
    this.#letGo();
    this.#served.ended(status?.code ?? STATUS.ok);
    this.connection.ended(this);
    this.finish(status);
  }
}
