// Derives *findings*, problems that need an operator, from the members' statuses. `raftkv health` and `status`, the
// console and each node's log take their findings from here, so that they agree. The advice follows
// docs/troubleshoot.md. Where a node has worded its own diagnosis, that text is passed on.
import { CONDITIONS } from "../base/conditions.js";
import { backupConcerns } from "./backup-concerns.js";
import { diskFindings } from "./disk-findings.js";
import type { Finding } from "./finding.js";
import { limitFindings } from "./holders/limit-findings.js";
import { holdBackFindings, lagFindings, overdueFindings } from "./lag-findings.js";
import type { NodeStatus } from "./status.js";

/** A certificate is reported this long before it expires, as in contrib/prometheus/alerts.yaml. */
const CERTIFICATE_WARNING_MS = 7 * 86_400_000;
/**
 * A member lags if it lacks more entries than this. The limit is high because the statuses are not read at one moment,
 * and a busy cluster commits thousands of entries between two of them.
 */
const LAG_ENTRIES = 20_000;
/** Another leader would be much faster if its round trip to a majority is shorter by this factor and by this time. */
const MUCH_FASTER = { factor: 3, ms: 20 };

const AFTER_FAILURE: Readonly<Record<string, string>> = {
  RECOVERED: "The node prints both commands when it exits.",
  RUNS_FROM_COPY:
    "If the other process is the right one, stop this one, and remove its address from your endpoints.",
};

type Headline = Pick<Finding, "level" | "about" | "title">;

interface Circumstances {
  readonly nowMs: number;
  /** Returns the entries that a member lacks if they are too many, for a caller that knows more than the statuses. */
  readonly excessiveLag?: (name: string) => number | null;
}

/** Returns the problems that the statuses show. A status from an earlier release lacks some fields. */
export function findingsOf(
  statuses: readonly NodeStatus[],
  { excessiveLag, nowMs }: Circumstances,
): Finding[] {
  // A deposed leader may not know of its successor yet.
  const [leader] = statuses.filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term);
  const lagOf = ({ lastIndex, name }: NodeStatus): number | null => {
    if (excessiveLag !== undefined) return excessiveLag(name);
    const lag = (leader?.commitIndex ?? 0) - lastIndex;
    return lag > LAG_ENTRIES ? lag : null;
  };
  return [
    ...statuses.flatMap((status) => [
      ...servingFindings(status, lagOf(status)),
      ...holdBackFindings(status),
      ...overdueFindings(status),
      ...diskFindings(status),
      ...certificateFindings(status, nowMs),
    ]),
    ...clusterFindings(statuses),
    ...lookupFindings(statuses),
    // The leader comes last, so that its counts replace those of a member that lags.
    ...limitFindings([...statuses, ...(leader === undefined ? [] : [leader])]),
    ...(leader === undefined ? [] : [...leaderFindings(leader), ...distanceFindings(leader, statuses)]),
  ];
}

export function findingLine({ advice, reason, title }: Finding): string {
  return `${title}: ${reason}. ${advice}`;
}

function* servingFindings(status: NodeStatus, missing: number | null): Generator<Finding> {
  const { failure, healing, name } = status;
  if (failure)
    yield {
      ...headline(name, "bad", "failed", "has failed"),
      reason: failure.message,
      advice:
        AFTER_FAILURE[failure.code] ??
        'Keep its data directory and its log. Once another member leads, follow "Replace a member" in docs/maintain.md.',
    };
  else if (healing)
    yield {
      ...headline(name, "warn", "healing", "is healing its store"),
      reason: healing,
      advice: "Wait until it has another member's snapshot, then check its disk.",
    };
  // A disk that hangs or is full has a finding of its own, which explains the lag.
  else if (
    missing !== null ||
    !(status.diskFull || status.hungDisks?.length || status.snapshotShortage?.isWaiting)
  )
    yield* lagFindings(status, missing);
  if (status.drill)
    yield {
      ...headline(name, "warn", "drill", "runs a drill"),
      reason: "it is a cluster of its own, whose writes production never gets",
      advice: "To end the drill, follow docs/reference/backup.md#a-failover-drill.",
    };
  if (status.unverified)
    yield {
      ...headline(name, "warn", "verifying", "is verifying its store"),
      reason: "it is not yet known to hold an intact copy of the data",
      advice: "This ends by itself.",
    };
}

function* certificateFindings(status: NodeStatus, nowMs: number): Generator<Finding> {
  const { certificateEnd, certificateFailing, certificateKept, name } = status;
  if (certificateFailing)
    yield {
      ...headline(name, "warn", "certificate", "has a certificate that fails a handshake"),
      reason: certificateFailing,
      advice: "Members may refuse its next connection. Correct the certificate or the CA file.",
    };
  if (certificateKept)
    yield {
      ...headline(name, "warn", "certificate", "keeps its old certificate"),
      reason: certificateKept,
      advice:
        "Do not restart it, because it would use the new files. Correct them, add its CA to the CA file of every member, or put the old files back.",
    };
  if (!certificateEnd || certificateEnd.atMs - nowMs >= CERTIFICATE_WARNING_MS) return;
  const { atMs, issuer } = certificateEnd;
  const whichCertificate = issuer === null ? "its certificate" : `the certificate of its CA (${issuer})`;
  yield {
    ...(atMs <= nowMs
      ? headline(name, "bad", "certificate", "has an expired certificate")
      : headline(name, "warn", "certificate", "has a certificate that expires within a week")),
    reason: `${whichCertificate} is valid until ${new Date(atMs).toISOString()}, and new connections fail from then on`,
    advice:
      issuer === null
        ? "Renew it, for example with `raftkv setup renew`, and install the new files. No restart is needed."
        : 'Install a renewed certificate of that CA, or follow "Change the CA" in docs/maintain.md. If nothing uses that CA, remove it from the trusted file.',
  };
}

function* clusterFindings(statuses: readonly NodeStatus[]): Generator<Finding> {
  const alarms = new Set(statuses.flatMap(({ hashAlarm }) => hashAlarm ?? []));
  if (alarms.size > 0)
    yield {
      level: "bad",
      about: null,
      title: "replicas differ",
      reason: [...alarms].join("; "),
      advice: 'Keep the data directories, and follow "Replicas differ" in docs/troubleshoot.md.',
    };
  // Several members may report the same foreign node. The map keeps one report for each name.
  const sightings = statuses.flatMap(({ foreignMembers = [] }) =>
    foreignMembers.map((member) => [member.name, member] as const),
  );
  for (const { clusterId, name, peer } of new Map(sightings).values())
    yield {
      ...warning(`${name} is of another cluster`),
      reason: `a listed member is of another cluster, so clients may write to both: ${name} at ${peer} belongs to cluster ${clusterId}`,
      advice: 'Follow "Two clusters" in docs/troubleshoot.md.',
    };
  for (const { advice, name, reason, title } of backupConcerns(statuses))
    yield { ...warning(title), about: name === null ? null : { name, word: "backup" }, reason, advice };
  if (statuses.some(({ expiryHeld }) => expiryHeld))
    yield {
      ...warning("expiry is suspended"),
      reason: "nothing expires or is trimmed until: raftkv admin resume-expiry",
      advice:
        "A restore has suspended it. When the data is as you want it, run `raftkv admin resume-expiry`.",
    };
}

/** Several members may fail to look up one name, which makes one finding. */
function* lookupFindings(statuses: readonly NodeStatus[]): Generator<Finding> {
  const reports = statuses.flatMap(({ lookupTroubles = [], name }) =>
    lookupTroubles.map((trouble) => ({ ...trouble, by: name })),
  );
  for (const { member, reason } of new Map(reports.map((report) => [report.member, report])).values()) {
    const askers = reports.flatMap((report) => (report.member === member ? report.by : []));
    yield {
      ...warning(`the host name of ${member} does not resolve properly`),
      reason: `${reason} on ${askers.join(", ")}`,
      advice: `Members use its last known address meanwhile. Check the name and the name servers. In Docker and Kubernetes, start ${member} if it is stopped.`,
    };
  }
}

function* leaderFindings({
  awaitedVoters = [],
  certificatesAllowAll,
  clockAlarm,
  clusterId,
  history,
  members,
}: NodeStatus): Generator<Finding> {
  for (const { name, peer } of members.filter(({ serverId }) => serverId === null))
    yield {
      ...warning(`${name} has not started yet`),
      about: { name, word: "not started" },
      reason: `${name} is a member, but no node has answered for it at ${peer}`,
      advice: `Start it with \`--join\`, correct its address with \`raftkv member update\`, or run \`raftkv member remove ${name}\`. After a recovery, run \`raftkv recover --rejoin ${clusterId}\` with its settings instead.`,
    };
  for (const { name } of members.filter((one) => one.serverId !== null && awaitedVoters.includes(one.name)))
    yield {
      ...headline(name, "warn", "joining", "does not vote yet"),
      reason: "it does not count towards a majority",
      advice: `This ends when ${CONDITIONS.joining.endsWhen}.`,
    };
  if (certificatesAllowAll)
    yield {
      ...warning("authentication is off"),
      reason: "every client that has a certificate may read, change and delete everything",
      advice: 'Give each client a user and a role, and follow "Enable authentication" in docs/users.md.',
    };
  if (clockAlarm)
    yield {
      ...warning("a clock is wrong"),
      reason: clockAlarm,
      advice: "Set the clock, and keep it right with NTP.",
    };
  // Only the leader compacts, so a follower's own limit does not matter. The alarm's text ends with this advice.
  if (history?.alarm)
    yield {
      ...warning("the history keeps growing"),
      reason: history.alarm.replace(/;.*/, ""),
      advice: "To keep one hour of it, run `raftkv admin history 1h`.",
    };
}

/** Priorities that differ are the operator's choice, so only voters with the leader's own priority are compared. */
function* distanceFindings(leader: NodeStatus, statuses: readonly NodeStatus[]): Generator<Finding> {
  const { leaderPriority, majorityTripMs: leaderMs, name } = leader;
  const tripOf = (status: NodeStatus): number => status.majorityTripMs ?? Infinity;
  const [nearest] = statuses
    .filter((status) => status.voting && !status.witness && status.leaderPriority === leaderPriority)
    .sort((a, b) => tripOf(a) - tripOf(b));
  if (nearest === undefined || !leaderMs) return;
  const nearestMs = tripOf(nearest);
  if (leaderMs < Math.max(nearestMs * MUCH_FASTER.factor, nearestMs + MUCH_FASTER.ms)) return;
  yield {
    ...headline(name, "warn", "slow", "leads, but is busy or far away"),
    reason: `it needs ${Math.round(leaderMs)} ms to reach a majority, and ${nearest.name} would need ${Math.ceil(nearestMs)} ms`,
    advice: `See whether ${name} is short of processor time. If this lasts, run \`raftkv leader transfer --to ${nearest.name}\`, and give a distant member a lower \`--leader-priority\` than the near ones.`,
  };
}

function headline(name: string, level: Finding["level"], word: string, predicate: string): Headline {
  return { level, about: { name, word }, title: `${name} ${predicate}` };
}

function warning(title: string): Headline {
  return { level: "warn", about: null, title };
}
