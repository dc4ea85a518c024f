// Diagnoses the cluster for the console. A "finding" is a problem, with its reason and advice. `findingsOf` derives
// findings from the members' statuses, and this file adds those about the connections between members.
import { findingsOf } from "@raftkv/node/internal/light";
import type { Finding } from "@raftkv/node/internal/light";
import type { Member } from "./members.js";

/** This is the limit of contrib/prometheus/alerts.yaml. */
const LAG_ENTRIES = 1_000;
/** Under load, a healthy follower is always some entries behind, so it may also lack this many seconds of writes. */
const LAG_SECONDS = 2;

export type Level = "good" | "warn" | "bad";

export interface Situation {
  readonly members: readonly Member[];
  /** The name of this node. */
  readonly node: string;
  /** Whether this node runs with --auto, under which a leader replaces a member that has lost its data. */
  readonly isAuto: boolean;
  readonly writesPerSecond: number;
  readonly nowMs: number;
}

/** A finding about one member, without the member's name. */
interface Problem extends Pick<Finding, "level" | "reason" | "advice"> {
  /** The member's condition in a word or two. */
  readonly word: string;
  /** What follows the name in the finding's title. */
  readonly predicate: string;
}

/** Returns one line on how the cluster is, and the findings behind it, worst first. */
export function diagnose(situation: Situation) {
  const { members, node } = situation;
  const voters = members.filter(({ isVoter }) => isVoter);
  const votersUp = voters.filter(isUp).length;
  const majority = majorityOf(voters);
  const leader = members.find(({ role }) => role === "leader");
  const findings = allFindings(situation);
  findings.sort((a, b) => Number(b.level === "bad") - Number(a.level === "bad"));
  const verdict = (level: Level, text: string, detail: string) => ({ level, text, detail, findings });
  if (leader === undefined && votersUp >= majority)
    return verdict(
      "warn",
      "The cluster is electing a leader.",
      "Writes and linearizable reads wait meanwhile.",
    );
  if (leader === undefined) {
    findings.unshift({
      level: "bad",
      about: null,
      title: "there is no majority",
      reason: `Either the other voters are down, or ${node} is cut off from them.`,
      advice:
        "Start the members that are down, and delete nothing. Only if they are gone for good, follow " +
        '"Recover from a lost majority" in docs/troubleshoot.md.',
    });
    const reached = `${node} reaches ${votersUp} of ${voters.length} voters, and a leader needs ${majority}.`;
    return verdict("bad", "The cluster has no majority.", `${reached} Writes and linearizable reads fail.`);
  }
  const detail = describeLeadership(leader, voters, situation);
  const [worstFinding, ...more] = findings;
  if (worstFinding === undefined) return verdict("good", "The cluster is healthy.", detail);
  if (leader.vitals?.status.diskFull === true)
    return verdict("bad", `The cluster refuses writes, because the disk of ${leader.name} is full.`, detail);
  const votersWithFullDisk = voters.filter((voter) => isUp(voter) && voter.vitals?.status.diskFull).length;
  if (votersWithFullDisk > 0 && votersUp - votersWithFullDisk < majority)
    return verdict("bad", "The cluster refuses writes, because no majority has disk space.", detail);
  const andMore = more.length > 0 ? ` (and ${more.length} more)` : "";
  return verdict("warn", `The cluster is serving, but ${worstFinding.title}${andMore}.`, detail);
}

function majorityOf(voters: readonly Member[]): number {
  return (voters.length >> 1) + 1;
}

/** Says who leads, how many voters are up, and how many of them the cluster can lose. */
function describeLeadership(leader: Member, voters: readonly Member[], { members, node }: Situation): string {
  const term = Math.max(...members.map(({ vitals }) => vitals?.status.term ?? 0));
  const leads = `${leader.name} leads in term ${term}`;
  if (voters.length === 1) return `${leads}, and is the only voter.`;
  const votersUp = voters.filter(isUp).length;
  const howMany = votersUp === voters.length ? "all" : `${votersUp} of`;
  const summary = `${leads}, and ${howMany} ${voters.length} voters are up.`;
  const spareVoters = votersUp - majorityOf(voters);
  if (spareVoters > 0) return `${summary} The cluster can lose ${spareVoters} of them.`;
  if (spareVoters === 0) return `${summary} The next failure would stop the cluster.`;
  // Without the leader's own report, this node cannot know how many voters the leader hears.
  if (leader.vitals === null) return `${summary} ${node} cannot see the others.`;
  return `${summary} The leader is about to step down.`;
}

/** A member counts towards the majority only if the leader reaches it, so the leader's view overrides this node's. */
function isUp({ isHeard, state, vitals }: Member): boolean {
  return vitals?.status.role !== "failed" && (isHeard ?? (state !== "down" && state !== "late"));
}

function allFindings(situation: Situation): Finding[] {
  const { members, nowMs, writesPerSecond } = situation;
  const linkFindings = members.flatMap((member) => connectionFinding(member, situation) ?? []);
  const excessiveLag = (name: string): number | null => {
    const lag = members.find((member) => member.name === name)?.lag ?? 0;
    const isExplained = linkFindings.some(({ about }) => about?.name === name);
    return !isExplained && lag > Math.max(LAG_ENTRIES, LAG_SECONDS * writesPerSecond) ? lag : null;
  };
  const statuses = members.flatMap(({ vitals }) => vitals?.status ?? []);
  const statusFindings = findingsOf(statuses, { nowMs, excessiveLag });
  const otherFindings = statusFindings.filter(
    ({ title }) => !linkFindings.some((finding) => finding.title === title),
  );
  return [...linkFindings, ...otherFindings].map((finding) => ({
    ...finding,
    reason: sentence(finding.reason),
  }));
}

/** Judges a member by the outcome (`state`) of this node's request for the member's own report, its `vitals`. */
function connectionFinding(member: Member, situation: Situation): Finding | null {
  const isUnreachable = member.state === "down" || member.state === "cutOff";
  const problem = isUnreachable
    ? problemOfUnreachable(member, situation)
    : problemOfConnected(member, situation);
  if (problem === null) return null;
  const { name } = member;
  const { level, word, predicate, reason, advice } = problem;
  return { level, about: { name, word }, title: `${name} ${predicate}`, reason, advice };
}

function problemOfUnreachable({ error, name, peer, role, state }: Member, situation: Situation): Problem {
  const { node } = situation;
  const reason = error?.includes("ECONNREFUSED")
    ? `Nothing listens at its peer address, ${peer}`
    : `There is no connection from ${node} to ${peer}${error === null ? "" : `: ${error}`}`;
  if (state === "cutOff") {
    const advice = "Other members still hear it. If this lasts, check the network between the two.";
    return { level: "warn", word: "cut off", predicate: `is cut off from ${node}`, reason, advice };
  }
  if (role === "unstarted") {
    const advice = `Start it with \`--join\`, or run \`raftkv member remove ${name}\`.`;
    return { level: "warn", word: "not started", predicate: "has not started yet", reason, advice };
  }
  let advice = "Start it. If it is running or exits again, read its log.";
  // Only a leader can replace a member, and without one, an emptied directory may hold the last copy of a write.
  if (situation.members.some((other) => other.role === "leader"))
    advice += ` If its data is lost, ${howToReplace(name, situation)}.`;
  return { level: "bad", word: "down", predicate: "is down", reason, advice };
}

function howToReplace(name: string, { isAuto }: Situation): string {
  if (isAuto) return "start it with an empty data directory";
  return `run \`raftkv member replace ${name}\`, and start it empty with \`--join\``;
}

function problemOfConnected({ isHeard, state, vitals }: Member, { members }: Situation): Problem | null {
  if (state === "late") {
    const reason = "It is connected, but it may be paused or overloaded";
    const advice = "Check its machine's load, and the network.";
    return { level: "warn", word: "silent", predicate: "does not answer", reason, advice };
  }
  // A failed or healing member is left to `findingsOf`.
  if (vitals?.status.failure || vitals?.status.healing) return null;
  if (vitals?.whyNotServing) {
    const reason = vitals.whyNotServing;
    const advice = "If this lasts, read its log.";
    return { level: "warn", word: "starting", predicate: "does not serve yet", reason, advice };
  }
  const isLeaderCutOff = members.some((other) => other.role === "leader" && other.state === "cutOff");
  if (isHeard === false && !isLeaderCutOff) {
    const reason = "It is running, but the leader does not hear it";
    const advice = "If this lasts, check the network between the two.";
    return { level: "warn", word: "cut off", predicate: "is cut off from the leader", reason, advice };
  }
  return null;
}

/** Returns the expiry of the member's earlier certificate, or null without TLS. */
export function certificateEndMs({ vitals }: Member): number | null {
  const ends = Object.values(vitals?.certificatesEndMs ?? {}).filter((endMs) => endMs !== null);
  return ends.length === 0 ? null : Math.min(...ends);
}

/** A node's messages are lowercase clauses. One that begins with a name keeps that name's spelling. */
function sentence(clause: string): string {
  const ordinaryFirstWord = /^(?:the|this|its?|no|an?|history|nothing|cannot)\b/;
  return `${clause.replace(ordinaryFirstWord, (word) => word.charAt(0).toUpperCase() + word.slice(1))}.`;
}
