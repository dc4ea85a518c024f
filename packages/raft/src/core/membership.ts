import { hasCommittedInTerm, maybeCommit } from "./commit.js";
import { broadcastHeartbeats } from "./heartbeat.js";
import { askToCampaign, bestTarget } from "./leadership-transfer.js";
import { applyChange, isJoint, isValidLease, withoutOutgoing } from "./membership-change.js";
import type { MembershipChange, MembershipRefusal } from "./membership-change.js";
import { appendOwn } from "./own-entry.js";
import { isVoter } from "./quorum.js";
import { becomeFollower } from "./role.js";
import type { RaftState } from "./state.js";
import type { Configuration, LeaseSettings } from "./types.js";

type Command = "changeMembership" | "leaveJoint" | "changeLease";

/** Changes the membership in one step if that is safe, otherwise through a joint configuration (§4.2, §4.3). */
export function handleChangeMembership(state: RaftState, change: MembershipChange): void {
  const stateRefusal = refusalOfAnyChange(state);
  if (stateRefusal !== null) {
    refuse(state, "changeMembership", stateRefusal);
    return;
  }
  // `applyChange` returns the new configuration, or a refusal as a string.
  const next = applyChange(state.log.configuration, change);
  const refusal = typeof next === "string" ? next : refusalOfLaggingLearner(state, change);
  if (refusal !== null) refuse(state, "changeMembership", refusal);
  else if (typeof next !== "string") appendConfiguration(state, next);
}

export function handleLeaveJoint(state: RaftState): void {
  const { log } = state;
  let refusal = refusalUnlessLeader(state);
  if (refusal === null && !isJoint(log.configuration)) refusal = "noChange";
  if (refusal === null && log.configurationIndex > state.commitIndex) refusal = "changeInFlight";
  if (refusal !== null) refuse(state, "leaveJoint", refusal);
  else appendConfiguration(state, withoutOutgoing(log.configuration));
}

/** Lease settings are part of the configuration, so they apply as soon as the entry is appended (R19, R21). */
export function handleChangeLease(state: RaftState, lease: LeaseSettings | null): void {
  let refusal = refusalOfAnyChange(state);
  if (refusal === null && lease !== null && !isValidLease(lease)) refusal = "badLease";
  if (refusal !== null) {
    refuse(state, "changeLease", refusal);
    return;
  }
  state.leaseSinceMicros = state.nowMicros ?? 0;
  appendConfiguration(state, { ...state.log.configuration, lease });
}

/** Leaves a committed joint configuration, including one inherited from the previous leader (§4.3, R21). */
export function leaveJointWhenCommitted(state: RaftState): void {
  const { log } = state;
  const { configuration } = log;
  if (!isJoint(configuration) || !configuration.autoLeave) return;
  if (log.configurationIndex > state.commitIndex || !hasCommittedInTerm(state)) return;
  appendConfiguration(state, withoutOutgoing(configuration));
}

/**
 * A leader that is removed as a voter steps down once that change is committed (§4.2.2). It first broadcasts the commit
 * index and asks the best successor to campaign, so that the group need not wait for a timeout.
 */
export function stepDownWhenRemoved(state: RaftState): void {
  const { log, options } = state;
  if (isVoter(log.configuration, options.id) || log.configurationIndex > state.commitIndex) return;
  broadcastHeartbeats(state);
  const successor = bestTarget(state);
  if (successor !== null) askToCampaign(state, successor);
  becomeFollower(state, state.currentTerm, null);
}

function appendConfiguration(state: RaftState, configuration: Configuration): void {
  appendOwn(state, configuration);
  // The new configuration may have a smaller quorum, which may be enough to commit more entries.
  maybeCommit(state);
}

function refusalUnlessLeader(state: RaftState): MembershipRefusal | null {
  if (state.role === "leader") return null;
  return state.leader === null ? "noLeader" : "notLeader";
}

/** Allows one change at a time, and none before the leader has committed an entry of its term (§4.1, R21). */
function refusalOfAnyChange(state: RaftState): MembershipRefusal | null {
  const { log } = state;
  const refusal = refusalUnlessLeader(state);
  if (refusal !== null) return refusal;
  if (!hasCommittedInTerm(state)) return "termNotCommitted";
  // The log must not grow during a leadership transfer, and a change would append an entry (R20).
  if (state.transfer !== null) return "changeInFlight";
  return isJoint(log.configuration) || log.configurationIndex > state.commitIndex ? "changeInFlight" : null;
}

/**
 * Refuses to promote a lagging learner, which would enlarge the quorum without helping to reach it (§4.2.1, R22). A
 * learner that is being probed or needs a snapshot counts as lagging, however short the log is.
 *
 * Witnesses (members that store only the log) may have compacted entries from before the learner joined. If the members
 * with data failed, nobody could send the learner those entries. In a group with witnesses, the learner must therefore
 * have the log up to the current configuration entry (R24).
 */
function refusalOfLaggingLearner(state: RaftState, change: MembershipChange): MembershipRefusal | null {
  const { log, options, progress } = state;
  for (const member of change.members) {
    if (member.kind !== "promote") continue;
    const learner = progress.get(member.id);
    if (learner === undefined || learner.state !== "replicate") return "notCaughtUp";
    if (log.lastIndex - learner.matchIndex > options.promotionLagEntriesMax) return "notCaughtUp";
    if (log.configuration.witnesses.length > 0 && learner.matchIndex < log.configurationIndex)
      return "notCaughtUp";
  }
  return null;
}

function refuse(state: RaftState, command: Command, reason: MembershipRefusal): void {
  state.outbox.refused.push({ command, reason, leader: state.leader });
}
