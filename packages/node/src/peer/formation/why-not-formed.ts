import { afterLoss } from "./check-peer.js";
import type { Formation } from "./formation.js";
import type { Refused } from "./peer-refusals.js";

/** Members tell a node with --auto what happens next. For any other node, the remedy is added here. */
export function whyRefused(formation: Formation, { code, message }: Refused): string {
  const { name, serverId } = formation.record;
  const refused = `this node is not accepted as a member: ${message}`;
  if (code !== "IDENTITY_CHANGED" || formation.runsWithAuto(serverId)) return refused;
  return `${refused}. If ${name} has lost its data, run \`raftkv member replace ${name}\`, and start it empty with --join`;
}

/** Returns what a node without a cluster is waiting for, and what an operator can do about it. */
export function whyNotFormed(formation: Formation): string {
  const { callers, hold, isJoining, lostCluster, missing, record, refusals, wantedClusterId } = formation;
  const refusal = refusals.of(record);
  const { members, name } = record;
  if (hold.reason !== null && !hold.seesCluster && !formation.formed)
    return `this node has no data, and founds no empty cluster: ${hold.reason}`;
  if (refusal !== null) return whyRefused(formation, refusal);
  if (formation.formed) return "this node is starting: it has not opened its data yet";
  if (wantedClusterId !== null) return `this node has not joined yet: waiting for cluster ${wantedClusterId}`;
  if (callers.names.length > 0 && !isJoining && record.restored === null)
    return (
      `the cluster of ${callers.names.join(", ")} has called this node, so it forms no other. Run ` +
      `\`raftkv member replace ${name}\` and start it with --join, or restart it if that cluster is gone for good`
    );
  if (callers.names.length > 0) {
    const next = isJoining ? "a leader gives it its place" : "they are stopped, and forms no cluster before";
    return `members of a cluster call this node (${callers.names.join(", ")}), so it waits until ${next}`;
  }
  if (lostCluster !== null)
    return `this node has lost its data, and forms no new cluster: ${afterLoss(lostCluster, formation)}`;
  if (!isJoining && missing.length === 0)
    return "the cluster has not formed yet: listening for an existing one";
  if (!isJoining) return `the cluster has not formed yet: waiting for ${missing.join(", ")}`;
  const peer = members.find((member) => member.name === name)?.peer ?? "HOST:PORT";
  const waiting = `this node has not joined yet: waiting to be added with \`raftkv member add ${name} --peer ${peer}\``;
  return record.start === "join"
    ? `${waiting}. If all members have lost their data, restore a backup with \`${formation.restoreCommand}\``
    : `${waiting}. If the cluster that it has met is gone, restart this node`;
}
