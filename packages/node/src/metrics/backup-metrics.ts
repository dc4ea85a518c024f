import type { Registry } from "prom-client";
import type { NodeBackup } from "../backup/node-backup.js";
import { gauge } from "./read-metric.js";

export function registerBackupMetrics(
  registry: Registry,
  backup: Pick<NodeBackup, "member" | "promise">,
): void {
  gauge(registry, "raftkv_backup_enabled", "1 if this member has data and a backup location", () =>
    backup.member === null ? 0 : 1,
  );
  gauge(
    registry,
    "raftkv_backup_lag_seconds",
    "Age of the oldest change that the backup cannot restore",
    () => (backup.member?.status.lagMs ?? 0) / 1000,
  );
  gauge(
    registry,
    "raftkv_backup_findings",
    "Reasons why the backup may not restore what was promised",
    () => backup.promise?.findings.length ?? 0,
  );
  gauge(
    registry,
    "raftkv_backup_verified_timestamp_seconds",
    "When a member last read the backup back, or 0",
    () => (backup.promise?.verifiedMs ?? 0) / 1000,
  );
  gauge(registry, "raftkv_backup_failing", "1 if this member cannot read or write the backup", () =>
    (backup.member?.status.failure ?? null) === null ? 0 : 1,
  );
}
