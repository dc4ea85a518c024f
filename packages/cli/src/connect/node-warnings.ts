import { backupConcerns, backupOf, foreignWarning } from "@raftkv/node/internal/light";
import { visible } from "@raftkv/node/visible-text";
import type { NodeRow } from "./node-table.js";

/** Returns a line for each thing that the nodes' statuses say is wrong. Older nodes lack some of the fields. */
export function warningsOf(rows: readonly NodeRow[]): string[] {
  const lines = rows.flatMap(({ name, status }) => [
    status?.failure && `${name} is not serving: ${status.failure.message}`,
    status?.healing && `${name} is temporarily not serving: ${status.healing}`,
    status?.hashAlarm && `alarm of ${name}: ${status.hashAlarm}`,
    status?.clockAlarm && `alarm of ${name}: ${status.clockAlarm}`,
    status?.foreignMembers?.length && `alarm of ${name}: ${foreignWarning(status.foreignMembers)}`,
    status?.diskFull && `alarm of ${name}: its disk is full`,
  ]);
  const isHeld = rows.some(({ status }) => status?.expiryHeld === true);
  const members = rows.find(({ status }) => status?.role === "leader")?.status?.members ?? [];
  return [
    ...lines,
    ...members.map(
      ({ name, peer, serverId }) =>
        serverId === null &&
        `${name} is a member, but no node has answered for it at ${peer}: start it, or run \`raftkv member update\` or \`member remove\``,
    ),
    isHeld && "nothing expires or is trimmed until: raftkv admin resume-expiry",
    // Only the leader compacts, so a follower's own limit does not matter.
    rows.find(({ status }) => status?.role === "leader")?.status?.history?.alarm,
    ...backupConcerns(rows.flatMap(({ status }) => status ?? [])).map(({ advice, reason, title }) =>
      visible(`${title}: ${reason}. ${advice}`),
    ),
  ].filter((line) => typeof line === "string");
}

/** Returns a line on how far the backup reaches, or none if no node has a backup. */
export function backupLines(rows: readonly NodeRow[]): string[] {
  const backup = backupOf(rows.flatMap(({ status }) => status ?? []));
  if (backup === null) return [];
  const { lagMs, location, revision } = backup;
  const reach =
    revision === null ? "nothing is known to be restorable yet" : `restorable up to revision ${revision}`;
  return [visible(`backup: lag ${Math.round(lagMs / 1000)} s, ${reach}, in ${location}`)];
}

/** Returns the address through which a member was asked, or null if it answered at the row's endpoint. */
export function throughOf({ endpoint, route, status }: NodeRow): string | null {
  return status !== null && route.address !== endpoint ? route.address : null;
}
