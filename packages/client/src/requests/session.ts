import { RaftKvError } from "@raftkv/protocol";
import type { SessionOpenReply, SessionPlace } from "@raftkv/protocol";
import { clearInterval, performance, setInterval } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import { sessionKeepAliveCall, sessionOpenCall } from "../calls/rare-calls.js";
import type { PendingRequest } from "./pending-request.js";

/**
 * How far the numbers of a session's writes may be apart, from the oldest without an answer to the newest. The cluster
 * keeps the answers to 16,384 (the setting `sessionResultsMax`) and refuses what is further ahead.
 */
const NUMBERS_AHEAD_MAX = 16_000;

/** A session as the cluster keeps it: it carries out each of its writes once, however often it is sent (F3). */
export class Session {
  readonly id: number;
  readonly ttlMs: number;
  /** The cluster last heard of the session no earlier than this (`performance.now()`). */
  heardAt: number;
  #first: PendingRequest | null = null;
  #last: PendingRequest | null = null;
  /** Numbers below it were all answered, as far as the writes tell that were ever here. */
  #next = 1;

  constructor(id: number, ttlMs: number, heardAt: number) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.heardAt = heardAt;
  }

  /** The place that a frame with writes of this session carries. It never goes back. */
  get place(): SessionPlace {
    return { session: this.id, answeredBelow: this.#first?.id ?? this.#next };
  }

  get isFull(): boolean {
    return this.#first !== null && this.#next - this.#first.id >= NUMBERS_AHEAD_MAX;
  }

  /** Its time has passed since the cluster heard of it, as far as is known here: it may have expired. */
  isDoubtful(now: number): boolean {
    return now - this.heardAt > this.ttlMs;
  }

  /**
   * Notes an answer. The time of the call counts, because the request may have been carried out then and answered
   * much later.
   */
  heard({ dueAt, timeoutMs }: PendingRequest): void {
    this.heardAt = Math.max(this.heardAt, dueAt - timeoutMs);
  }

  /** Takes a write in, whose number is above those of all before. */
  add(request: PendingRequest): void {
    request.session = this;
    request.earlier = this.#last;
    if (this.#last === null) this.#first = request;
    else this.#last.later = request;
    this.#last = request;
    this.#next = request.id + 1;
  }

  /** The write has its answer, or nobody waits for it any more. */
  remove(request: PendingRequest): void {
    const { earlier, later } = request;
    if (earlier === null) this.#first = later;
    else earlier.later = later;
    if (later === null) this.#last = earlier;
    else later.earlier = earlier;
    request.earlier = null;
    request.later = null;
  }
}

/**
 * Takes a write of which nothing was done out of its session, so that it goes on as a new one and holds up no
 * other. Returns true if others waited for it.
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

/** The part of the dispatcher that the keeper needs. */
export interface SessionTransport {
  /** Sends a call that may be sent twice. */
  start(
    call: ReturnType<typeof sessionOpenCall>,
    session: Session | null,
    resolve: (result: unknown) => void,
    reject: (error: unknown) => void,
  ): PendingRequest;
  /** There is a session now, or there will be none, for this reason. */
  sessionOpened(): void;
  sessionRefused(error: RaftKvError): void;
  /** Whether any write waits for a session. */
  readonly wantsSession: boolean;
}

/** Opens a client's session with its first write, keeps it alive, and opens another when it was lost. */
export class SessionKeeper {
  readonly #transport: SessionTransport;
  readonly #ttlMs: number;
  #current: Session | null = null;
  #opening: PendingRequest | null = null;
  #timer: Timer | null = null;

  constructor(ttlMs: number, transport: SessionTransport) {
    this.#ttlMs = ttlMs;
    this.#transport = transport;
  }

  /**
   * Returns the session for writes; null if there is none, or if it may have expired. A client that stood still or
   * was cut off for that long may have a dead connection too, and a write sent there could not be repeated in
   * another session (C1).
   * @param now `performance.now()`.
   */
  currentAt(now: number): Session | null {
    return this.#current === null || this.#current.isDoubtful(now) ? null : this.#current;
  }

  /** The request that `open` has under way; null when there is none. */
  get opening(): PendingRequest | null {
    return this.#opening;
  }

  /** Opens a session, or asks whether the doubtful one still lives. Does nothing while either is under way. */
  open(): void {
    if (this.#opening !== null) return;
    const startedAt = performance.now();
    const doubtful = this.#current;
    this.#opening = this.#transport.start(
      doubtful === null ? sessionOpenCall(this.#ttlMs) : sessionKeepAliveCall(),
      doubtful,
      (result) => {
        this.#opening = null;
        if (doubtful === null) this.#opened(result as SessionOpenReply, startedAt);
        this.#transport.sessionOpened();
      },
      (error) => {
        this.#opening = null;
        if (error instanceof RaftKvError && !error.retryable) this.#transport.sessionRefused(error);
        else if (this.#transport.wantsSession) this.open();
      },
    );
  }

  /** The cluster does not know it any more. */
  lost(session: Session): void {
    if (this.#current !== session) return;
    this.#current = null;
    this.#stopTimer();
  }

  /** @returns the session that there was. */
  close(): Session | null {
    const session = this.#current;
    this.#current = null;
    this.#stopTimer();
    return session;
  }

  #opened({ session, ttlMs }: SessionOpenReply, startedAt: number): void {
    this.#current = new Session(session, ttlMs, startedAt);
    this.#timer = setInterval(() => this.#keepAlive(), Math.max(1, Math.floor(ttlMs / 4)));
  }

  /**
   * Runs four times within the session's time. It skips a turn just after a write, but never because of its own
   * last keep-alive.
   */
  #keepAlive(): void {
    const session = this.#current;
    if (session === null || performance.now() - session.heardAt < session.ttlMs / 8) return;
    // The dispatcher notes the answer, and says when the session is gone; else the next one comes soon.
    const ignore = (): void => {};
    this.#transport.start(sessionKeepAliveCall(), session, ignore, ignore);
  }

  #stopTimer(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }
}
