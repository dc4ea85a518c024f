// The advice follows docs/troubleshoot.md. Where a node has worded its own diagnosis, that text is passed on.
import { backupConcerns } from "@raftkv/node/internal/light";
import type { Member } from "./members.js";

/** These two limits are those of contrib/prometheus/alerts.yaml. */
const LAG_ENTRIES = 1_000;
const CERTIFICATE_DAYS = 7;
/** Under load, a healthy follower is always some entries behind, so it may also lack this many seconds of writes. */
const LAG_SECONDS = 2;
const DAY_MS = 86_400_000;

export type Level = "good" | "warn" | "bad";

/** Something that needs an operator. Text in backticks is a command. */
export interface Finding {
  readonly level: Exclude<Level, "good">;
  /** The member concerned, and one or two words for its row. */
  readonly about: { readonly name: string; readonly word: string } | null;
  /** A clause that can follow "The cluster is serving, but". */
  readonly title: string;
  readonly reason: string;
  readonly advice: string;
}

export interface Situation {
  readonly members: readonly Member[];
  /** The name of this node. */
  readonly node: string;
  readonly isAuto: boolean;
  readonly writesPerSecond: number;
  readonly nowMs: number;
}

/** Returns one line on how the cluster is, and the findings behind it, worst first. */
export function diagnose(situation: Situation) {
  const { members, node } = situation;
  const voters = members.filter(({ isVoter }) => isVoter);
  const up = voters.filter(isUp).length;
  const needed = (voters.length >> 1) + 1;
  const leader = members.find(({ role }) => role === "leader");
  const findings = [...members.flatMap((member) => [...ofMember(member, situation)]), ...ofCluster(members)];
  findings.sort((a, b) => Number(b.level === "bad") - Number(a.level === "bad"));
  const verdict = (level: Level, text: string, detail: string) => ({ level, text, detail, findings });
  if (leader === undefined && up >= needed)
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
    const reached = `${node} reaches ${up} of ${voters.length} voters, and a leader needs ${needed}.`;
    return verdict("bad", "The cluster has no majority.", `${reached} Writes and linearizable reads fail.`);
  }
  const count = `${up === voters.length ? "all" : `${up} of`} ${voters.length} voters are up`;
  // Without the leader's own report, this node cannot know how many voters the leader hears.
  const tooFew =
    leader.vitals === null ? `${node} cannot see the others.` : "The leader is about to step down.";
  const last = up === needed ? "The next failure would stop the cluster." : tooFew;
  const spare = up > needed ? `The cluster can lose ${up - needed} of them.` : last;
  const term = Math.max(...members.map(({ vitals }) => vitals?.status.term ?? 0));
  const detail = `${leader.name} leads in term ${term}, and ${voters.length === 1 ? "is the only voter." : `${count}. ${spare}`}`;
  const [first, ...more] = findings;
  if (first === undefined) return verdict("good", "The cluster is healthy.", detail);
  if (leader.vitals?.status.diskFull === true)
    return verdict("bad", `The cluster refuses writes, because the disk of ${leader.name} is full.`, detail);
  return verdict(
    "warn",
    `The cluster is serving, but ${first.title}${more.length > 0 ? ` (and ${more.length} more)` : ""}.`,
    detail,
  );
}

/** A member helps the majority only if the leader hears it, so the leader's word comes first. */
function isUp({ isHeard, state, vitals }: Member): boolean {
  return vitals?.status.role !== "failed" && (isHeard ?? (state !== "down" && state !== "late"));
}

function* ofMember(member: Member, situation: Situation): Generator<Finding> {
  const { error, lag, name, peer, role, state, vitals } = member;
  const { isAuto, members, node, nowMs, writesPerSecond } = situation;
  const finding = (
    level: Finding["level"],
    word: string,
    is: string,
    reason: string,
    advice: string,
  ): Finding => ({
    level,
    about: { name, word },
    title: `${name} ${is}`,
    reason: sentence(reason),
    advice,
  });
  const replace = members.some((other) => other.state === "older")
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
        `Start it. If it is running or exits again, read its log.${hasLeader ? ` If its data is lost, ${replace}.` : ""}`,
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
  else if (vitals?.status.failure)
    yield finding(
      "bad",
      "failed",
      "has failed",
      vitals.status.failure.message,
      `Keep its data directory and its log.${hasLeader ? ` Then ${replace}.` : ""}`,
    );
  else if (vitals?.status.healing)
    yield finding(
      "warn",
      "healing",
      "is healing its store",
      vitals.status.healing,
      "Wait until it has another member's snapshot, then check its disk.",
    );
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
  else if (lag !== null && lag > Math.max(LAG_ENTRIES, LAG_SECONDS * writesPerSecond))
    yield finding(
      "warn",
      "lagging",
      "is lagging",
      `It lacks ${lag.toLocaleString("en")} log entries`,
      "If the lag does not shrink, look for a slow disk with `raftkv top`.",
    );
  if (vitals === null) return;
  const freeSpace =
    "Free or add disk space, or delete keys and limit the history with `raftkv admin history 1h`. Never delete files from the data directory.";
  if (vitals.status.diskFull)
    yield finding(
      "bad",
      "disk full",
      "has a full disk",
      "It refuses writes until there is room again",
      freeSpace,
    );
  else if (vitals.isDiskLow)
    yield finding("warn", "disk low", "is short of disk space", "It will soon refuse writes", freeSpace);
  const daysLeft = ((certificateEndMs(member) ?? Infinity) - nowMs) / DAY_MS;
  const renew =
    "Renew it, for example with `raftkv setup renew`, and install the new files. No restart is needed.";
  if (daysLeft <= 0)
    yield finding("bad", "certificate", "has an expired certificate", "New connections to it fail", renew);
  else if (daysLeft < CERTIFICATE_DAYS)
    yield finding(
      "warn",
      "certificate",
      "has a certificate that expires within a week",
      "New connections to it will then fail",
      renew,
    );
}

function* ofCluster(members: readonly Member[]): Generator<Finding> {
  const statuses = members.flatMap(({ vitals }) => vitals?.status ?? []);
  const leader = members.find(({ role }) => role === "leader")?.vitals?.status;
  const finding = (level: Finding["level"], title: string, reason: string, advice: string): Finding => ({
    level,
    about: null,
    title,
    reason: sentence(reason),
    advice,
  });
  const differs = statuses.find(({ hashAlarm }) => hashAlarm !== null)?.hashAlarm;
  if (differs)
    yield finding(
      "bad",
      "replicas differ",
      differs,
      'Keep the data directories, and follow "Replicas differ" in docs/troubleshoot.md.',
    );
  const foreign = new Map(
    statuses.flatMap(({ foreignMembers = [] }) => foreignMembers).map((one) => [one.name, one]),
  );
  for (const { clusterId, name, peer } of foreign.values())
    yield finding(
      "warn",
      `${name} is of another cluster`,
      `The listed member ${name} at ${peer} belongs to cluster ${clusterId}, so clients may write to both`,
      'Follow "Two clusters" in docs/troubleshoot.md.',
    );
  for (const { advice, name, reason, title } of backupConcerns(statuses))
    yield {
      ...finding("warn", title, reason, advice),
      about: name === null ? null : { name, word: "backup" },
    };
  if (leader?.clockAlarm)
    yield finding(
      "warn",
      "a clock is wrong",
      leader.clockAlarm,
      "Set the clock, and keep it right with NTP.",
    );
  if (leader?.expiryHeld === true)
    yield finding(
      "warn",
      "expiry is suspended",
      "Since a restore, no key expires and no stream is trimmed",
      "When the data is as you want it, run `raftkv admin resume-expiry`.",
    );
  // Only the leader compacts, so a follower's own limit does not matter. The alarm's text ends with this advice.
  if (leader?.history?.alarm)
    yield finding(
      "warn",
      "its history keeps growing",
      leader.history.alarm.replace(/;.*/, ""),
      "To keep one hour of it, run `raftkv admin history 1h`.",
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
