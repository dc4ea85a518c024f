// `raftkv status` and the console judge the backup with these functions, so that they agree.
import type { NodeStatus } from "./status.js";
import type { BackupStatus } from "../backup/ship/backup.js";

/** This is the limit of contrib/prometheus/alerts.yaml. */
const LAG_MS_MAX = 120_000;

export interface BackupConcern {
  /** The member concerned, if it is only one. */
  readonly name: string | null;
  /** A clause that can follow "The cluster is serving, but". */
  readonly title: string;
  readonly reason: string;
  readonly advice: string;
}

/** Returns the leader's view of the backup, or else the view that reaches furthest. It is null if nobody has one. */
export function backupOf(statuses: readonly NodeStatus[]): BackupStatus | null {
  const rank = ({ backup, role }: NodeStatus): number =>
    role === "leader" ? Number.MAX_SAFE_INTEGER : (backup?.revision ?? -1);
  return statuses.filter(({ backup }) => backup).sort((a, b) => rank(b) - rank(a))[0]?.backup ?? null;
}

export function backupConcerns(statuses: readonly NodeStatus[]): BackupConcern[] {
  const main = backupOf(statuses);
  if (main === null) return [];
  const lagOf = ({ lagMs }: BackupStatus): string => `${Math.floor(lagMs / 60_000)} minutes`;
  const same = "Give every member the same backup-to, and restart those that change, one at a time.";
  const concerns: BackupConcern[] = [];
  const add = (name: string | null, is: string, reason: string, advice: string): number =>
    concerns.push({ name, title: `${name ?? "the backup"} ${is}`, reason, advice });
  if (main.lagMs > LAG_MS_MAX)
    add(
      null,
      "is behind",
      `it lacks the writes of the last ${lagOf(main)}`,
      "Check the location and the link to it, and read the leader's log.",
    );
  for (const { backup, history, name, witness } of statuses) {
    // An older node has no such field. One whose store is not open yet has neither a backup nor a history.
    if (!witness && (backup === undefined || (backup === null && history)))
      add(
        name,
        "has no backup",
        "nothing is backed up while it leads",
        backup === undefined ? "Upgrade it, and give it the same backup-to." : same,
      );
    if (!backup) continue;
    if (backup.failure !== null)
      add(
        name,
        "cannot use the backup",
        `${backup.failure.message} (${backup.failure.code})`,
        "It keeps trying, and the cluster keeps serving.",
      );
    if (backup.location !== main.location)
      add(name, "backs up elsewhere", `its location is ${backup.location}, and not ${main.location}`, same);
    else if (backup.failure === null && backup.lagMs > LAG_MS_MAX && main.lagMs <= LAG_MS_MAX)
      add(
        name,
        "does not see the backup grow",
        `it finds none of the writes of the last ${lagOf(backup)} in ${backup.location}`,
        "Check that all members share that location.",
      );
  }
  return concerns;
}
