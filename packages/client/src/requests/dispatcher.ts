import { simulator } from "@raftkv/base";
import { Op, ProtocolError, RaftKvError } from "@raftkv/protocol";
import type { ByNumber, ErrorReply, Reply } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { Logins } from "./logins.js";
import { noteMetLimit } from "../base/met-limits.js";
import { OutageWarning } from "../base/outage-warning.js";
import type { Call } from "../calls/call.js";
import { brokenError } from "./chain.js";
import type { Chain } from "./chain.js";
import { isObserved, observed } from "./diagnostics.js";
import type { Connection } from "../transport/connection.js";
import type { LeaderFinder } from "../transport/leader-finder.js";
import type { Settings } from "../options/options.js";
import { closedError, expired, unknownOutcome } from "./outcome.js";
import { PendingRequest, isRefusal, refusalError } from "./pending-request.js";
import { isRenewal } from "./renewal-hedge.js";
import type { RenewalHedge } from "./renewal-hedge.js";
import { Resumptions } from "./resumptions.js";
import { afterLoginMs, afterRefusal } from "./retry.js";
import { SendQueue } from "./send-queue.js";
import { SessionKeeper } from "./session-keeper.js";
import type { SessionTransport } from "./session-keeper.js";
import { leaveSession } from "./session.js";
import type { Session } from "./session.js";
import { Timed, Timeouts } from "./timeouts.js";
import { whenAborted } from "../base/when-aborted.js";
import type { Routes } from "./send-queue.js";
import type { OutageFacts } from "./outcome.js";
import { isPatient, longLivedSignals } from "../base/passing.js";

type Finder = Routes & OutageFacts & Pick<LeaderFinder, "limits" | "refused">;

/**
 * Replies to these operations bypass `Resumptions`, because the client itself must act on them before its next timer or
 * frame.
 */
const UNPACED_OPS: ReadonlySet<Op> = new Set([
  Op.leaseKeepAlive,
  Op.sessionOpen,
  Op.sessionKeepAlive,
  Op.watch,
]);

/** The client repeats these operations by itself. */
const REPEATED_OPS: ReadonlySet<Op> = new Set([Op.leaseKeepAlive, Op.sessionKeepAlive, Op.watch]);
/** A long-lived call waits this long for a reply on a live connection. A silent connection is dropped much sooner. */
const PATIENCE_MS = 300_000;

/** A request that is waiting for its retry. */
class Delay extends Timed {
  readonly request: PendingRequest;
  constructor(request: PendingRequest) {
    super();
    this.request = request;
  }
}

/**
 * Manages the life of each request: queues it, matches its reply, retries it if safe, and settles it exactly once.
 *
 * An unsettled request is always in `#deadlines`. It moves from `#queue` to a connection's `inFlight`, and returns to
 * `#queue` for a retry, possibly after waiting in `#delays`, for a login, or for its predecessor. Only the batches of
 * an appender or a stream's writer have predecessors: they form a `Chain`, which is applied in order.
 */
export class Dispatcher implements SessionTransport {
  readonly resumptions = new Resumptions();
  readonly hedge: RenewalHedge | null;
  readonly #finder: Finder;
  readonly #settings: Settings;
  readonly #sessions: SessionKeeper;
  readonly #deadlines = new Timeouts<PendingRequest>((request) => this.#expire(request));
  readonly #delays = new Timeouts<Delay>((delay) => this.#queue.add(delay.request));
  readonly #queue: SendQueue;
  readonly #logins: Pick<Logins, "logIn"> | null;
  #closed = false;

  constructor(
    finder: Finder,
    settings: Settings,
    logins: Pick<Logins, "logIn"> | null = null,
    hedge: RenewalHedge | null = null,
    isIdle: () => boolean = () => false,
  ) {
    this.hedge = hedge;
    this.#logins = logins;
    this.#finder = finder;
    this.#settings = settings;
    this.#sessions = new SessionKeeper(settings.sessionTtlMs, this, isIdle);
    this.#queue = new SendQueue(finder, this.#sessions, settings.sessions, this.#fail.bind(this));
  }

  /** Resolves with the call's result, or rejects with a RaftKvError or the signal's reason. */
  submit(
    call: Call,
    timeoutMs: number,
    signal: AbortSignal | null,
    chain: Chain | null = null,
  ): Promise<unknown> {
    if (isObserved()) return observed(call.op, () => this.#submit(call, timeoutMs, signal, chain));
    return this.#submit(call, timeoutMs, signal, chain);
  }

  #submit(call: Call, timeoutMs: number, signal: AbortSignal | null, chain: Chain | null): Promise<unknown> {
    if (this.#closed) return Promise.reject(closedError());
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
    const fault = chain === null ? this.#limitError(call) : chain.faultOf(this.#limitError(call));
    if (fault !== null) return Promise.reject(fault);
    return new Promise((resolve, reject) => {
      const request = new PendingRequest(call, timeoutMs, resolve, reject);
      if (signal !== null) this.#failOnAbort(request, signal);
      if (isRenewal(request)) this.hedge?.watch(request);
      chain?.add(request);
      this.#deadlines.add(request, timeoutMs);
      this.#queue.add(request);
    });
  }

  /** @throws {RaftKvError} TOO_LARGE if the call exceeds the cluster's limits. */
  check(call: Call): void {
    const fault = this.#limitError(call);
    if (fault !== null) throw fault;
  }

  /** Submits a request of the `SessionKeeper`, which opens a session or keeps it alive. */
  start(
    call: Call,
    session: Session | null,
    resolve: (result: unknown) => void,
    reject: (error: unknown) => void,
  ): PendingRequest {
    const request = new PendingRequest(call, this.#settings.timeoutMs, resolve, reject);
    request.session = session;
    this.#deadlines.add(request, request.timeoutMs);
    this.#queue.add(request);
    return request;
  }

  /** Retries sending the queued requests, because a connection may have become available. */
  schedule(): void {
    this.#queue.schedule();
  }

  /** Sends the queued requests now, because the program may block the event loop before this turn ends. */
  flush(): void {
    this.#queue.flush();
  }

  sessionOpened(): void {
    this.#queue.schedule();
  }

  sessionRefused(error: RaftKvError): void {
    for (const request of this.#queue.withoutSession()) this.#fail(request, error);
  }

  get wantsSession(): boolean {
    return !this.#closed && this.#queue.withoutSession().length > 0;
  }

  replied(connection: Connection, replies: readonly Reply[]): void {
    for (const reply of replies) {
      const request = inFlightOn(connection).get(reply.requestId);
      if (request === undefined) continue; // the request has already timed out or been aborted
      if (isRefusal(reply)) {
        removeInFlight(connection, request);
        this.#refused(request, reply, connection);
        continue;
      }
      // `whoami` has found the connection without a user, as after a login that failed during an election. Other
      // requests trigger a new login by being refused, but `whoami` is never refused, so the login is repeated here.
      if (reply.op === Op.login && reply.enabled && reply.user === null && this.#logins !== null) {
        removeInFlight(connection, request);
        request.refusals += 1;
        this.#logInFor(request, connection);
        continue;
      }
      const result = request.call.resultOf(reply, connection);
      if (result === undefined) {
        connection.fail(new ProtocolError(`request ${request.id} was answered as operation ${reply.op}`));
        return;
      }
      if (reply.op === Op.range) this.#queue.pageArrived(reply);
      connection.inFlight.delete(request.id);
      connection.refusals = 0;
      request.session?.heard(request);
      this.#end(request, null);
      if (this.#isPaced(request)) this.resumptions.add(request.resolve.bind(null, result));
      else request.resolve(result);
    }
  }

  /** Retries or fails the requests that were in flight on a broken connection (C1). */
  lost(connection: Connection, error: RaftKvError): void {
    const requests = inFlightOn(connection).values();
    connection.inFlight.clear();
    for (const request of requests) {
      request.connection = null;
      simulator?.mark("a write without a session loses its connection", !request.isRepeatable);
      if (request.isRepeatable) this.#resend(request);
      else this.#fail(request, unknownOutcome(`the connection to ${connection.address} broke`, error));
    }
  }

  /**
   * Resends a former leader's in-flight requests to the new leader, since their replies may never come. Requests that
   * are unsafe to repeat keep waiting on the old connection (C1).
   */
  superseded(connection: Connection): void {
    for (const request of inFlightOn(connection).values()) {
      if (!request.isRepeatable) continue;
      removeInFlight(connection, request);
      simulator?.mark("a write moves from a former leader", request.call.isWrite);
      // A read gets a new id, because the retry may go to the same node, which would then answer it twice. With the old
      // id, a resent watch could accept the reply to its first attempt, assume the wrong start revision, and miss
      // events (F6).
      if (!request.call.isWrite) request.id = 0;
      this.#resend(request);
    }
  }

  /**
   * Fails all pending requests because no node of the cluster is left. Writes that may have been applied fail with
   * OUTCOME_UNKNOWN (C1). Later requests wait for the next connection attempt, in case the cluster comes back.
   */
  gone(error: RaftKvError): void {
    this.#queue.clear();
    this.#delays.drain();
    for (const request of this.#deadlines.drain()) {
      this.#fail(request, request.mayBeApplied ? unknownOutcome("the cluster was replaced", error) : error);
    }
  }

  /** Fails writes that may have been applied with OUTCOME_UNKNOWN, and all other requests with CLOSED (C4). */
  close(): void {
    this.#closed = true;
    this.resumptions.flush();
    this.#queue.clear();
    this.#delays.drain();
    for (const request of this.#deadlines.drain()) {
      const error = closedError();
      this.#fail(request, request.mayBeApplied ? unknownOutcome("the client was closed", error) : error);
    }
    const session = this.#sessions.close();
    if (session !== null) this.#finder.connectionFor("write")?.leaveSession(session, this.#queue.nextRead());
  }

  #limitError(call: Call): RaftKvError | null {
    const limits = this.#finder.limits;
    return limits === null ? null : call.fault(limits);
  }

  cancelWatch(connection: Connection, watchId: number): void {
    connection.cancelWatch(watchId, this.#queue.nextRead());
  }

  #resend(request: PendingRequest): void {
    request.hasLostReply ||= request.call.isWrite;
    this.#queue.add(request);
  }

  #refused(request: PendingRequest, reply: ErrorReply, connection: Connection): void {
    const { call, session, chain, hasLostReply, refusals } = request;
    if (reply.code === "SESSION_EXPIRED" && session !== null) this.#sessions.lost(session);
    const decision = afterRefusal(reply, {
      isWrite: call.isWrite && !call.isIdempotent,
      inSession: session !== null,
      inChain: chain !== null,
      hasLostReply,
      refusals,
      mayBeStale: call.route === "serializable",
    });
    request.refusals += 1;
    if (reply.code !== "OUTCOME_UNKNOWN") request.refusal = { reply, address: connection.address };
    if (reply.code === "OVERLOADED" && typeof reply.limit === "number")
      noteMetLimit(this, refusalError(reply, connection.address), request.signal, call.op === Op.sessionOpen);
    if (reply.code === "UNAUTHENTICATED" && this.#logins !== null) {
      this.#logInFor(request, connection);
      return;
    }
    switch (decision.kind) {
      case "give up":
        this.#fail(request, refusalError(reply, connection.address));
        break;
      case "unknown":
        this.#fail(request, unknownOutcome("no answer came", refusalError(reply, connection.address)));
        break;
      case "reroute":
        this.#finder.refused(connection, reply);
        this.#queue.add(request);
        break;
      case "new session":
        simulator?.mark("a write moves to a new session");
        leaveSession(request);
        this.#queue.add(request);
        break;
      case "behind":
        this.#awaitPredecessor(request);
        break;
      case "later":
        this.#retryLater(request, reply, decision.delayMs);
        break;
    }
  }

  #retryLater(request: PendingRequest, reply: ErrorReply, delayMs: number): void {
    const { call, chain } = request;
    // Remember that the write may have been applied, so that a later timeout is reported as OUTCOME_UNKNOWN (C1).
    if (call.isWrite && reply.code === "OUTCOME_UNKNOWN") request.hasLostReply = true;
    // A write that had no effect leaves its session while it waits. If the session was full, others can now be sent.
    const hadNoEffect = call.isWrite && !call.isIdempotent && !request.hasLostReply;
    if (hadNoEffect && chain === null && leaveSession(request)) this.#queue.schedule();
    // A retry that is under way at the deadline would turn a plain refusal into an unknown outcome (C1).
    if (reply.code === "NO_SPACE" && request.isNearDeadline(performance.now() + delayMs)) return;
    this.#delays.add(new Delay(request), delayMs);
  }

  /** Logs in for a request. A one-off request tries even a refused password again, as it may be right by now. */
  #logInFor(request: PendingRequest, connection: Connection): void {
    const { call, signal } = request;
    const insists = !REPEATED_OPS.has(call.op) && (signal === null || !longLivedSignals.has(signal));
    void this.#logins?.logIn(connection, { insists }).then((failure) => this.#afterLogin(request, failure));
  }

  /**
   * Resends a request that was rejected as UNAUTHENTICATED, or fails it if the login failed. A write keeps its id and
   * its place in the session. That is safe because the cluster does not store this error as the write's result (F3).
   */
  #afterLogin(request: PendingRequest, failure: RaftKvError | null): void {
    if (request.ended) return;
    simulator?.mark(
      "a login fails under a write whose reply was lost",
      failure !== null && request.hasLostReply,
    );
    const delayMs = afterLoginMs(request.refusals);
    if (failure !== null)
      this.#fail(request, request.hasLostReply ? unknownOutcome("the login ended", failure) : failure);
    else if (delayMs === 0) this.#queue.add(request);
    else this.#delays.add(new Delay(request), delayMs);
  }

  /** Handles an appender's batch that was rejected because the batch before it had not been applied. */
  #awaitPredecessor(request: PendingRequest): void {
    const { after, chain } = request;
    if (chain !== null && chain.failure !== null) {
      // An earlier batch has failed, so this batch fails too. Its outcome is unknown if it can still be applied, which
      // requires two things: the earlier batch may have been applied after all, and this batch was sent once before
      // without a reply.
      const isUnknown = request.hasLostReply && !chain.failure.outcomeKnown;
      const error = brokenError(chain.failure);
      this.#fail(request, isUnknown ? unknownOutcome("an earlier batch failed", error) : error);
    } else if (after === null || after.ended) {
      this.#queue.add(request);
    } else {
      simulator?.mark("a batch waits for its predecessor");
      after.waiter = request;
    }
  }

  #expire(request: PendingRequest): void {
    const { call, connection, dueAt, signal, timeoutMs } = request;
    if (connection !== null && timeoutMs < PATIENCE_MS && (isPatient(signal) || call.op === Op.watch)) {
      // A retry may be on its way at the first deadline by chance. A watch has a warning of its own.
      if (timeoutMs > this.#settings.timeoutMs && call.op !== Op.watch)
        new OutageWarning(this, "a request", dueAt - timeoutMs).warn(
          (seconds) => `has waited ${seconds} s for ${connection.address}, and keeps waiting`,
        );
      this.#deadlines.add(request, this.#settings.timeoutMs);
      request.timeoutMs += Math.ceil(request.dueAt - dueAt);
      return;
    }
    const opening = this.#queue.wantsSession(request) ? this.#sessions.opening : null;
    this.#fail(request, expired(request, opening, this.#finder));
  }

  #failOnAbort(request: PendingRequest, signal: AbortSignal): void {
    request.signal = signal;
    request.forgetSignal = whenAborted(signal, () => {
      const { reason } = signal;
      this.#fail(request, request.mayBeApplied ? unknownOutcome("the call was aborted", reason) : reason);
    });
  }

  #fail(request: PendingRequest, error: unknown): void {
    // The request may have settled already, because a session that fails to open also fails its writes.
    if (request.ended) return;
    request.connection?.inFlight.delete(request.id);
    this.#end(request, error);
    if (this.#isPaced(request)) this.resumptions.add(request.reject.bind(null, error));
    else request.reject(error);
  }

  /** Returns whether the caller is resumed through `Resumptions`, which sends lease renewals between callers. */
  #isPaced({ call }: PendingRequest): boolean {
    return this.resumptions.isNeeded && !UNPACED_OPS.has(call.op);
  }

  /** Releases what a request holds, just before it is settled. @param failure null if the request succeeded. */
  #end(request: PendingRequest, failure: unknown): void {
    request.ended = true;
    request.connection = null;
    this.#deadlines.remove(request);
    request.forgetSignal?.();
    this.hedge?.ended(request, failure === null);
    const { session, call, chain, waiter } = request;
    if (call.isWrite && session !== null) {
      const wasFull = session.isFull;
      // A batch stays in its session until `chain.ended` below releases it.
      if (chain === null) session.remove(request);
      if (wasFull) this.#queue.schedule();
    }
    if (chain === null) return;
    const cause = failure === null || failure instanceof RaftKvError ? failure : closedError();
    for (const batch of chain.ended(request, cause)) batch.session?.remove(batch);
    request.waiter = null;
    this.#requeueWaiters(waiter);
  }

  /** Requeues a batch and all batches that wait behind it, in order. */
  #requeueWaiters(first: PendingRequest | null): void {
    let batch = first;
    while (batch !== null) {
      const next: PendingRequest | null = batch.waiter;
      batch.waiter = null;
      this.#queue.add(batch);
      batch = next;
    }
  }
}

function removeInFlight(connection: Connection, request: PendingRequest): void {
  connection.inFlight.delete(request.id);
  request.connection = null;
}

/** Returns a connection's requests in flight. The cast is safe, because only the dispatcher sends requests. */
function inFlightOn(connection: Connection): ByNumber<PendingRequest> {
  return connection.inFlight as ByNumber<PendingRequest>;
}
