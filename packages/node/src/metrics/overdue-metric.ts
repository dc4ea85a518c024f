import type { Registry } from "prom-client";
import { registerFamily } from "../base/metric-family.js";
import type { Group } from "../group/group.js";
import { BACKGROUND_WORK, BACKUP_OVERDUE_MS } from "../scheduling/overdue.js";

export function registerOverdueMetric(
  registry: Registry,
  group: () => Group | undefined,
  backupLagMs: () => number,
): void {
  const help = "1 for background work that does not keep up with the writes";
  registerFamily(registry, { name: "raftkv_overdue", help, type: "gauge", labelNames: ["work"] }, () => [
    ...BACKGROUND_WORK.map((work) => sample(work, group()?.overdue.names.has(work) === true)),
    sample("replication", Boolean(group()?.leader && group()?.lag)),
    sample("backup", backupLagMs() > BACKUP_OVERDUE_MS),
  ]);
}

function sample(work: string, isOverdue: boolean): { labels: { work: string }; value: number } {
  return { labels: { work }, value: Number(isOverdue) };
}
