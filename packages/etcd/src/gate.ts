import { isLearnerToEtcd } from "./cluster/cluster-service.js";
import type { Call, Route } from "./calls/call.js";
import type { Status } from "./wire/status.js";
import { KV, Maintenance } from "./wire/index.js";
import type { RangeRequest } from "./wire/index.js";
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

/** Applies the checks that etcd makes before every call: the `hasleader` header and the limits on learners. */
export class Gate {
  readonly #member: LocalMember;
  readonly #leaderRequiredStreams = new Set<Call<unknown>>();
  /** New streams that are held until a leader is known, because their first read would otherwise fail. */
  readonly #streamsAwaitingLeader = new Map<Call<unknown>, () => void>();
  /** The last time a leader was known, or null before the first tick. */
  #leaderSeenMs: number | null = null;
  #isGraceOver = false;
  #nextCheckMs = 0;
  #isLearner = false;
  #hasLeader = false;

  constructor(member: LocalMember) {
    this.#member = member;
  }

  /** Wraps a route in the checks. A route with a stream of requests has `open`, and every other route has `handle`. */
  guard(route: Route): Route {
    if (route.handle === null) return { ...route, open: (call) => this.#open(route.open, call) };
    const { handle, method } = route;
    const isAllowedOnLearner = (request: unknown): boolean =>
      method === Maintenance.Status ||
      method === Maintenance.Snapshot ||
      (method === KV.Range && (request as RangeRequest).serializable);
    const isStream = method.kind !== "unary";
    return {
      ...route,
      handle: (request, call) => {
        const isVoterWithLeader = this.#hasLeader && !this.#isLearner;
        const refusal = isVoterWithLeader
          ? null
          : this.#refusalOf(call, isStream, isAllowedOnLearner(request));
        if (isStream && requiresLeader(call)) this.#leaderRequiredStreams.add(call);
        if (refusal !== null) call.fail(refusal);
        else if (isStream && this.#leaderSeenMs !== null && this.#lacksLeader(call))
          this.#streamsAwaitingLeader.set(call, () => handle(request, call));
        else handle(request, call);
      },
    };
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

  #open(open: NonNullable<Route["open"]>, call: Call<unknown>): ReturnType<typeof open> {
    const refusal = this.#refusalOf(call, true, false);
    if (refusal !== null) {
      call.fail(refusal);
      return { onRequest: () => undefined, onEnd: () => undefined };
    }
    if (requiresLeader(call)) this.#leaderRequiredStreams.add(call);
    return open(call);
  }

  #refusalOf(call: Call<unknown>, isStream: boolean, isAllowedOnLearner: boolean): Status | null {
    // Refresh the cached role before rejecting the call, because this member may have just been promoted.
    if (this.#isLearner) this.#refreshRole();
    if (this.#isLearner && !isAllowedOnLearner) return NOT_FOR_LEARNER;
    const hasGrace = isStream && !this.#isGraceOver;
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
