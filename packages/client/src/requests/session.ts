import type { SessionPlace } from "@raftkv/protocol";

/**
 * The maximum distance between the ids of a session's oldest unanswered write and its newest write. The cluster keeps
 * 16,384 results (`sessionResultsMax`) and rejects ids that are further ahead.
 */
const ID_SPAN_MAX = 16_000;

export interface SessionWrite {
  id: number;
  readonly dueAt: number;
  readonly timeoutMs: number;
  session: Session | null;
  earlier: SessionWrite | null;
  later: SessionWrite | null;
}

/** The client's view of a session. The cluster applies each of its writes once, however often it is sent (F3). */
export class Session {
  readonly id: number;
  readonly ttlMs: number;
  /** A lower bound, in `performance.now()` time, on when the cluster last saw activity in this session. */
  heardAt: number;
  /** Whether the client has left out a keep-alive since the last answer. */
  isLapsing = false;
  /** The ends of the list of unsettled writes, which is in id order and linked through `earlier` and `later`. */
  #oldestWrite: SessionWrite | null = null;
  #newestWrite: SessionWrite | null = null;
  /** One more than the id of the newest write that was added. */
  #nextId = 1;

  constructor(id: number, ttlMs: number, heardAt: number) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.heardAt = heardAt;
  }

  /**
   * The session header of outgoing frames. `answeredBelow` tells the cluster that all writes with lower ids have
   * settled, and it never decreases.
   */
  get header(): SessionPlace {
    return { session: this.id, answeredBelow: this.#oldestWrite?.id ?? this.#nextId };
  }

  get isFull(): boolean {
    return this.#oldestWrite !== null && this.#nextId - this.#oldestWrite.id >= ID_SPAN_MAX;
  }

  get hasWrites(): boolean {
    return this.#oldestWrite !== null;
  }

  /** Returns whether the session could expire under a new write. One that lapses must have half of its TTL left. */
  needsRenewal(now: number): boolean {
    return this.mayHaveExpired(this.isLapsing ? now + this.ttlMs / 2 : now);
  }

  /** Returns whether a full TTL has passed since the last confirmed activity, so that the session may have expired. */
  mayHaveExpired(now: number): boolean {
    return now - this.heardAt > this.ttlMs;
  }

  /**
   * Records that the cluster has answered a request in this session. The activity is dated to the request's start,
   * because the reply may arrive long after the cluster saw the request.
   */
  heard({ dueAt, timeoutMs }: SessionWrite): void {
    this.heardAt = Math.max(this.heardAt, dueAt - timeoutMs);
    this.isLapsing = false;
  }

  /** Adds a write, whose id must be higher than all earlier ones. */
  add(request: SessionWrite): void {
    request.session = this;
    request.earlier = this.#newestWrite;
    if (this.#newestWrite === null) this.#oldestWrite = request;
    else this.#newestWrite.later = request;
    this.#newestWrite = request;
    this.#nextId = request.id + 1;
  }

  /** Removes a write that was answered or abandoned. */
  remove(request: SessionWrite): void {
    const { earlier, later } = request;
    if (earlier === null) this.#oldestWrite = later;
    else earlier.later = later;
    if (later === null) this.#newestWrite = earlier;
    else later.earlier = earlier;
    request.earlier = null;
    request.later = null;
  }
}

/**
 * Takes a write that had no effect out of its session, so that it is retried as a new write and blocks no other write.
 * Returns true if the session was full.
 */
export function leaveSession(request: SessionWrite): boolean {
  const { session } = request;
  if (session === null) return false;
  const wasFull = session.isFull;
  session.remove(request);
  request.session = null;
  request.id = 0;
  return wasFull;
}
