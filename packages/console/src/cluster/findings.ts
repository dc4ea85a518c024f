// Diagnoses the cluster for the console. A "finding" is a problem, with its reason and advice. `findingsOf` derives
// findings from the members' statuses, and this file adds those about the connections between members.
import type { NodeStatus } from "@raftkv/node";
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

/** Returns one line on how the cluster is, and the findings behind it, worst first. */
export function diagnose(situation: Situation) {
  const { members, node } = situation;
  const voters = members.filter(({ isVoter }) => isVoter);
  const votersUp = voters.filter(isUp).length;
  const majority = (voters.length >> 1) + 1;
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
  const votersText = `${votersUp === voters.length ? "all" : `${votersUp} of`} ${voters.length} voters are up`;
  // Without the leader's own report, this node cannot know how many voters the leader hears.
  const belowMajorityText =
    leader.vitals === null ? `${node} cannot see the others.` : "The leader is about to step down.";
  const noToleranceText =
    votersUp === majority ? "The next failure would stop the cluster." : belowMajorityText;
  const toleranceText =
    votersUp > majority ? `The cluster can lose ${votersUp - majority} of them.` : noToleranceText;
  const term = Math.max(...members.map(({ vitals }) => vitals?.status.term ?? 0));
  const detail = `${leader.name} leads in term ${term}, and ${voters.length === 1 ? "is the only voter." : `${votersText}. ${toleranceText}`}`;
  const [worstFinding, ...more] = findings;
  if (worstFinding === undefined) return verdict("good", "The cluster is healthy.", detail);
  if (leader.vitals?.status.diskFull === true)
    return verdict("bad", `The cluster refuses writes, because the disk of ${leader.name} is full.`, detail);
  const votersWithFullDisk = voters.filter((voter) => isUp(voter) && voter.vitals?.status.diskFull).length;
  if (votersWithFullDisk > 0 && votersUp - votersWithFullDisk < majority)
    return verdict("bad", "The cluster refuses writes, because no majority has disk space.", detail);
  return verdict(
    "warn",
    `The cluster is serving, but ${worstFinding.title}${more.length > 0 ? ` (and ${more.length} more)` : ""}.`,
    detail,
  );
}

/** A member counts towards the majority only if the leader reaches it, so the leader's view overrides this node's. */
function isUp({ isHeard, state, vitals }: Member): boolean {
  return vitals?.status.role !== "failed" && (isHeard ?? (state !== "down" && state !== "late"));
}

function allFindings(situation: Situation): Finding[] {
  const { members, nowMs, writesPerSecond } = situation;
  const linkFindings = members.flatMap((member) => [...connectionFindings(member, situation)]);
  const excessiveLag = (name: string): number | null => {
    const lag = members.find((member) => member.name === name)?.lag ?? 0;
    const isExplained = linkFindings.some(({ about }) => about?.name === name);
    return !isExplained && lag > Math.max(LAG_ENTRIES, LAG_SECONDS * writesPerSecond) ? lag : null;
  };
  const statusFindings = findingsOf(members.flatMap(statusOf), { nowMs, excessiveLag });
  const otherFindings = statusFindings.filter(
    ({ title }) => !linkFindings.some((finding) => finding.title === title),
  );
  return [...linkFindings, ...otherFindings].map((finding) => ({
    ...finding,
    reason: sentence(finding.reason),
  }));
}

/**
 * Members before 0.5.0 report a low disk and their certificates only beside their status, so those fields are filled
 * in. A newer member's status overrides them.
 */
function statusOf(member: Member): NodeStatus[] {
  const { vitals } = member;
  const atMs = certificateEndMs(member);
  const certificateEnd = atMs === null ? null : { atMs, issuer: null };
  return vitals === null
    ? []
    : [{ diskLow: vitals.isDiskLow ? "bytes" : null, certificateEnd, ...vitals.status }];
}

/**
 * Yields at most one finding, mostly by the outcome (`state`) of this node's request for the member's own report, its
 * `vitals`. A member is `older` if its version has no vitals. A failed or healing member is left to `findingsOf`.
 */
function* connectionFindings(member: Member, situation: Situation): Generator<Finding> {
  const { error, name, peer, role, state, vitals } = member;
  const { isAuto, members, node } = situation;
  const finding = (
    level: Finding["level"],
    word: string,
    predicate: string,
    reason: string,
    advice: string,
  ): Finding => ({
    level,
    about: { name, word },
    title: `${name} ${predicate}`,
    reason,
    advice,
  });
  const replaceAdvice = members.some((other) => other.state === "older")
    ? 'follow "Replace a member" in docs/maintain.md'
    : isAuto
      ? "start it with an empty data directory"
      : `run \`raftkv member replace ${name}\`, and start it empty with \`--join\``;
  // Only a leader can replace a member, and without one, an emptied directory may hold the last copy of a write.
  const hasLeader = members.some((other) => other.role === "leader");
  if (state === "down" || state === "cutOff") {
    const reason = error?.includes("ECONNREFUSED")
      ? `Nothing listens at its peer address, ${peer}`
      : `There is no connection from ${node} to ${peer}${error === null ? "" : `: ${error}`}`;
    if (state === "cutOff")
      yield finding(
        "warn",
        "cut off",
        `is cut off from ${node}`,
        reason,
        "Other members still hear it. If this lasts, check the network between the two.",
      );
    else if (role === "unstarted")
      yield finding(
        "warn",
        "not started",
        "has not started yet",
        reason,
        `Start it with \`--join\`, or run \`raftkv member remove ${name}\`.`,
      );
    else
      yield finding(
        "bad",
        "down",
        "is down",
        reason,
        `Start it. If it is running or exits again, read its log.${hasLeader ? ` If its data is lost, ${replaceAdvice}.` : ""}`,
      );
    return;
  }
  if (state === "late")
    yield finding(
      "warn",
      "silent",
      "does not answer",
      "It is connected, but it may be paused or overloaded",
      "Check its machine's load, and the network.",
    );
  else if (vitals?.status.failure || vitals?.status.healing) return;
  else if (vitals?.whyNotServing)
    yield finding(
      "warn",
      "starting",
      "does not serve yet",
      vitals.whyNotServing,
      "If this lasts, read its log.",
    );
  else if (
    member.isHeard === false &&
    !members.some((other) => other.role === "leader" && other.state === "cutOff")
  )
    yield finding(
      "warn",
      "cut off",
      "is cut off from the leader",
      "It is running, but the leader does not hear it",
      "If this lasts, check the network between the two.",
    );
}

/** Returns the expiry of the member's earlier certificate, or null without TLS. */
export function certificateEndMs({ vitals }: Member): number | null {
  const ends = Object.values(vitals?.certificatesEndMs ?? {}).filter((endMs) => endMs !== null);
  return ends.length === 0 ? null : Math.min(...ends);
}

/** A node's messages are lowercase clauses. One that begins with a name keeps that name's spelling. */
function sentence(clause: string): string {
  return `${clause.replace(/^(?:the|this|its?|no|an?|history|nothing|cannot)\b/, (word) => word.charAt(0).toUpperCase() + word.slice(1))}.`;
}
