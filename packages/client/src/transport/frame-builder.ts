import type { Limits, SessionPlace, WireRequest } from "@raftkv/protocol";

export interface FrameSession {
  readonly header: SessionPlace;
}

/** The fields of a request that a connection needs. */
export interface Outgoing {
  readonly id: number;
  readonly call: {
    readonly op: number;
    readonly isWrite: boolean;
    readonly isOutsideSessions?: boolean;
  };
  readonly session: FrameSession | null;
  readonly isRepeatable: boolean;
  connection: object | null;
  toWire(now: number): WireRequest;
}

/**
 * Collects the requests that will share a connection's next frame. A frame has one session header for all its requests,
 * so requests of different sessions cannot share a frame.
 */
export class FrameBuilder {
  requests: WireRequest[] = [];
  bytes = 0;
  /** The frame's one session header, or null for none. */
  session: FrameSession | null = null;
  /** Whether some request has determined `session`. Plain reads do not, because they fit in any frame. */
  #isSessionFixed = false;
  /** The sum of the requests' weights (see `requestWeight`), which the node limits to `frameRequests`. */
  #weight = 0;

  fits(request: Outgoing, weight: number, bytes: number, limits: Limits): boolean {
    if (this.#isSessionFixed && fixesSession(request) && request.session !== this.session) return false;
    return this.#weight + weight <= limits.frameRequests && this.bytes + bytes <= limits.frameBytes;
  }

  add(request: Outgoing, wire: WireRequest, weight: number, bytes: number): void {
    this.requests.push(wire);
    this.#weight += weight;
    this.bytes += bytes;
    if (!fixesSession(request)) return;
    this.session = request.session;
    this.#isSessionFixed = true;
  }

  clear(): void {
    this.requests = [];
    this.bytes = 0;
    this.session = null;
    this.#isSessionFixed = false;
    this.#weight = 0;
  }
}

/** Returns whether the frame's session must be exactly the request's own, even if the request has none. */
function fixesSession({ call, session }: Outgoing): boolean {
  return call.isWrite || call.isOutsideSessions === true || session !== null;
}
