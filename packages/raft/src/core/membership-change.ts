import { unreachable } from "./invariant.js";
import type { Configuration, LeaseSettings, MemberDirectory, ServerId } from "./types.js";

/**
 * A change to one member.
 * - `addLearner`: adds a member that receives the log but has no vote. A witness stores only the log (R24).
 * - `promote`: makes a nearly caught-up learner a voter (R22). A witness remains a witness.
 * - `demote`: makes a voter a learner.
 * - `remove`: removes a voter or learner.
 */
export type MemberChange =
  | { readonly kind: "addLearner"; readonly id: ServerId; readonly witness: boolean }
  | { readonly kind: "promote"; readonly id: ServerId }
  | { readonly kind: "demote"; readonly id: ServerId }
  | { readonly kind: "remove"; readonly id: ServerId };

/** An atomic change to the members (§4), to the directory of their names and addresses, or to both. */
export interface MembershipChange {
  readonly members: readonly MemberChange[];
  /**
   * - `auto`: uses a joint configuration (§4.3) only if more than one voter is added or removed (§4.2).
   * - `always`: uses a joint configuration, which the leader leaves automatically.
   * - `manual`: uses a joint configuration, which stays until `leaveJoint`.
   */
  readonly joint: "auto" | "always" | "manual";
  /** Replaces the current directory. If omitted, the directory is unchanged. */
  readonly directory?: MemberDirectory;
}

/**
 * Why a membership change was refused.
 * - `changeInFlight`: the previous change is uncommitted or still joint (R21), or a transfer is in progress (R20).
 * - `termNotCommitted`: the leader has not yet committed an entry of its own term (R21).
 * - `alreadyMember`, `notMember`, `notLearner`, `notVoter`: the server's current role does not fit the change.
 * - `notCaughtUp`: the learner is too far behind, has not acknowledged anything to this leader (R22), or lacks
 *   entries that witnesses may have compacted (R24).
 * - `noDataVoter`: no voter with data would remain.
 * - `noChange`: the change has no effect, or there is no joint configuration to leave.
 * - `badLease`: the lease settings are out of range.
 */
export type MembershipRefusal =
  | "notLeader"
  | "noLeader"
  | "changeInFlight"
  | "termNotCommitted"
  | "alreadyMember"
  | "notMember"
  | "notLearner"
  | "notVoter"
  | "notCaughtUp"
  | "noDataVoter"
  | "noChange"
  | "badLease";

export const isJoint = (configuration: Configuration): boolean => configuration.outgoing.length > 0;

export const isMember = ({ voters, outgoing, learners }: Configuration, id: ServerId): boolean =>
  voters.includes(id) || outgoing.includes(id) || learners.includes(id);

/** Applies `change` to a non-joint configuration. Returns the new configuration or a refusal. */
export function applyChange(
  current: Configuration,
  change: MembershipChange,
): Configuration | MembershipRefusal {
  const voters = new Set(current.voters);
  const learners = new Set(current.learners);
  const witnesses = new Set(current.witnesses);
  for (const member of change.members) {
    const refusal = changeMember(member, voters, learners, witnesses);
    if (refusal !== null) return refusal;
  }
  if (![...voters].some((id) => !witnesses.has(id))) return "noDataVoter";
  const { directory } = change;
  if (directory === undefined && hasSameIds(voters, current.voters) && hasSameIds(learners, current.learners))
    return "noChange";
  const needsJoint = change.joint !== "auto" || changedVoters(voters, current.voters) > 1;
  const next: Configuration = {
    ...current,
    voters: [...voters],
    outgoing: needsJoint ? current.voters : [],
    learners: [...learners],
    autoLeave: change.joint !== "manual",
    ...(directory === undefined ? {} : { directory }),
  };
  // A removed witness remains a witness for as long as the joint configuration includes it.
  return {
    ...next,
    witnesses: [...new Set([...current.witnesses, ...witnesses])].filter((id) => isMember(next, id)),
  };
}

/** Returns the configuration that follows a joint one (§4.3). */
export function withoutOutgoing(joint: Configuration): Configuration {
  const successor = { ...joint, outgoing: [] };
  return { ...successor, witnesses: joint.witnesses.filter((id) => isMember(successor, id)) };
}

export function isValidLease({ electionTimeoutMicros, marginPercent }: LeaseSettings): boolean {
  return (
    Number.isSafeInteger(electionTimeoutMicros) &&
    electionTimeoutMicros > 0 &&
    marginPercent > 0 &&
    marginPercent < 100
  );
}

function changeMember(
  member: MemberChange,
  voters: Set<ServerId>,
  learners: Set<ServerId>,
  witnesses: Set<ServerId>,
): MembershipRefusal | null {
  const { id } = member;
  switch (member.kind) {
    case "addLearner":
      // Adding an existing member again could silently change its role (R22).
      if (voters.has(id) || learners.has(id)) return "alreadyMember";
      learners.add(id);
      if (member.witness) witnesses.add(id);
      return null;
    case "promote":
      if (!learners.delete(id)) return "notLearner";
      voters.add(id);
      return null;
    case "demote":
      if (!voters.delete(id)) return "notVoter";
      learners.add(id);
      return null;
    case "remove":
      if (!voters.delete(id) && !learners.delete(id)) return "notMember";
      witnesses.delete(id);
      return null;
    default:
      return unreachable(member);
  }
}

function changedVoters(voters: ReadonlySet<ServerId>, before: readonly ServerId[]): number {
  const commonVoters = before.filter((id) => voters.has(id)).length;
  return voters.size - commonVoters + (before.length - commonVoters);
}

function hasSameIds(now: ReadonlySet<ServerId>, before: readonly ServerId[]): boolean {
  return now.size === before.length && before.every((id) => now.has(id));
}
