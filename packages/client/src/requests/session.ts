import { RaftKvError } from "@raftkv/protocol";
import type { SessionOpenReply, SessionPlace } from "@raftkv/protocol";
import { clearInterval, performance, setInterval } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import { sessionKeepAliveCall, sessionOpenCall } from "../calls/rare-calls.js";
import type { PendingRequest } from "./pending-request.js";

/**
 * The maximum distance between the ids of a session's oldest unanswered write and its newest write. The cluster keeps
 * 16,384 results (`sessionResultsMax`) and rejects ids that are further ahead.
 */
const ID_SPAN_MAX = 16_000;

/** The client's view of a session. The cluster applies each of its writes once, however often it is sent (F3). */
export class Session {
  readonly id: number;
  readonly ttlMs: number;
  /** A lower bound, in `performance.now()` time, on when the cluster last saw activity in this session. */
  heardAt: number;
  /** The ends of the list of unsettled writes, which is in id order and linked through `earlier` and `later`. */
  #oldestWrite: PendingRequest | null = null;
  #newestWrite: PendingRequest | null = null;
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

  /** Returns whether a full TTL has passed since the last confirmed activity, so that the session may have expired. */
  mayHaveExpired(now: number): boolean {
    return now - this.heardAt > this.ttlMs;
  }

  /**
   * Records that the cluster has answered a request in this session. The activity is dated to the request's start,
   * because the reply may arrive long after the cluster saw the request.
   */
  heard({ dueAt, timeoutMs }: PendingRequest): void {
    this.heardAt = Math.max(this.heardAt, dueAt - timeoutMs);
  }

  /** Adds a write, whose id must be higher than all earlier ones. */
  add(request: PendingRequest): void {
    request.session = this;
    request.earlier = this.#newestWrite;
    if (this.#newestWrite === null) this.#oldestWrite = request;
    else this.#newestWrite.later = request;
    this.#newestWrite = request;
    this.#nextId = request.id + 1;
  }

  /** Removes a write that was answered or abandoned. */
  remove(request: PendingRequest): void {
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
export function leaveSession(request: PendingRequest): boolean {
  const { session } = request;
  if (session === null) return false;
  const wasFull = session.isFull;
  session.remove(request);
  request.session = null;
  request.id = 0;
  return wasFull;
}

export interface SessionTransport {
  /** Sends a call that is safe to repeat. */
  start(
    call: ReturnType<typeof sessionOpenCall>,
    session: Session | null,
    resolve: (result: unknown) => void,
    reject: (error: unknown) => void,
  ): PendingRequest;
  flush(): void;
  sessionOpened(): void;
  sessionRefused(error: RaftKvError): void;
  readonly wantsSession: boolean;
}

/** Opens a session for the client's first write, keeps it alive, and replaces it if it expires. */
export class SessionKeeper {
  readonly #transport: SessionTransport;
  readonly #ttlMs: number;
  #current: Session | null = null;
  #opening: PendingRequest | null = null;
  #keepAliveTimer: Timer | null = null;

  constructor(ttlMs: number, transport: SessionTransport) {
    this.#ttlMs = ttlMs;
    this.#transport = transport;
  }

  /**
   * Returns the session for new writes, or null if there is none or it may have expired, as after a long stall. An
   * expired session cannot deduplicate, so a write whose reply was lost would fail with OUTCOME_UNKNOWN (C1).
   */
  currentAt(now: number): Session | null {
    return this.#current === null || this.#current.mayHaveExpired(now) ? null : this.#current;
  }

  /** The request that `open` has in flight, or null. */
  get opening(): PendingRequest | null {
    return this.#opening;
  }

  /** Opens a session, or checks whether a possibly expired one still exists. It sends one request at a time. */
  open(): void {
    if (this.#opening !== null) return;
    const startedAt = performance.now();
    const sessionToConfirm = this.#current;
    this.#opening = this.#transport.start(
      sessionToConfirm === null ? sessionOpenCall(this.#ttlMs) : sessionKeepAliveCall(),
      sessionToConfirm,
      (result) => {
        this.#opening = null;
        if (sessionToConfirm === null) this.#opened(result as SessionOpenReply, startedAt);
        this.#transport.sessionOpened();
      },
      (error) => {
        this.#opening = null;
        if (error instanceof RaftKvError && !error.retryable) this.#transport.sessionRefused(error);
        else if (this.#transport.wantsSession) this.open();
      },
    );
  }

  lost(session: Session): void {
    if (this.#current !== session) return;
    this.#current = null;
    this.#stopTimer();
  }

  close(): Session | null {
    const session = this.#current;
    this.#current = null;
    this.#stopTimer();
    return session;
  }

  #opened({ session, ttlMs }: SessionOpenReply, startedAt: number): void {
    this.#current = new Session(session, ttlMs, startedAt);
    this.#keepAliveTimer = setInterval(() => this.#keepAlive(), Math.max(1, Math.floor(ttlMs / 4)));
  }

  /** Runs four times per TTL, and sends a keep-alive unless there was activity within the last eighth of the TTL. */
  #keepAlive(): void {
    const session = this.#current;
    if (session === null || performance.now() - session.heardAt < session.ttlMs / 8) return;
    // The outcome is ignored here, because the dispatcher itself records a reply and reports an expired session. After
    // any other error, the next tick of the timer tries again.
    const ignore = (): void => {};
    this.#transport.start(sessionKeepAliveCall(), session, ignore, ignore);
    this.#transport.flush();
  }

  #stopTimer(): void {
    if (this.#keepAliveTimer !== null) clearInterval(this.#keepAliveTimer);
    this.#keepAliveTimer = null;
  }
}
