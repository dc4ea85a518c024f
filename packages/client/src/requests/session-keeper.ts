import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type { SessionOpenReply } from "@raftkv/protocol";
import { clearInterval, performance, setInterval } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { sessionKeepAliveCall, sessionOpenCall } from "../calls/rare-calls.js";
import type { PendingRequest } from "./pending-request.js";
import { Session } from "./session.js";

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

/**
 * Opens a session for the client's first write, and replaces it if it expires. Each keep-alive is an entry in the log,
 * so an idle client lets its session lapse once all its writes are settled (C36).
 */
export class SessionKeeper {
  readonly #transport: SessionTransport;
  readonly #ttlMs: number;
  readonly #isIdle: () => boolean;
  #current: Session | null = null;
  #opening: PendingRequest | null = null;
  #keepAliveTimer: Timer | null = null;

  constructor(ttlMs: number, transport: SessionTransport, isIdle: () => boolean) {
    this.#isIdle = isIdle;
    this.#ttlMs = ttlMs;
    this.#transport = transport;
  }

  /**
   * Returns the session for new writes, or null if there is none or it may expire, as after a long stall or rest. An
   * expired session cannot deduplicate, so a write whose reply was lost would fail with OUTCOME_UNKNOWN (C1).
   */
  currentAt(now: number): Session | null {
    return this.#current === null || this.#current.needsRenewal(now) ? null : this.#current;
  }

  /** The request that `open` has in flight, or null. */
  get opening(): PendingRequest | null {
    return this.#opening;
  }

  /** Opens a session, or checks whether a possibly expired one still exists. It sends one request at a time. */
  open(): void {
    if (this.#opening !== null) return;
    const startedAt = performance.now();
    const last = this.#current;
    // Asking for a session that has lapsed would only cost a round trip.
    if (last?.isLapsing === true && !last.hasWrites && last.mayHaveExpired(startedAt)) this.lost(last);
    const sessionToConfirm = this.#current;
    simulator?.mark("a client asks whether its session still exists", sessionToConfirm !== null);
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
    if (!session.hasWrites && this.#isIdle()) {
      session.isLapsing = true;
      return;
    }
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
