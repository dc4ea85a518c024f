import { foreignWarning } from "@raftkv/node/internal/light";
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
  ].filter((line) => typeof line === "string");
}

/** Returns the address through which a member was asked, or null if it answered at the row's endpoint. */
export function throughOf({ endpoint, route, status }: NodeRow): string | null {
  return status !== null && route.address !== endpoint ? route.address : null;
}
