import { servesData } from "@raftkv/node/internal/light";
import { isLearnerToEtcd } from "./cluster/cluster-service.js";
import type { Call, DuplexHandler, Handler, RequestListener, Route } from "./calls/call.js";
import type { Status } from "./wire/status.js";
import { KV, Maintenance } from "./wire/index.js";
import type { Method, RangeRequest } from "./wire/index.js";
import { statusOfFailure } from "./api/caller.js";
import { NOT_FOR_LEARNER, NO_LEADER } from "./wire/errors.js";
import { requiresLeader } from "./api/local-member.js";
import type { LocalMember } from "./api/local-member.js";

/**
 * The grace period, in election timeouts, before a stream with the `hasleader` header fails with "no leader". etcd's Go
 * client gives up a watch on that error, so an ordinary election must not cause it. New streams get the grace period
 * too, because the clients of a dead leader reconnect to other members during the election.
 */
const ELECTIONS_WITHOUT_LEADER = 3;
const CHECK_INTERVAL_MS = 250;
const ABOUT_THIS_NODE: readonly Method[] = [Maintenance.Status, Maintenance.Defragment, Maintenance.Alarm];

/**
 * Applies the checks that etcd makes before every call. A learner serves only a few methods. While no leader is known,
 * a call with the `hasleader` header is treated by its kind:
 * - A unary call fails at once.
 * - A call with one request and a stream of responses waits for a leader, and fails when the grace period is over.
 * - A call with a stream of requests is served, and also fails when the grace period is over.
 */
export class Gate {
  readonly #member: LocalMember;
  readonly #leaderRequiredStreams = new Set<Call<unknown>>();
  /** New streams that are held until a leader is known, because their first read would otherwise fail. */
  readonly #streamsAwaitingLeader = new Map<Call<unknown>, () => void>();
  /** The last time a leader was known, or null before the first tick. */
  #leaderSeenMs: number | null = null;
  #isGraceOver = false;
  #nextCheckMs = 0;
  /** These two are cached, so that the usual call, to a voter with a leader, skips the checks. */
  #isLearner = false;
  #hasLeader = false;

  constructor(member: LocalMember) {
    this.#member = member;
  }

  /** Wraps a route in the checks. A route with a stream of requests has `open`, and every other route has `handle`. */
  guard(route: Route): Route {
    const { method } = route;
    if (route.handle === null) return { ...route, open: (call) => this.#open(route.open, method, call) };
    const { handle } = route;
    return { ...route, handle: (request, call) => this.#handle(handle, method, request, call) };
  }

  leaderChanged(): void {
    this.#hasLeader = this.#member.node.leader !== null;
  }

  tick(nowMs: number): void {
    const { options } = this.#member.node;
    this.leaderChanged();
    if (this.#hasLeader || this.#leaderSeenMs === null) this.#leaderSeenMs = nowMs;
    this.#isGraceOver = nowMs - this.#leaderSeenMs > ELECTIONS_WITHOUT_LEADER * options.electionTimeoutMs;
    if (this.#hasLeader && this.#streamsAwaitingLeader.size > 0) this.#beginWaitingStreams();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    this.#refreshRole();
    this.#checkStreams();
  }

  /** Fails the streams that require a leader once the grace period is over, and forgets those that have ended. */
  #checkStreams(): void {
    for (const call of this.#leaderRequiredStreams) {
      if (this.#isGraceOver && !call.isOver) {
        // `fail` does not call `onCancel`, but the stream's handler needs that call to clean up.
        const { onCancel } = call;
        call.fail(NO_LEADER);
        onCancel?.();
      }
      if (!call.isOver) continue;
      this.#leaderRequiredStreams.delete(call);
      this.#streamsAwaitingLeader.delete(call);
    }
  }

  #beginWaitingStreams(): void {
    for (const [call, begin] of this.#streamsAwaitingLeader) {
      this.#streamsAwaitingLeader.delete(call);
      try {
        if (!call.isOver) begin();
      } catch (error) {
        call.fail(statusOfFailure(this.#member, error));
      }
    }
  }

  #handle(handle: Handler<unknown, unknown>, method: Method, request: unknown, call: Call<unknown>): void {
    if (!this.#isAllowedNow(method)) return call.fail(this.#member.unavailable);
    const isStream = method.kind !== "unary";
    const isVoterWithLeader = this.#hasLeader && !this.#isLearner;
    const refusal = isVoterWithLeader ? null : this.#refusalOf(call, method, request);
    if (isStream && requiresLeader(call)) this.#leaderRequiredStreams.add(call);
    if (refusal !== null) return call.fail(refusal);
    // `tick` begins the waiting streams, so none waits before the first tick.
    const mustWait = isStream && this.#leaderSeenMs !== null && this.#lacksLeader(call);
    if (mustWait) this.#streamsAwaitingLeader.set(call, () => handle(request, call));
    else handle(request, call);
  }

  /** Whether the node takes this call now. A starting node must first load its state, or it would seem empty (C30). */
  #isAllowedNow(method: Method): boolean {
    const { condition, node } = this.#member;
    if (servesData(condition.calls) || ABOUT_THIS_NODE.includes(method)) return true;
    return condition.calls === "later" && node.members().length > 0;
  }

  #open(
    open: DuplexHandler<unknown, unknown>,
    method: Method,
    call: Call<unknown>,
  ): RequestListener<unknown> {
    const refusal = this.#refusalOf(call, method, null);
    if (refusal !== null) {
      call.fail(refusal);
      return { onRequest: () => undefined, onEnd: () => undefined };
    }
    if (requiresLeader(call)) this.#leaderRequiredStreams.add(call);
    return open(call);
  }

  /** @param request null if the method takes a stream of requests. */
  #refusalOf(call: Call<unknown>, method: Method, request: unknown): Status | null {
    // Refresh the cached role before rejecting the call, because this member may have just been promoted.
    if (this.#isLearner) this.#refreshRole();
    if (this.#isLearner && !isAllowedOnLearner(method, request)) return NOT_FOR_LEARNER;
    const hasGrace = method.kind !== "unary" && !this.#isGraceOver;
    return !hasGrace && this.#lacksLeader(call) ? NO_LEADER : null;
  }

  #lacksLeader(call: Call<unknown>): boolean {
    return this.#member.node.leader === null && requiresLeader(call);
  }

  #refreshRole(): void {
    const { node } = this.#member;
    this.#isLearner = node.members().some((info) => info.serverId === node.serverId && isLearnerToEtcd(info));
  }
}

function isAllowedOnLearner(method: Method, request: unknown): boolean {
  if (method === KV.Range) return (request as RangeRequest).serializable;
  return method === Maintenance.Status || method === Maintenance.Snapshot;
}
