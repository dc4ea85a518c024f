import type { MemberInfo } from "@raftkv/client";

/** Returns how many voters with data must be added for a new witness to leave witnesses in the minority (R24). */
export function missingDataVoters(members: readonly MemberInfo[]): number {
  const voters = members.filter(({ role }) => role === "voter");
  const witnesses = voters.filter(({ witness }) => witness).length;
  return Math.max(0, 2 * (witnesses + 1) - voters.length);
}

export function kindOf(member: MemberInfo, members: readonly MemberInfo[]): string {
  const { leader, role, willVote, witness } = member;
  const missing = witness ? missingDataVoters(members) : 0;
  const vote =
    missing === 0 ? "will vote" : `votes once ${missing} more with data ${missing === 1 ? "does" : "do"}`;
  const more = [...(leader ? ["leader"] : []), ...(witness ? ["witness"] : []), ...(willVote ? [vote] : [])];
  return more.length === 0 ? role : `${role} (${more.join(", ")})`;
}
