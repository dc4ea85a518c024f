// The reasons for which a recovery does not go ahead (R37).
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { majority } from "raft-ts";
import type { ClusterBackup } from "../backup/replay/catalog.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import type { Answers } from "../peer/roll-call.js";
import { isNewer } from "./survivor-log.js";
import type { Position, SurvivorLog } from "./survivor-log.js";

/** A recovery would lose writes that still exist, or would make a second cluster beside a living one. */
export class RecoveryError extends Error {
  override readonly name = "RecoveryError";
  readonly code: "CLUSTER_LIVES" | "NEWER_SURVIVOR" | "NOT_RECOVERED";

  constructor(code: RecoveryError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

const lives = (message: string): RecoveryError => new RecoveryError("CLUSTER_LIVES", message);
const newer = (message: string): RecoveryError => new RecoveryError("NEWER_SURVIVOR", message);

interface Evidence {
  readonly record: NodeRecord;
  /** The survivor's own log comes first. */
  readonly logs: readonly SurvivorLog[];
  readonly answers: Answers;
  readonly clusters: readonly ClusterBackup[];
  /** The last entry that the recovery would keep. */
  readonly end: Position;
  /** The cluster that is known to have replaced the survivor's, or null (R38). */
  readonly recoveredAs: string | null;
}

export function whyWritten(
  before: readonly ClusterBackup[],
  now: readonly ClusterBackup[],
): RecoveryError | null {
  const writer = now.find(
    ({ clusterId, highestIndex }) =>
      highestIndex > (before.find((one) => one.clusterId === clusterId)?.highestIndex ?? 0),
  );
  return writer === undefined
    ? null
    : lives(
        `cluster ${writer.clusterId} still writes to its backup, so it may only be cut off from here. ` +
          "If it has only just lost its majority, run this again: its leader writes once more as it steps down",
      );
}

/** Returns an obstacle that is certain. */
export function whyNotAllowed({ answers, end, logs, record }: Evidence): RecoveryError | null {
  const survivors: PeerIdentity[] = [];
  for (const [name, answer] of answers) {
    if (!("code" in answer)) {
      if (answer.clusterId === record.clusterId) survivors.push(answer);
      continue;
    }
    const other = answer.otherClusterId;
    if (other !== null)
      return lives(
        `${name} runs in cluster ${other}. If that is the recovered one, give --rejoin ${other} here. Otherwise stop ${name}`,
      );
    if (answer.code === "REMOVED")
      return lives(
        `the cluster has removed ${record.name}, and has gone on without it: recover on ${name}, if need be`,
      );
  }

  // The survivor counts even while it is stopped, because starting it is then all that the cluster needs.
  const mayStart = !record.removed && !record.unfinished && record.olderCopy === undefined;
  const present = [...(mayStart ? [record] : []), ...survivors];
  const isMajority = (ids: readonly string[]): boolean =>
    present.filter(({ serverId }) => ids.includes(serverId)).length >= majority(ids.length);
  const { outgoing, voters } = (logs[0] as SurvivorLog).configuration;
  if (isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing))) {
    const names = present.map(({ name }) => name).join(", ");
    return lives(
      `the cluster still has a majority (${names}), and needs no recovery: run ${record.name}, and replace the lost members`,
    );
  }

  const [newest] = survivors.toSorted((one, other) =>
    isNewer(one.logEnd ?? end, other.logEnd ?? end) ? -1 : 1,
  );
  if (newest?.logEnd === undefined || !isNewer(newest.logEnd, end)) return null;
  const { members, name } = newest;
  const remedy = members.some((member) => member.name === name && member.witness)
    ? "it is a witness, so stop it, copy its data directory to this machine, and name the copy with --log-from"
    : `run \`raftkv recover\` on ${name} instead`;
  return newer(`${name} has a newer log: ${remedy}`);
}

/** Returns all that only the operator can judge, as one obstacle, so that --force overrides nothing unseen. */
export function whyDoubtful(evidence: Evidence): RecoveryError | null {
  const { answers, clusters, end, logs, record, recoveredAs } = evidence;
  const doubts: RecoveryError[] = [];
  if (recoveredAs !== null)
    doubts.push(newer(`the cluster has been recovered already: give --rejoin ${recoveredAs}`));
  for (const [name, answer] of answers) {
    if ("code" in answer && answer.code !== null)
      doubts.push(lives(`${name} may be running, but refuses this node (${answer.message})`));
    if (!("code" in answer) && answer.clusterId === record.clusterId && answer.logEnd === undefined)
      doubts.push(newer(`${name} does not say where its log ends`));
  }
  const last = clusters.at(-1);
  if (last !== undefined && last.clusterId !== record.clusterId)
    doubts.push(
      newer(
        `cluster ${last.clusterId} has written to the backup since: join it with --rejoin, or take its data with \`raftkv backup restore\``,
      ),
    );
  for (const { name } of logs.filter((log) => log.base.index > end.index))
    doubts.push(
      newer(
        `the log of ${name} is newer, but no usable store reaches its beginning: recover on another member`,
      ),
    );
  const text = `${doubts.map(({ message }) => message).join("; ")}. --force goes on, and gives up those writes`;
  return doubts[0] === undefined ? null : new RecoveryError(doubts[0].code, text);
}
