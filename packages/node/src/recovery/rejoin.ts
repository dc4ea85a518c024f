// Brings a node into the cluster that the operator names, after a recovery, the undoing of one, or a drill (R37, R40).
//
// A node gives up its data only if that cluster will take it. The command finds that out by shaking hands as each
// server that the node could become:
// 1. As an empty server, which a cluster expects after a recovery or `member replace`.
// 2. As the server whose data was set aside here. If that is still a member, it has only been down, and gets its data back.
// 3. As an empty server with --auto, to which the cluster says whether it would replace the member by itself (R30).
import { LOG_FORMAT } from "@raftkv/fsm";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { endDrill, hasDrill } from "../data-dir/drill.js";
import { membersAtStart, newRecord, saveRecord } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { earlierServerOf, putBack } from "../offline/put-back.js";
import {
  endStaging,
  markedFolders,
  recordIn,
  replacingData,
  requireNonePutBack,
  setAside,
} from "../offline/replace-data.js";
import { identityOf } from "../peer/formation/member-lists.js";
import { rollCall } from "../peer/roll-call.js";
import type { Answer, Answers } from "../peer/roll-call.js";
import type { NodeOptions } from "../settings/node-options.js";
import { RecoveryError } from "./obstacles.js";
import { SurvivorLog, isNewer } from "./survivor-log.js";

/** A cluster refuses a server that it has replaced or removed with one of these codes. */
const GONE = new Set<string | null>(["IDENTITY_CHANGED", "REMOVED", "UNKNOWN_MEMBER"]);

const unanswered = (clusterId: string): RecoveryError =>
  new RecoveryError(
    "NOT_RECOVERED",
    `no member of cluster ${clusterId} answers: check the id, and start that cluster's nodes first`,
  );

/**
 * `aside` is the folder with the data that the node had, and `isAhead` means that its log went beyond what the recovery
 * has kept. `isResumed` means that the node goes on as the server that it was in that cluster.
 * @throws {RecoveryError} NOT_RECOVERED if the node has data, and that cluster would not take it.
 */
export async function rejoin(
  options: NodeOptions,
  clusterId: string,
): Promise<{ readonly aside: string | null; readonly isAhead: boolean; readonly isResumed?: true }> {
  const { dataDir, name } = options;
  const old = recordIn(dataDir);
  const resume = (move: () => string | null) =>
    replacingData(options, async () => ({ aside: move(), isAhead: false, isResumed: true as const }));
  // A folder's node.json is the node's own once it has been put back, and only the mark is then left to clear.
  const begun = markedFolders(dataDir).find((folder) => (recordIn(folder) ?? old)?.clusterId === clusterId);
  if (begun !== undefined) return resume(() => putBack(dataDir, begun));
  requireNonePutBack(dataDir);
  if (old?.clusterId === clusterId && hasDrill(dataDir)) return resume(() => endDrill(dataDir));
  const hasRejoined = old?.rejoins === clusterId && (old.clusterId ?? clusterId) === clusterId;
  if (hasRejoined || (old?.clusterId === clusterId && old.restored?.recovers !== undefined))
    return { aside: null, isAhead: false };
  if (old?.clusterId === clusterId)
    throw new RecoveryError(
      "NOT_RECOVERED",
      `${name} already belongs to cluster ${clusterId}. If that is the lost one, give the id that \`raftkv recover --yes\` has printed, and otherwise just start it`,
    );
  const listed = newRecord(name, membersAtStart(options), { start: "join" });
  const known = (old?.members ?? []).filter(
    (member) => !listed.members.some((one) => one.name === member.name),
  );
  const members = [
    ...listed.members,
    ...known.map((member) => ({ ...member, serverId: null, client: null })),
  ];
  const record = { ...listed, members, rejoins: clusterId };
  const membersIn = (answers: Answers): PeerIdentity[] =>
    [...answers.values()].flatMap((answer) =>
      "code" in answer || answer.clusterId !== clusterId ? [] : answer,
    );
  const callAs = (server: NodeRecord, isEnough: (member: PeerIdentity) => boolean = () => true) =>
    rollCall(options, identityOf(server, options, LOG_FORMAT), (all) => membersIn(all).some(isEnough));
  // The questions come before the lock, so that a running node need not be stopped for a refusal.
  const hasData = old !== null && old.clusterId !== null;
  const expecting = hasData ? membersIn(await callAs(record, ({ restored }) => restored !== null)) : [];
  const earlier = expecting.length === 0 ? earlierServerOf(dataDir, clusterId) : null;
  if (earlier !== null) {
    const answers = await callAs(earlier.record);
    if (membersIn(answers).length > 0) return resume(() => putBack(dataDir, earlier.folder));
    // Joining empty would give that server up, which only a refusal by its own cluster justifies.
    const isGone = [...answers.values()].some((one) => "code" in one && GONE.has(one.code));
    if (!hasData && !isGone) throw unanswered(clusterId);
  }
  if (hasData && expecting.length === 0) await requireReplacement(options, old, record);
  return replacingData(options, async () => {
    const [term = 0, index = 0] = expecting.flatMap(({ restored }) => restored?.split("/").map(Number) ?? []);
    // Without the survivor's answer, any log may be ahead. One that cannot be read holds nothing that the operator could still take.
    const log = await SurvivorLog.read(name, dataDir).catch(() => null);
    const aside = setAside(dataDir);
    saveRecord(dataDir, record);
    endStaging(dataDir);
    return { aside, isAhead: log !== null && isNewer(log.end, { term, index }) };
  });
}

/** Throws the cluster's own reason, unless its leader will put the empty server in the member's place. */
async function requireReplacement(options: NodeOptions, old: NodeRecord, empty: NodeRecord): Promise<void> {
  const { name, rejoins } = empty;
  // A refusal of an empty server does not say which cluster refuses, but one of the node's present server does.
  const isOfCluster = (answer: Answer): boolean =>
    ("code" in answer ? answer.otherClusterId : answer.clusterId) === rejoins;
  const asOld = await rollCall(options, { ...identityOf(old, options, LOG_FORMAT), members: empty.members });
  const members = empty.members.filter(
    (one) => one.name === name || isOfCluster(asOld.get(one.name) as Answer),
  );
  if (members.length === 1) throw unanswered(rejoins ?? "");
  const successor = { ...identityOf(empty, options, LOG_FORMAT), members, auto: { round: 0, nextRound: 0 } };
  const answers = await rollCall(options, successor, ({ size }) => size === members.length - 1);
  const refusals = [...answers.values()].filter((answer) => "code" in answer);
  // Only a voter knows what the leader will do. A learner answers IDENTITY_CHANGED.
  const refusal = refusals.find(({ code }) => code !== "IDENTITY_CHANGED") ?? refusals[0];
  if (refusal === undefined || (refusal.code === "REPLACING" && options.auto === true)) return;
  const reason = ["REPLACING", "IDENTITY_CHANGED"].includes(refusal.code ?? "")
    ? `it knows ${name} as another server. Run \`raftkv member replace ${name}\`, and then this command again`
    : refusal.message;
  throw new RecoveryError(
    "NOT_RECOVERED",
    `cluster ${rejoins} would not take ${name} without its data: ${reason}`,
  );
}
