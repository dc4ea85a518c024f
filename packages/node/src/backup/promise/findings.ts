// The cluster keeps a replicated record of what its backup can restore, called the *promise* (record.ts). This file
// lists, for a member's status, the ways in which the backup or the member's settings fall short of that record.
import { formatLongDuration } from "../../base/duration.js";
import type { BackupRecord, OwnSettings } from "./record.js";

/** A reason why the backup may not give back what the cluster has promised. */
export interface BackupFinding {
  /** The problem, for programs. */
  readonly kind: "stopped" | "location" | "key" | "retention" | "strayKey" | "loss" | "shared" | "unverified";
  /** The problem, for people. */
  readonly message: string;
}

/** The cluster's record of its backup, with the problems that this member sees. */
export interface BackupPromise {
  /** The directory or `s3://` URL of the backup. */
  readonly location: string;
  /** The fingerprint of the key that restores it. */
  readonly keyId: string;
  /** How far back the backup is kept. */
  readonly keepMs: number;
  /** The earliest Unix time that the backup promises to restore, or null until there is one. */
  readonly fromMs: number | null;
  /** The Unix time of the last verification, or null until there is one. */
  readonly verifiedMs: number | null;
  /** The problems that this member sees. */
  readonly findings: readonly BackupFinding[];
}

/** Compares the record with a member's settings, which are null if it has no backup (B12). */
export function promiseOf(record: BackupRecord, own: OwnSettings | null, isOverdue: boolean): BackupPromise {
  const { fromMs, keepMs, keyId, keys, location, loss, revision, rivals, verifiedMs } = record;
  const findings: BackupFinding[] = [];
  const add = (kind: BackupFinding["kind"], message: string): number => findings.push({ kind, message });
  if (own === null)
    add(
      "stopped",
      `nothing is copied to ${location} while it leads; revision ${revision} is known to be there`,
    );
  else {
    const lacking = keys.find(({ id, isKept }) => isKept && !own.keyIds.includes(id));
    if (own.location !== location) add("location", `its location is ${own.location}, and not ${location}`);
    if (own.keyIds[0] !== keyId) add("key", `it encrypts with key ${own.keyIds[0]}, and not with ${keyId}`);
    else if (lacking !== undefined) add("key", `it lacks key ${lacking.id}, which earlier moments need`);
    if (own.keepMs < keepMs)
      add(
        "retention",
        `its backup-keep-ms is ${formatLongDuration(own.keepMs)}, but the cluster keeps ${formatLongDuration(keepMs)}`,
      );
  }
  for (const { id, isKept } of keys)
    if (!isKept) add("strayKey", `a leader has encrypted with key ${id}, and not with ${keyId}`);
  if (loss !== null) add("loss", loss);
  if (rivals.length > 0) add("shared", `cluster ${rivals.join(", ")} has also written to ${location}`);
  if (isOverdue) add("unverified", "no member has read it back for twice the time of backup-verify-ms");
  return { location, keyId, keepMs, fromMs: fromMs || null, verifiedMs: verifiedMs || null, findings };
}
