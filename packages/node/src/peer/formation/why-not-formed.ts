import { afterLoss } from "./check-peer.js";
import type { Formation } from "./formation.js";
import type { Refused } from "./peer-refusals.js";

/**
 * Explains a refusal to the operator. If the node's id has changed, it adds the remedy, except with --auto, where the
 * members' own message says what happens next.
 */
export function whyRefused(formation: Formation, { code, message }: Refused): string {
  const { name, serverId } = formation.record;
  const refused = `this node is not accepted as a member: ${message}`;
  if (code !== "IDENTITY_CHANGED" || formation.runsWithAuto(serverId)) return refused;
  return `${refused}. If ${name} has lost its data, run \`raftkv member replace ${name}\`, and start it empty with --join`;
}

/** Returns what a node without a cluster is waiting for, and what an operator can do about it. */
export function whyNotFormed(formation: Formation): string {
  const { record, refusal, wait } = formation;
  // Founders refuse each other while they wait for the backup, so the backup is the cause to report.
  if (refusal !== null && wait.kind !== "backup") return whyRefused(formation, refusal);
  switch (wait.kind) {
    case "formed":
      return "this node is starting: it has not opened its data yet";
    case "backup":
      return `this node has no data, and founds no empty cluster: ${wait.reason}`;
    case "wantedCluster":
      return `this node has not joined yet: waiting for cluster ${wait.clusterId}`;
    case "operator":
      return (
        `the cluster of ${wait.callers.join(", ")} has called this node, so it forms no other. Run ` +
        `\`raftkv member replace ${record.name}\` and start it with --join, or restart it if that cluster is gone for good`
      );
    case "leader":
      return calledBy(wait.callers, "a leader gives it its place");
    case "callersToStop":
      return calledBy(wait.callers, "they are stopped, and forms no cluster before");
    case "lostCluster":
      return `this node has lost its data, and forms no new cluster: ${afterLoss(wait.clusterFile, formation)}`;
    case "admission":
      return howToAdmit(formation);
    case "founders":
      return `the cluster has not formed yet: waiting for ${wait.missing.join(", ")}`;
    case "listening":
    case "nothing":
      return "the cluster has not formed yet: listening for an existing one";
  }
}

function calledBy(callers: readonly string[], awaited: string): string {
  return `members of a cluster call this node (${callers.join(", ")}), so it waits until ${awaited}`;
}

function howToAdmit({ record, restoreCommand }: Formation): string {
  const { members, name } = record;
  const peer = members.find((member) => member.name === name)?.peer ?? "HOST:PORT";
  const waiting = `this node has not joined yet: waiting to be added with \`raftkv member add ${name} --peer ${peer}\``;
  return record.start === "join"
    ? `${waiting}. If all members have lost their data, restore a backup with \`${restoreCommand}\``
    : `${waiting}. If the cluster that it has met is gone, restart this node`;
}
