import { Op, leaderLeasesSetReply, leaderLeasesShowReply } from "@raftkv/protocol";
import type { LeaderLeasesSetRequest, LeaderLeasesShowRequest } from "@raftkv/protocol";
import type { LeaseSettings } from "raft-ts";
import type { RequestRefusal } from "../base/refusals.js";
import type { Pace } from "../group/raft-options.js";
import { NOT_SHOWN, notLeader, unavailable } from "../base/refusals.js";
import type { Requester } from "./requester.js";
import type { MemberServiceOptions } from "./member-service.js";
import type { ServingGroup } from "../group/serving.js";
import { expiryOf } from "../service/time-left.js";

/** Shows and changes the leader lease settings (R19). The settings are in the log, so a witness knows them too. */
export class LeaderLeaseService {
  readonly #options: MemberServiceOptions;

  constructor(options: MemberServiceOptions) {
    this.#options = options;
  }

  serve(request: LeaderLeasesShowRequest | LeaderLeasesSetRequest, requester: Requester): void {
    const { deadlineMs, requestId } = request;
    const serving = this.#options.serving();
    if (serving === null) requester.refused(requestId, unavailable(this.#options.whyNot()));
    else if (request.op === Op.leaderLeasesShow)
      show(requestId, expiryOf(deadlineMs, this.#options), serving.group, requester);
    else this.#set(request, serving.group, requester);
  }

  #set(request: LeaderLeasesSetRequest, group: ServingGroup["group"], requester: Requester): void {
    const { deadlineMs, marginPercent, requestId } = request;
    const lease = marginPercent === null ? null : leaseOf(group.pace, marginPercent);
    if (lease !== null && "code" in lease) {
      requester.refused(requestId, lease);
      return;
    }
    group.members.setLeases(lease, {
      expiresAtMs: expiryOf(deadlineMs, this.#options),
      done: () => requester.answer(leaderLeasesSetReply(requestId, group.leaderLeases), 0),
      refused: (refusal) => requester.refused(requestId, refusal),
    });
  }
}

/**
 * Only the leader knows the time left on the lease, so a majority must first confirm that this node leads. If the
 * deadline passes first (`isLate`), the request gets `NOT_SHOWN`, a TIMEOUT.
 */
function show(
  requestId: number,
  expiresAtMs: number,
  group: ServingGroup["group"],
  requester: Requester,
): void {
  const refused = (isLate = false): void =>
    requester.refused(requestId, isLate ? NOT_SHOWN : notLeader(group.leader));
  const answer = (): void => requester.answer(leaderLeasesShowReply(requestId, group.leaderLeases), 0);
  if (!group.leads) refused();
  else
    group.readByMajority({
      expiresAtMs,
      granted: () => (group.leads ? answer() : refused()),
      refused,
    });
}

/**
 * Derives the lease from this leader's election timeout. All members honor the lease, even if their own election
 * timeouts differ (R19).
 */
function leaseOf(
  { electionTimeoutMs, heartbeatMs }: Pace,
  marginPercent: number,
): LeaseSettings | RequestRefusal {
  const leaseMs = (electionTimeoutMs * (100 - marginPercent)) / 100;
  if (leaseMs > heartbeatMs) return { electionTimeoutMicros: electionTimeoutMs * 1000, marginPercent };
  const message = `with a margin of ${marginPercent} % a lease ends ${leaseMs} ms after a heartbeat, and the next one comes after ${heartbeatMs} ms: take a smaller margin, or a longer election timeout`;
  return { code: "LEASES_REFUSED", message };
}
