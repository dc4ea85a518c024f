// Derives the remarks that `status` and `health` print below their tables. Each row holds one node's status.
// `visible` escapes control characters, because the texts come from the nodes.
import { backupOf, findingLine, findingsOf } from "@raftkv/node/internal/light";
import { shellWord, visible } from "@raftkv/node/visible-text";
import { shownTimestamp } from "../input/timestamp.js";
import type { NodeRow } from "./node-table.js";

/** Returns a line for each thing that the nodes' statuses say is wrong. */
export function warningsOf(rows: readonly NodeRow[]): string[] {
  const statuses = rows.flatMap(({ status }) => status ?? []);
  const findings = findingsOf(statuses, { nowMs: Date.now() }).map(findingLine);
  return [...leaderlessLines(rows), ...findings].map((line) => visible(line));
}

/** No node reports this as a finding, because it takes the answers of all nodes to see it. */
function leaderlessLines(rows: readonly NodeRow[]): string[] {
  const members = rows.flatMap(({ status }) => (status?.clusterId ? status : []));
  const listed = new Set(members.flatMap((status) => status.members.map(({ name }) => name)));
  const silent = rows.flatMap(({ denial, name, reachable }) =>
    !reachable && denial === undefined && name !== null && listed.has(name) ? name : [],
  );
  if (silent.length === 0 || members.some(({ leader }) => leader !== null)) return [];
  return [
    `there is no leader among the nodes that answer. If this lasts, start ${silent.join(" and ")}, or mend the network, and delete nothing. ` +
      'If a majority is gone for good, follow "Recover from a lost majority" in docs/troubleshoot.md.',
  ];
}

/** Returns a line on how far the backup reaches, or none if no node has a backup. */
export function backupLines(rows: readonly NodeRow[]): string[] {
  const backup = backupOf(rows.flatMap(({ status }) => status ?? []));
  if (backup === null) return [];
  const { lagMs, location, promise, revision } = backup;
  const reach =
    revision === null ? "nothing is known to be restorable yet" : `restorable up to revision ${revision}`;
  // `promise` is the cluster's record of the backup that it expects, and its `findings` are deviations from that. Any
  // finding puts the earliest moment in doubt, and a verification says nothing about a location that has changed.
  const backTo = promise?.fromMs ? `, back to ${shownTimestamp(new Date(promise.fromMs))}` : "";
  const verified =
    promise?.verifiedMs && !promise.findings.some(({ kind }) => kind === "location")
      ? `verified ${shownTimestamp(new Date(promise.verifiedMs))}`
      : "never verified";
  // A follower knows only what it saw at its last listing, which may be minutes old.
  const doubt = rows.some(({ status }) => status?.role === "leader" && status.backup)
    ? ""
    : `; this is not from a leader and may be out of date, so ask \`raftkv backup list ${shellWord(location)}\``;
  return [
    visible(
      `backup: lag ${Math.round(lagMs / 1000)} s, ${reach}, in ${location}${promise?.findings.length ? "" : backTo}; ${verified}${doubt}`,
    ),
  ];
}

/** Returns the address through which a member was asked, or null if it answered at the row's endpoint. */
export function throughOf({ endpoint, route, status }: NodeRow): string | null {
  return status !== null && route.address !== endpoint ? route.address : null;
}
