import { simulator, tunable } from "@raftkv/base";
import { MEMBER_USER, NO_SESSION } from "@raftkv/fsm";
import type { Command, CommandResult } from "@raftkv/fsm";
import { ByNumber, REPLY_ERROR } from "@raftkv/protocol";
import type { LeaderHint, Reply } from "@raftkv/protocol";
import { performance, setImmediate } from "@raftkv/base/timers";
import type { RequestRefusal } from "../../base/refusals.js";
import { STOPPING, overloaded, unavailable } from "../../base/refusals.js";
import type { ForwardLane } from "../../peer/forward-lane.js";
import { AnsweredWrites } from "./answered-writes.js";
import { RequestCall, WriteCall, decodedReply, forwardedEnvelope } from "./call.js";
import type { Call } from "./call.js";
import { callsFrame, requestFrame } from "./calls-frame.js";
import { ForwardHandler } from "./forward-handler.js";
import type { ForwardHandlerOptions } from "./forward-handler.js";
import { OwnSession } from "./own-session.js";

/** Only writes keep the session alive. After an idle session expires, the next write opens a new one. */
const SESSION_TTL_MS = tunable(30_000, [1_000, 1_000, 3_000]);
/** Calls are added to a frame until its writes reach this size. The remaining calls go into the next frame. */
const FRAME_BYTES = tunable(1024 * 1024, [1, 100]);
const EXPIRY_INTERVAL_MS = 50;

const NO_LEADER = unavailable("no leader is known");
const LEADER_UNREACHABLE = unavailable("the leader could not be reached in time");
const NO_SESSION_LEFT = overloaded(
  "this node needs a session to pass writes on, and the cluster has --max-sessions",
);
const NO_ANSWER: RequestRefusal = {
  code: "OUTCOME_UNKNOWN",
  message: "it was passed to the leader, and no answer came: it may have been carried out, or may yet be",
};
const NOT_APPLIED_HERE: RequestRefusal = {
  code: "OUTCOME_UNKNOWN",
  message: "the leader has carried it out, but this node has not applied it in time",
};

export type LeaderLane = Pick<ForwardLane, "open" | "send">;

export interface ForwarderOptions extends ForwardHandlerOptions {
  readonly laneTo: (member: string) => LeaderLane | null;
}

/**
 * Sends calls to the current leader, which may be this node. A call is resent when the connection drops or the leader
 * changes, until the call is answered or expires. Every copy of a write has the same sequence number in this node's
 * session, so the write takes effect once (F3). If a write gets no result and any copy of it may have taken effect, the
 * write fails with OUTCOME_UNKNOWN (C1).
 *
 * A call is in `#toSend` until it can be sent, and then in `#inFlight` until it is answered. After a temporary refusal
 * it waits in `#toRetry`, from where it returns to `#toSend`.
 *
 * The leader answers a `WriteCall` through `result`, and a `RequestCall` through `reply`, which also brings the errors
 * of both kinds. A call's `mayBeDone` says that an earlier copy of it may have taken effect.
 */
export class Forwarder {
  readonly answered: AnsweredWrites;
  readonly #options: ForwarderOptions;
  readonly #localHandler: ForwardHandler;
  /** The calls to send as soon as the leader is reachable. */
  #toSend: Call[] = [];
  /** The calls that were refused temporarily. They are retried at the next tick or change of leader. */
  #toRetry: Call[] = [];
  readonly #inFlight = new ByNumber<Call>();
  #lastId = 0;
  #leader: LeaderHint | null = null;
  /** Null until a write needs a session, and again once that session has expired. */
  #session: OwnSession | null = null;
  #isOpeningSession = false;
  #hasLightClients = false;
  #isFlushWanted = false;
  #lastExpiryMs = 0;
  #stopped = false;

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.answered = new AnsweredWrites(options.serving);
    this.#localHandler = new ForwardHandler(options, {
      closed: false,
      result: (id, result, index) => this.result(id, result, index),
      reply: (reply) => this.reply(decodedReply(reply)),
      refused: (id, refusal) => this.#refused(id, refusal),
    });
  }

  /** The number of calls that were sent and are still unanswered. */
  get underWay(): number {
    return this.#inFlight.size;
  }

  /**
   * `isLight` is true if the call's client is light. The leader is told that such a client is active, and then bounds
   * what its heavy clients have in progress (C5).
   */
  add(call: Call, isLight: boolean): void {
    if (this.#stopped) {
      call.refused(STOPPING);
      return;
    }
    if (isLight) this.#hasLightClients = true;
    // On the leader, the call joins the current turn's batch immediately.
    if (this.#leads() && this.#tryAssignSequence(call)) this.#serveHere(call);
    else {
      this.#toSend.push(call);
      this.wake();
    }
  }

  /** Schedules the waiting calls to be sent at the end of this turn, if the leader is reachable by then. */
  wake(): void {
    if (this.#isFlushWanted || this.#toSend.length === 0) return;
    this.#isFlushWanted = true;
    setImmediate(this.#flush);
  }

  leaderChanged(leader: LeaderHint | null): void {
    this.#leader = leader;
    if (leader === null) return;
    // Resend the calls that were sent in an earlier term, except for membership requests. A membership request, such as
    // a leadership transfer, may itself have caused the election, so the old leader may still answer it.
    this.#treatAsLost((call) => call.term !== leader.term && isRepeatable(call));
    this.#requeueRetries();
  }

  /** Called when the connection to `member` has dropped. */
  wayLost(member: string): void {
    this.#treatAsLost((call) => call.sentTo === member);
  }

  /** Whether any call is waiting to be sent or retried. */
  get isResting(): boolean {
    return this.#toRetry.length > 0 || this.#toSend.length > 0;
  }

  tick(nowMs: number): void {
    this.#requeueRetries();
    this.answered.look(nowMs);
    if (nowMs - this.#lastExpiryMs < EXPIRY_INTERVAL_MS) return;
    this.#lastExpiryMs = nowMs;
    this.#failMatching(
      (call) => call.expiresAtMs <= nowMs,
      this.#leader === null ? NO_LEADER : LEADER_UNREACHABLE,
    );
  }

  /** Fails every pending call, with OUTCOME_UNKNOWN if it may have taken effect (C4). */
  stop(): void {
    this.#stopped = true;
    this.#requeueRetries();
    simulator?.mark(
      "a node stops with forwarded calls pending",
      this.#toSend.length + this.#inFlight.size > 0,
    );
    this.#failMatching(() => true, STOPPING);
    this.answered.look(Infinity);
  }

  /** Takes the result of a write at log index `index`. */
  result(id: number, result: CommandResult, index: number): void {
    const call = this.#inFlight.take(id);
    if (call === undefined) return;
    if (call instanceof RequestCall || leavesOutcomeUnknown(call, result)) this.#fail(call, NO_ANSWER);
    else if (result.kind === "refused" && result.code === "SESSION_EXPIRED") this.#sessionExpired(call);
    else if (isToBeSentAgain(call, result)) this.#toRetry.push(call);
    else this.#succeed(call, result, index);
  }

  reply(reply: Reply): void {
    if (reply.op === REPLY_ERROR) {
      this.#refused(reply.requestId, reply as RequestRefusal);
      return;
    }
    const call = this.#inFlight.take(reply.requestId);
    if (call instanceof RequestCall) call.succeed(reply);
    else if (call !== undefined) this.#fail(call, NO_ANSWER);
  }

  #succeed(call: WriteCall, result: CommandResult, index: number): void {
    this.#session?.remove(call);
    simulator?.mark("a write that was sent again gets its result", call.mayBeDone);
    this.answered.note(index, "revision" in result ? result.revision : 0);
    if (mayAcknowledgeBeforeApply(result)) call.succeed(result);
    else this.#succeedOnceApplied(call, result);
  }

  /** Acknowledges a write only after this node has applied it, so that later reads here see it. */
  #succeedOnceApplied(call: WriteCall, result: CommandResult): void {
    const succeed = (): void => call.succeed(result);
    // A node that has stopped serves no more reads, so the write can be acknowledged anyway.
    const onNotApplied = (): void => (this.#stopped ? succeed() : call.refused(NOT_APPLIED_HERE));
    this.answered.whenApplied(call.expiresAtMs, succeed, onNotApplied);
  }

  #refused(id: number, refusal: RequestRefusal): void {
    const call = this.#inFlight.take(id);
    if (call === undefined) return;
    const { code } = refusal;
    simulator?.mark("a leader cannot tell the outcome of a forwarded write", code === "OUTCOME_UNKNOWN");
    if (code === "OUTCOME_UNKNOWN" && changesSomething(call)) call.mayBeDone = true;
    simulator?.mark(
      "a forwarded call is refused for the time being",
      code === "NOT_LEADER" || code === "UNAVAILABLE",
    );
    // If an earlier copy may have taken effect, only a retry can reveal the outcome.
    const isWorthRetrying = code === "UNAVAILABLE" || (call.mayBeDone && code !== "UNAUTHENTICATED");
    if (code === "NOT_LEADER" || (isWorthRetrying && isRepeatable(call))) this.#toRetry.push(call);
    else this.#fail(call, refusal);
  }

  /**
   * Requeues the write for a new session. If an earlier copy may have taken effect, the new session could not detect
   * the duplicate, so `#takeReady` fails the write instead.
   */
  #sessionExpired(call: WriteCall): void {
    simulator?.mark("a member's own session expires");
    if (this.#session?.id === call.session) this.#session = null;
    this.#toSend.push(call);
    this.wake();
  }

  #fail(call: Call, refusal: RequestRefusal): void {
    if (call instanceof WriteCall) this.#session?.remove(call);
    simulator?.mark("a forwarded write ends with an unknown outcome", call.mayBeDone);
    call.refused(call.mayBeDone ? NO_ANSWER : refusal);
  }

  /** Treats the matching sent calls as lost. Each is queued again, or fails if it must not be repeated. */
  #treatAsLost(isLost: (call: Call) => boolean): void {
    for (const call of this.#inFlight.values(isLost)) {
      this.#inFlight.delete(call.id);
      call.mayBeDone = changesSomething(call);
      simulator?.mark("a forwarded call is sent again");
      if (isRepeatable(call)) this.#toSend.push(call);
      else this.#fail(call, NO_ANSWER);
    }
    this.wake();
  }

  #requeueRetries(): void {
    if (this.#toRetry.length > 0) this.#toSend = [...this.#toRetry.splice(0), ...this.#toSend];
    this.wake();
  }

  /** Fails the matching calls, whether they were sent or are still waiting. */
  #failMatching(shouldFail: (call: Call) => boolean, refusal: RequestRefusal): void {
    for (const call of this.#inFlight.values(shouldFail)) {
      this.#inFlight.delete(call.id);
      call.mayBeDone = changesSomething(call);
      this.#toSend.push(call);
    }
    this.#failUnsent(shouldFail, refusal);
  }

  #failUnsent(shouldFail: (call: Call) => boolean, refusal: RequestRefusal): void {
    const failedCalls = this.#toSend.filter(shouldFail);
    if (failedCalls.length > 0) this.#toSend = this.#toSend.filter((call) => !shouldFail(call));
    for (const call of failedCalls) this.#fail(call, refusal);
  }

  readonly #flush = (): void => {
    this.#isFlushWanted = false;
    const leader = this.#leader;
    if (leader === null) return;
    const nowMs = performance.now();
    if (this.#leads()) {
      for (const call of this.#takeReady(nowMs)) this.#serveHere(call);
      return;
    }
    const lane = this.#options.laneTo(leader.name);
    if (lane?.open() === true) this.#sendAll(this.#takeReady(nowMs), lane, nowMs);
  };

  /** Removes and returns the calls that can be sent now. Writes that need a session stay queued until one is open. */
  #takeReady(nowMs: number): Call[] {
    const waiting = this.#toSend;
    this.#toSend = [];
    const ready: Call[] = [];
    const failedCalls: Call[] = [];
    for (const call of waiting) {
      if (call.isAbandoned || call.expiresAtMs <= nowMs || this.#hasLostSession(call)) failedCalls.push(call);
      else if (this.#tryAssignSequence(call)) ready.push(call);
      else this.#toSend.push(call);
    }
    const lastNeedingSession = this.#toSend.at(-1);
    if (lastNeedingSession !== undefined) this.#openSession(lastNeedingSession.expiresAtMs);
    for (const call of failedCalls) this.#fail(call, LEADER_UNREACHABLE);
    return ready;
  }

  #hasLostSession(call: Call): boolean {
    simulator?.mark(
      "a member's own session expires under a write that may be done",
      call.mayBeDone && call instanceof WriteCall && call.session > 0 && call.session !== this.#session?.id,
    );
    return call.mayBeDone && call instanceof WriteCall && call.session !== this.#session?.id;
  }

  /** Assigns a sequence number to a write that needs one. Returns false if no session is open yet. */
  #tryAssignSequence(call: Call): boolean {
    if (call instanceof RequestCall || !call.needsSession) return true;
    if (this.#session === null) return false;
    if (call.session !== this.#session.id) this.#session.add(call);
    return true;
  }

  #openSession(expiresAtMs: number): void {
    if (this.#isOpeningSession) return;
    this.#isOpeningSession = true;
    const command: Command = { kind: "sessionOpen", ttlMs: SESSION_TTL_MS };
    const refused = (refusal: RequestRefusal): void => {
      // If no session can be opened, fail the writes that need one. UNAVAILABLE is the exception: it may only mean that
      // this `sessionOpen` timed out, so the writes keep waiting for another attempt.
      if (refusal.code !== "UNAVAILABLE") this.#failUnsent(needsSession, refusal);
    };
    const done = (result: CommandResult): void => {
      if (result.kind === "sessionOpen") this.#session = new OwnSession(result.session);
      else refused(NO_SESSION_LEFT);
    };
    const ended = (): void => {
      this.#isOpeningSession = false;
      this.wake();
    };
    // If any waiting call has a user, the session is opened as MEMBER_USER, so that no client can take it over (A5).
    const user = this.#toSend.some((call) => call.user !== 0) ? MEMBER_USER : 0;
    const origin = {
      user,
      caller: { closed: false, permitted: ended, ended },
      expiresAtMs,
      answer: { done, refused },
    };
    this.add(new WriteCall(command, origin), false);
  }

  #leads(): boolean {
    return this.#options.serving()?.group.leads === true;
  }

  /** Gives this copy of the call a new id. `to` is the leader's name, or "" if this node serves the call itself. */
  #noteSent(call: Call, to: string): void {
    this.#lastId += 1;
    call.id = this.#lastId;
    call.sentTo = to;
    call.term = this.#leader?.term ?? 0;
    this.#inFlight.set(call.id, call);
  }

  #serveHere(call: Call): void {
    simulator?.mark("a forwarder becomes the leader and serves its own retry", call.mayBeDone);
    this.#noteSent(call, "");
    if (call instanceof RequestCall) {
      this.#localHandler.serve(requestFrame(call, performance.now()), call.user);
      return;
    }
    const { command, expiresAtMs, id, number, session } = call;
    const answeredBelow = this.#session?.answeredBelow ?? 0;
    const place = number === 0 ? NO_SESSION : { session, number, answeredBelow, predecessor: 0 };
    this.#localHandler.write(id, command, forwardedEnvelope(call, place), expiresAtMs);
  }

  #sendAll(calls: readonly Call[], lane: LeaderLane, nowMs: number): void {
    const session = this.#session?.id ?? 0;
    const answeredBelow = this.#session?.answeredBelow ?? 0;
    const head = { hasLightClients: this.#hasLightClients, session, answeredBelow };
    this.#hasLightClients = false;
    let from = 0;
    while (from < calls.length) {
      const to = this.#prepareFrame(calls, from);
      simulator?.mark("forwarded calls need several frames", from > 0);
      const frameCalls = calls.slice(from, to);
      const isSent = lane.send(callsFrame(frameCalls, head, nowMs));
      if (!isSent) {
        for (const call of frameCalls) this.#inFlight.delete(call.id);
        this.#toRetry = this.#toRetry.concat(calls.slice(from));
        return;
      }
      from = to;
    }
  }

  /** Notes the calls from `from` on as sent, until they fill a frame. Returns the position after the last one. */
  #prepareFrame(calls: readonly Call[], from: number): number {
    let to = from;
    for (let bytes = 0; to < calls.length && bytes < FRAME_BYTES; to += 1) {
      const call = calls[to] as Call;
      this.#noteSent(call, this.#leader?.name ?? "");
      if (call instanceof WriteCall) bytes += call.commandBytes;
    }
    return to;
  }
}

function leavesOutcomeUnknown({ mayBeDone }: Call, result: CommandResult): boolean {
  // "notKept" means that the write ran, but its result is unavailable.
  if (result.kind === "notKept") return true;
  // A resent copy normally gets the first copy's result from the session. UNAUTHENTICATED is different: it says only
  // that this copy was rejected, and an earlier copy may have succeeded.
  return result.kind === "refused" && result.code === "UNAUTHENTICATED" && mayBeDone;
}

/**
 * Returns true if the result is an OVERLOADED refusal that should be retried, which is so in two cases:
 * - An earlier copy of the write may have succeeded, and only a retry can reveal the outcome.
 * - The leader has reached its limit on results stored for sessions. Space is freed as soon as the receipt of those
 *   results is confirmed.
 */
function isToBeSentAgain({ mayBeDone }: Call, result: CommandResult): boolean {
  if (result.kind !== "refused" || result.code !== "OVERLOADED") return false;
  return mayBeDone || "sessionResultsMax" in result.facts || "allResultsMax" in result.facts;
}

/**
 * Returns true if a write with this result can be acknowledged before this node has applied it. That is safe for writes
 * to keys, because later reads of keys wait until the write is applied. Lookups of other state, such as leases, the
 * compaction floor and alarms, do not wait, so a write that changes such state must be applied first.
 */
function mayAcknowledgeBeforeApply({ kind }: CommandResult): boolean {
  return (
    kind === "put" ||
    kind === "txn" ||
    kind === "delete" ||
    kind === "refused" ||
    kind === "leaseKeepAlive" ||
    kind === "sessionOpen"
  );
}

function isRepeatable(call: Call): boolean {
  return call instanceof WriteCall || !call.changesMembers;
}

/** Returns true if the call has side effects, so that an unknown outcome must be reported to the client. */
function changesSomething(call: Call): boolean {
  return call instanceof WriteCall ? call.needsSession : call.changesMembers;
}

function needsSession(call: Call): boolean {
  return call instanceof WriteCall && call.needsSession;
}
