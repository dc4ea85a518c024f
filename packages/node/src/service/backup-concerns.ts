// Derives warnings about the backup from the members' statuses. `raftkv status` and the console both use them, so that
// they agree. The "promise" is the cluster's record of the backup that it expects (location, key and retention), and a
// "finding" is a deviation from it.
import type { NodeStatus } from "./status.js";
import type { BackupFinding, BackupPromise } from "../backup/promise/findings.js";
import type { BackupStatus } from "../backup/ship/backup.js";

/** A backup that lags by more than this is reported, as in contrib/prometheus/alerts.yaml. */
const LAG_MS_MAX = 120_000;

const SAME_SETTINGS_ADVICE =
  "Give every member the same backup settings, and restart those that change, one at a time.";
const ACCEPT = "`raftkv backup accept`";
const OR_ACCEPT = `${SAME_SETTINGS_ADVICE} If the change is meant, make it on all members, and run ${ACCEPT}.`;

/** For each kind of finding: whether it concerns one member, the predicate of its title, and the advice. */
// prettier-ignore
const FINDINGS: Readonly<Record<BackupFinding["kind"], readonly [isOfMember: boolean, is: string, advice: string]>> = {
  stopped: [true, "has no backup", `Restart it with backup-to and backup-key-file. To end the backup, remove those from all members, and run ${ACCEPT}.`],
  location: [true, "backs up elsewhere", OR_ACCEPT],
  key: [true, "has other backup keys", `${OR_ACCEPT} Leave the old key as a second line of the key files, or that gives up all earlier moments.`],
  retention: [true, "asks for a shorter backup", OR_ACCEPT],
  strayKey: [false, "needs a second key", `Add it to every key file, also to the one that you keep, and run ${ACCEPT}. Without that key, the command gives up the earlier moments.`],
  loss: [false, "has lost a part of its period", `Put the objects back, or give up those moments with ${ACCEPT}.`],
  shared: [false, "shares its location", `Give the copy a backup-to of its own. Then delete its folder there, or run ${ACCEPT}.`],
  unverified: [false, "is not being verified", "Give every member backup-verify-ms, and read the followers' logs."],
};

export interface BackupConcern {
  /** The member concerned, if it is only one. */
  readonly name: string | null;
  /** A clause that can follow "The cluster is serving, but". */
  readonly title: string;
  readonly reason: string;
  readonly advice: string;
}

/** Returns the leader's view of the backup, or else the view that reaches furthest. It is null if nobody has one. */
export function backupOf(
  statuses: readonly NodeStatus[],
): (BackupStatus & { readonly promise: BackupPromise | null }) | null {
  const rank = ({ backup, role }: NodeStatus): number =>
    role === "leader" ? Number.MAX_SAFE_INTEGER : (backup?.revision ?? -1);
  const [best] = statuses.filter(({ backup }) => backup).sort((a, b) => rank(b) - rank(a));
  return best?.backup ? { ...best.backup, promise: best.backupPromise ?? null } : null;
}

export function backupConcerns(statuses: readonly NodeStatus[]): BackupConcern[] {
  const clusterView = backupOf(statuses);
  const lagOf = ({ lagMs }: BackupStatus): string => `${Math.floor(lagMs / 60_000)} minutes`;
  const concerns: BackupConcern[] = [];
  const add = (name: string | null, predicate: string, reason: string, advice: string): void => {
    const title = `${name ?? "the backup"} ${predicate}`;
    if (!concerns.some((concern) => concern.title === title)) concerns.push({ name, title, reason, advice });
  };
  for (const { backupPromise, name } of statuses)
    for (const { kind, message } of backupPromise?.findings ?? []) {
      // A newer node may know further kinds.
      const [isOfMember, predicate, advice] = FINDINGS[kind] ?? [
        false,
        "is at risk",
        "Read the leader's log.",
      ];
      add(isOfMember ? name : null, predicate, message, advice);
    }
  if (clusterView === null) return concerns;
  if (clusterView.lagMs > LAG_MS_MAX)
    add(
      null,
      "is behind",
      `it lacks the writes of the last ${lagOf(clusterView)}`,
      "Check the location and the link to it, and read the leader's log.",
    );
  for (const { backup, history, name, witness } of statuses) {
    // An older node has no such field. One whose store is not open yet has neither a backup nor a history.
    if (!witness && (backup === undefined || (backup === null && history)))
      add(
        name,
        "has no backup",
        "nothing is backed up while it leads",
        backup === undefined ? "Upgrade it, and give it the same backup-to." : SAME_SETTINGS_ADVICE,
      );
    if (!backup) continue;
    if (backup.failure !== null)
      add(
        name,
        "cannot use the backup",
        `${backup.failure.message} (${backup.failure.code})`,
        "It keeps trying, and the cluster keeps serving.",
      );
    if (clusterView.promise === null && backup.location !== clusterView.location)
      add(
        name,
        "backs up elsewhere",
        `its location is ${backup.location}, and not ${clusterView.location}`,
        SAME_SETTINGS_ADVICE,
      );
    else if (backup.failure === null && backup.lagMs > LAG_MS_MAX && clusterView.lagMs <= LAG_MS_MAX)
      add(
        name,
        "does not see the backup grow",
        `it finds none of the writes of the last ${lagOf(backup)} in ${backup.location}`,
        "Check that all members share that location.",
      );
  }
  return concerns;
}
