import type { MemberVitals } from "@raftkv/node";
import type { Vitals } from "./curves.js";

/** Everything that this node has learned about one member. */
export interface Member {
  readonly name: string;
  readonly peer: string;
  readonly client: string | null;
  readonly role: "leader" | "follower" | "candidate" | "learner" | "unstarted";
  readonly isWitness: boolean;
  readonly isVoter: boolean;
  /**
   * How the member responded to this node's request for its vitals. `late` means
   * that it missed the deadline. It is `cutOff` rather than `down` if the leader still reaches it.
   */
  readonly state: "answered" | "late" | "cutOff" | "down";
  /** Whether the leader hears the member, or null if that is unknown. */
  readonly isHeard: boolean | null;
  /** The last error of this node's connection to the member. */
  readonly error: string | null;
  /** The log entries that the member lacks, or null if that is unknown. */
  readonly lag: number | null;
  /** How far the member's clock is ahead of the median of all members' clocks. */
  readonly clockAheadMs: number | null;
  readonly vitals: Vitals | null;
}

/**
 * Joins what each member says about itself with what the leader says about it.
 *
 * This node has asked every member for a report, its vitals. `probes` has the outcomes, with this node's own first.
 * Each report also lists all members. The leader's list is preferred, because only the leader knows who is alive.
 */
export function membersOf(probes: readonly MemberVitals[]): Member[] {
  const answeredProbes = probes.filter((probe) => probe.state === "answered");
  const reports = answeredProbes.map(({ vitals }) => vitals);
  const { leader, isLeaderUnreachable } = leaderOf(probes, reports);
  const leaderReport = reports.find(({ status }) => status.name === leader);
  const memberList = (leaderReport ?? reports[0])?.members ?? [];
  const isThisNodeCutOff = leader !== undefined && isLeaderUnreachable;
  const newestIndex = Math.max(...reports.map(({ status }) => status.lastIndex));
  const medianMs = median(answeredProbes.map(({ clockAheadMs }) => clockAheadMs));
  const members = probes.map((probe): Member => {
    const { name } = probe;
    const listEntry = memberList.find((member) => member.name === name);
    const ownReport = probe.state === "answered" ? probe.vitals : null;
    // A new leader counts the whole log as missing until a member has answered it, so such a lag is not trusted.
    const lagsByWholeLog = listEntry?.lag === leaderReport?.status.lastIndex;
    const listedLag = lagsByWholeLog ? null : listEntry?.lag;
    const lagByOwnReport = ownReport === null ? null : newestIndex - ownReport.status.lastIndex;
    let isHeard = listEntry?.alive ?? null;
    if (name === leader) isHeard = true;
    else if (probe === probes[0] && isThisNodeCutOff) isHeard = false;
    return {
      name,
      peer: listEntry?.peer ?? "",
      client: listEntry?.client ?? null,
      role: name === leader ? "leader" : roleOfNonLeader(listEntry, ownReport),
      isWitness: listEntry?.witness ?? false,
      isVoter: listEntry?.role === "voter",
      state: stateOf(probe, isHeard),
      isHeard,
      error: probe.state === "unreachable" ? probe.reason : null,
      lag: listedLag ?? lagByOwnReport,
      clockAheadMs: probe.state === "answered" ? probe.clockAheadMs - medianMs : null,
      vitals: ownReport,
    };
  });
  return members.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** Returns the leader's name, if there is one, and whether this node fails to reach the reported leader. */
function leaderOf(probes: readonly MemberVitals[], reports: readonly Vitals[]) {
  // A deposed leader may not know of its successor yet, so only the newest term counts.
  const term = Math.max(...reports.map(({ status }) => status.term));
  const reportsWithLeader = reports.filter(({ status }) => status.term === term && status.leader !== null);
  const namedLeader = reportsWithLeader[0]?.status.leader;
  const isLeaderUnreachable = probes.some(
    ({ name, state }) => name === namedLeader && state === "unreachable",
  );
  // A node still names its leader for a while after losing the connection. So a leader that this node cannot reach
  // counts only if another member reports a leader too.
  const isConfirmed = !isLeaderUnreachable || reportsWithLeader.some((report) => report !== reports[0]);
  return { leader: isConfirmed ? namedLeader : undefined, isLeaderUnreachable };
}

function roleOfNonLeader(
  listEntry: Vitals["members"][number] | undefined,
  ownReport: Vitals | null,
): Member["role"] {
  const role = listEntry?.role ?? "unstarted";
  if (role !== "voter") return role;
  const isCandidate = ownReport?.status.role === "candidate" || ownReport?.status.role === "preCandidate";
  return isCandidate ? "candidate" : "follower";
}

function stateOf({ state }: MemberVitals, isHeard: boolean | null): Member["state"] {
  if (state !== "unreachable") return state;
  return isHeard === true ? "cutOff" : "down";
}

/** Of two middle values, this takes the one nearer to this node's own clock, which is 0. */
function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const low = sorted[(sorted.length - 1) >> 1] ?? 0;
  const high = sorted[sorted.length >> 1] ?? 0;
  return Math.abs(low) < Math.abs(high) ? low : high;
}
