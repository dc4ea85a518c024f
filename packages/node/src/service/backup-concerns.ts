// Derives warnings about the backup from the members' statuses. `raftkv status` and the console both use them, so that
// they agree. The "promise" is the cluster's record of the backup that it expects (location, key and retention), and a
// "finding" is a deviation from it.
import { BACKUP_OVERDUE_MS } from "../scheduling/overdue.js";
import { restoreCommand } from "../settings/backup/backup-location.js";
import type { NodeStatus } from "./status.js";
import type { BackupFinding, BackupPromise } from "../backup/promise/findings.js";
import type { BackupStatus } from "../backup/ship/backup.js";

const SAME_SETTINGS_ADVICE =
  "Give every member the same backup settings, and restart those that change, one at a time.";
const ACCEPT = "`raftkv backup accept`";
const OR_ACCEPT = `${SAME_SETTINGS_ADVICE} If the change is meant, make it on all members, and run ${ACCEPT}.`;

interface Wording {
  readonly subject: "member" | "backup";
  /** Follows the subject in the title. */
  readonly predicate: string;
  readonly advice: string;
}

// prettier-ignore
const FINDINGS: Readonly<Record<BackupFinding["kind"], Wording>> = {
  stopped: { subject: "member", predicate: "has no backup", advice: `Restart it with backup-to and backup-key-file. To end the backup, remove those from all members, and run ${ACCEPT}.` },
  location: { subject: "member", predicate: "backs up elsewhere", advice: OR_ACCEPT },
  key: { subject: "member", predicate: "has other backup keys", advice: `${OR_ACCEPT} Leave the old key as a second line of the key files, or that gives up all earlier moments.` },
  retention: { subject: "member", predicate: "asks for a shorter backup", advice: OR_ACCEPT },
  strayKey: { subject: "backup", predicate: "needs a second key", advice: `Add it to every key file, also to the one that you keep, and run ${ACCEPT}. Without that key, the command gives up the earlier moments.` },
  loss: { subject: "backup", predicate: "has lost a part of its period", advice: `Put the objects back, or give up those moments with ${ACCEPT}.` },
  shared: { subject: "backup", predicate: "shares its location", advice: `Give a copy a backup-to of its own, or after a recovery, rejoin the old members. Then run ${ACCEPT} on the cluster that stays.` },
  unverified: { subject: "backup", predicate: "is not being verified", advice: "Give every member backup-verify-ms, and read the followers' logs." },
};
/** A newer node may know further kinds. */
const UNKNOWN_FINDING: Wording = {
  subject: "backup",
  predicate: "is at risk",
  advice: "Read the leader's log.",
};

export interface BackupConcern {
  /** The member concerned, if it is only one. */
  readonly name: string | null;
  /** A clause that can follow "The cluster is serving, but". */
  readonly title: string;
  readonly reason: string;
  readonly advice: string;
}

type ClusterView = BackupStatus & { readonly promise: BackupPromise | null };

/** Returns the leader's view of the backup, or else the view that reaches furthest. It is null if nobody has one. */
export function backupOf(statuses: readonly NodeStatus[]): ClusterView | null {
  const rank = ({ backup, role }: NodeStatus): number =>
    role === "leader" ? Number.MAX_SAFE_INTEGER : (backup?.revision ?? -1);
  const [best] = statuses.filter(({ backup }) => backup).sort((a, b) => rank(b) - rank(a));
  return best?.backup ? { ...best.backup, promise: best.backupPromise ?? null } : null;
}

/** Returns why the backup fails, or null. A location that does not answer counts only once the backup is overdue. */
export function backupFailure(statuses: readonly NodeStatus[]): string | null {
  const view = backupOf(statuses);
  if (view !== null && view.lagMs > BACKUP_OVERDUE_MS)
    return `it lacks the writes of the last ${lagOf(view)}`;
  const causes = statuses.flatMap(({ backup, backupPromise }) => [
    ...(backup?.failure && backup.failure.code !== "BACKUP_UNAVAILABLE" ? [backup.failure] : []),
    ...(backupPromise?.findings.filter(({ kind }) => kind === "stopped") ?? []),
  ]);
  return causes[0]?.message ?? null;
}

/** Several members may report the same problem, so only the first concern with each title is kept. */
export function backupConcerns(statuses: readonly NodeStatus[]): BackupConcern[] {
  const clusterView = backupOf(statuses);
  const concerns = statuses.flatMap(promiseConcerns);
  if (clusterView !== null) {
    if (clusterView.lagMs > BACKUP_OVERDUE_MS) {
      concerns.push({
        ...headline(null, "is behind"),
        reason: `it lacks the writes of the last ${lagOf(clusterView)}`,
        advice: "Check the location and the link to it, and read the leader's log.",
      });
    }
    for (const status of statuses) concerns.push(...memberConcerns(status, clusterView));
  }
  return concerns.filter(({ title }, at) => concerns.findIndex((other) => other.title === title) === at);
}

function promiseConcerns({ backupPromise, name }: NodeStatus): BackupConcern[] {
  return (backupPromise?.findings ?? []).map(({ kind, message }) => {
    const { advice, predicate, subject } = FINDINGS[kind] ?? UNKNOWN_FINDING;
    return { ...headline(subject === "member" ? name : null, predicate), reason: message, advice };
  });
}

function* memberConcerns(status: NodeStatus, clusterView: ClusterView): Generator<BackupConcern> {
  const { backup, history, name, witness } = status;
  // A node whose store is not open yet has neither a backup nor a history.
  const isNotConfigured = backup === null && Boolean(history) && status.drill !== true;
  if (!witness && isNotConfigured)
    yield {
      ...headline(name, "has no backup"),
      reason: "nothing is backed up while it leads",
      advice: SAME_SETTINGS_ADVICE,
    };
  if (!backup) return;
  // Every member knows of a divergence, so only the one whose view stands for the cluster reports it.
  const isRepeated =
    backup.failure !== clusterView.failure &&
    [backup, clusterView].every(({ failure }) => failure?.code === "BACKUP_DIVERGED");
  if (backup.failure !== null && !isRepeated)
    yield {
      ...headline(name, "cannot use the backup"),
      reason: `${backup.failure.message} (${backup.failure.code})`,
      advice:
        backup.failure.code === "BACKUP_DIVERGED"
          ? afterRollback(backup)
          : "It keeps trying, and the cluster keeps serving.",
    };
  const lagsAlone = backup.lagMs > BACKUP_OVERDUE_MS && clusterView.lagMs <= BACKUP_OVERDUE_MS;
  if (clusterView.promise === null && backup.location !== clusterView.location)
    yield {
      ...headline(name, "backs up elsewhere"),
      reason: `its location is ${backup.location}, and not ${clusterView.location}`,
      advice: SAME_SETTINGS_ADVICE,
    };
  else if (backup.failure === null && lagsAlone)
    yield {
      ...headline(name, "does not see the backup grow"),
      reason: `it finds none of the writes of the last ${lagOf(backup)} in ${backup.location}`,
      advice: "Check that all members share that location.",
    };
}

function afterRollback({ location }: BackupStatus): string {
  return (
    `To bring the backup's writes back, stop all nodes, and run \`${restoreCommand(location)}\` for each. That gives up ` +
    `the writes since the rollback. To keep this cluster's data instead, give every member another backup-to, wait for \`raftkv health --ignore-backup\` between their restarts, and run ${ACCEPT}.`
  );
}

function headline(name: string | null, predicate: string): Pick<BackupConcern, "name" | "title"> {
  return { name, title: `${name ?? "the backup"} ${predicate}` };
}

function lagOf({ lagMs }: BackupStatus): string {
  return `${Math.floor(lagMs / 60_000)} minutes`;
}
