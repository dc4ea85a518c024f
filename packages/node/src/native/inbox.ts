import { ProtocolError, decodeClientFrame } from "@raftkv/protocol";
import type { ClientRequest, Limits, RefusedRequest, SessionPlace } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { isBulkWrite } from "./kept-requests.js";

/** A slow request that points into a frame of this size would keep too much memory. */
const LARGE_FRAME_BYTES = 128 * 1024;

/** The requests of one frame share these facts. */
export interface Arrival {
  readonly session: SessionPlace | null;
  readonly arrivedMs: number;
  readonly bytesEach: number;
  /** Is true if a slow request would keep a large frame in memory, since its keys and values point into it. */
  readonly pinsFrame: boolean;
}

/** Estimates a request's size. In a large frame only the writes count, because `KeptRequests` accounts for the others. */
export function bytesOf(request: ClientRequest, { bytesEach, pinsFrame }: Arrival): number {
  return pinsFrame && !isBulkWrite(request) ? 0 : bytesEach;
}

export interface InboxOwner {
  /** Is true while the client's admission holds a request back. */
  readonly isFull: boolean;
  offer(request: ClientRequest, arrival: Arrival): void;
  refuseInTurn(requestId: number, refusal: RefusedRequest): void;
}

interface DecodedFrame extends Arrival {
  readonly requests: readonly ClientRequest[];
  /** The frame's invalid requests, which are refused after the valid ones have started. */
  readonly refused: readonly RefusedRequest[];
  /** The position of the next request, counting through `requests` and then through `refused`. */
  next: number;
}

/**
 * Hands one client's requests to its connection, in order, until that is full. A frame is decoded only when it is
 * next, because its requests take far more memory than its bytes (C7).
 */
export class Inbox {
  readonly #owner: InboxOwner;
  readonly #limits: Limits;
  #undecodedFrames: { readonly bytes: Buffer; readonly arrivedMs: number }[] = [];
  #currentFrame: DecodedFrame | null = null;
  #isResuming = false;

  constructor(owner: InboxOwner, limits: Limits) {
    this.#owner = owner;
    this.#limits = limits;
  }

  /** @throws {ProtocolError} if a frame is malformed. The caller must then close the connection. */
  add(bytes: Buffer): void {
    this.#undecodedFrames.push({ bytes, arrivedMs: performance.now() });
    this.resume();
  }

  /** @throws {ProtocolError} if a queued frame is malformed. */
  resume(): void {
    if (this.#isResuming) return;
    this.#isResuming = true;
    try {
      while (!this.#owner.isFull && (this.#currentFrame ??= this.#decodeNext()) !== null)
        this.#offerNext(this.#currentFrame);
    } finally {
      this.#isResuming = false;
    }
  }

  close(): void {
    this.#undecodedFrames = [];
    this.#currentFrame = null;
  }

  #decodeNext(): DecodedFrame | null {
    const frame = this.#undecodedFrames.shift();
    if (frame === undefined) return null;
    const { arrivedMs, bytes } = frame;
    const { requests, refused, session } = decodeClientFrame(bytes, this.#limits);
    const requestCount = requests.length + refused.length;
    if (requestCount === 0) throw new ProtocolError("a frame without requests");
    // If a frame holds only writes, they are all answered together, so no single write keeps the frame in memory.
    const pinsFrame =
      bytes.length >= LARGE_FRAME_BYTES && (refused.length > 0 || !requests.every(isBulkWrite));
    const bytesEach =
      bytes.length / (pinsFrame ? Math.max(1, requests.filter(isBulkWrite).length) : requestCount);
    return { requests, refused, session, arrivedMs, bytesEach, pinsFrame, next: 0 };
  }

  #offerNext(frame: DecodedFrame): void {
    const { refused, requests } = frame;
    const position = frame.next;
    frame.next += 1;
    if (frame.next === requests.length + refused.length) this.#currentFrame = null;
    const request = requests[position];
    if (request !== undefined) return this.#owner.offer(request, frame);
    const refusal = refused[position - requests.length] as RefusedRequest;
    this.#owner.refuseInTurn(refusal.requestId, refusal);
  }
}
