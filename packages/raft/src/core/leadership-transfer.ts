import { startElection } from "./election.js";
import type { TimeoutNow } from "./messages.js";
import type { Progress } from "./progress.js";
import { isVoter } from "./quorum.js";
import type { TransferRefusal } from "./ready.js";
import { isWitness } from "./state.js";
import type { RaftState } from "./state.js";
import type { ServerId } from "./types.js";

/** Starts a transfer (§3.10). The leader rejects proposals (R20) until the target has caught up and campaigned. */
export function handleTransferLeadership(state: RaftState, to: ServerId | null): void {
  if (state.role !== "leader") {
    refuse(state, state.leader === null ? "noLeader" : "notLeader");
    return;
  }
  const target = to ?? bestTarget(state);
  if (target === null || !mayLead(state, target)) {
    refuse(state, "noTarget");
    return;
  }
  if (state.transfer !== null) {
    if (state.transfer.to !== target) refuse(state, "inProgress");
    return;
  }
  startTransfer(state, target, { commanded: true });
}

/**
 * Starts a transfer and gives up the leader's lease for the rest of the term. The lease is no longer safe, because
 * voters will elect the transfer's target even if they have promised to honor the lease (R19).
 */
export function startTransfer(
  state: RaftState,
  to: ServerId,
  { commanded }: { readonly commanded: boolean },
): void {
  state.transfer = { to, commanded, elapsedTicks: 0, asked: false };
  state.leaseEnded = true;
}

/** Sends TimeoutNow once the target has the whole log. */
export function advanceTransfer(state: RaftState): void {
  const { log, progress, transfer } = state;
  if (transfer === null || transfer.asked) return;
  if (progress.get(transfer.to)?.matchIndex !== log.lastIndex) return;
  transfer.asked = true;
  askToCampaign(state, transfer.to);
}

export function askToCampaign(state: RaftState, to: ServerId): void {
  state.outbox.send({
    kind: "timeoutNow",
    from: state.options.id,
    to,
    term: state.currentTerm,
    lastLogIndex: state.log.lastIndex,
  });
}

/** Aborts a transfer that has not succeeded within an election timeout (R20). */
export function tickTransfer(state: RaftState): void {
  const { transfer } = state;
  if (transfer === null) return;
  transfer.elapsedTicks += 1;
  const isIneligible = !mayLead(state, transfer.to);
  if (!isIneligible && transfer.elapsedTicks < state.options.electionTimeoutTicks) return;
  const target = state.progress.get(transfer.to);
  // A target that got TimeoutNow and did not take over counts as having declined. `bestTarget` tries it last.
  if (transfer.asked && target !== undefined) target.declinedTick = state.ticks;
  state.transfer = null;
  if (transfer.commanded) refuse(state, "expired");
}

/** Starts an election at the leader's request, unless the leader or the log has changed since (R20). */
export function handleTimeoutNow(state: RaftState, message: TimeoutNow): void {
  const stale = message.lastLogIndex !== state.log.lastIndex || state.leader !== message.from;
  if (stale || state.role !== "follower" || !isVoter(state.log.configuration, state.options.id)) return;
  // A server with a damaged store declines, because as leader it would only have to pass leadership on (R26).
  if (state.isStoreDamaged) return;
  // A transfer skips the pre-vote, and voters grant their votes even while they hear from the leader (§3.10, R4).
  startElection(state, { transfer: true });
}

/**
 * Picks the most up-to-date voter that is not a witness and was heard from recently. Voters that failed to take over
 * before are tried last.
 *
 * A tie goes to the next id after this server's own, wrapping around, so repeated transfers reach every voter. This
 * matters because a leader with a full disk transfers leadership (W12). If the lowest id always won, two servers with
 * full disks could pass leadership back and forth forever.
 */
export function bestTarget(state: RaftState): ServerId | null {
  const { options, progress, ticks } = state;
  let best: ServerId | null = null;
  let bestProgress: Progress | null = null;
  for (const [id, member] of progress) {
    if (!mayLead(state, id) || ticks - member.heardTick >= options.electionTimeoutTicks) continue;
    const order: number = bestProgress === null ? -1 : byFitness(member, bestProgress);
    const winsTie: boolean = order === 0 && best !== null && precedesInRing(options.id, id, best);
    if (order < 0 || winsTie) {
      best = id;
      bestProgress = member;
    }
  }
  return best;
}

/** Puts first the member whose last failure to take over is oldest (0 if none), and then the one with more log. */
function byFitness(a: Progress, b: Progress): number {
  return a.declinedTick - b.declinedTick || b.matchIndex - a.matchIndex;
}

/** Whether `a` precedes `b` in the ring of ids that starts after `ownId`. */
function precedesInRing(ownId: ServerId, a: ServerId, b: ServerId): boolean {
  const isAAbove = a > ownId;
  const isBAbove = b > ownId;
  return isAAbove === isBAbove ? a < b : isAAbove;
}

/** A voter that is leaving a joint configuration may still lead. It may be the only server with all data (R24). */
function mayLead(state: RaftState, id: ServerId): boolean {
  return id !== state.options.id && isVoter(state.log.configuration, id) && !isWitness(state, id);
}

function refuse(state: RaftState, reason: TransferRefusal): void {
  state.outbox.refused.push({ command: "transferLeadership", reason, leader: state.leader });
}
