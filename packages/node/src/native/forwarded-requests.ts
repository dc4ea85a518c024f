import { Op, decodeClientFrame } from "@raftkv/protocol";
import { InvariantViolation } from "raft-ts";
import { Login } from "../auth/login.js";
import { NOT_FORWARDED } from "../service/forward/forward-handler.js";
import type { ForwardHandlerOptions, ForwardingMember } from "../service/forward/forward-handler.js";
import type { Scheduler } from "../scheduling/scheduler.js";
import { ClientAdmission } from "../service/scheduling/client-admission.js";
import type { NativeDispatcher } from "./dispatcher.js";
import type { Requester } from "./requester.js";
import type { NativeSink } from "./watches.js";

/** A member forwards only these as requests. It serves other reads itself, and forwards writes as commands. */
const LEADERS_OPS: ReadonlySet<number> = new Set([
  Op.leaseTimeToLive,
  Op.leaseList,
  Op.keyTimeToLive,
  Op.memberList,
  Op.memberChange,
  Op.leaderTransfer,
]);

/** Returns the function with which the leader serves the requests that a member forwards for its clients. */
export function forwardedRequests(
  dispatcher: NativeDispatcher,
  scheduler: Scheduler,
): ForwardHandlerOptions["serveRequests"] {
  // The read path keeps a queue for each requester, so reuse one requester for each member and user.
  const requesters = new WeakMap<ForwardingMember, Map<number, Requester & NativeSink>>();
  return (frame, member, user) => {
    const byUser = requesters.get(member) ?? new Map<number, Requester & NativeSink>();
    const requester = byUser.get(user) ?? requesterOf(member, user, scheduler);
    requesters.set(member, byUser.set(user, requester));
    const { refused, requests } = decodeClientFrame(frame, dispatcher.limits);
    for (const refusal of refused) member.refused(refusal.requestId, refusal);
    for (const request of requests) {
      if (LEADERS_OPS.has(request.op)) dispatcher.serve(request, null, requester);
      else member.refused(request.requestId, NOT_FORWARDED);
    }
  };
}

function requesterOf(member: ForwardingMember, user: number, scheduler: Scheduler): Requester & NativeSink {
  return {
    login: new Login("", user),
    get closed() {
      return member.closed;
    },
    // The client's limits are enforced by the forwarding member.
    isBehind: false,
    unsentBytes: 0,
    admission: new ClientAdmission(scheduler, () => undefined),
    answer: (reply) => member.reply(reply),
    refused: (id, refusal) => member.refused(id, refusal),
    applied: never,
    tell: never,
    send: never,
  };
}

function never(): never {
  throw new InvariantViolation("forwarded requests neither write nor watch");
}
