// Makes a new cluster from a survivor's remains, and lets the other members return to it (R37).
//
// The new store is built beside the old one, and the new record is written into the folder `restoring`. Only then is
// the old data set aside. So while the old node.json is there, an interrupted recovery begins anew, and once it is gone,
// all that is left is to move files.
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { LOG_FORMAT } from "@raftkv/fsm";
import type { PeerIdentity } from "@raftkv/protocol";
import { isDamage } from "../backup/errors.js";
import type { Folder } from "../backup/format/folder.js";
import { moveIn, stage, storeOf } from "../backup/founding/restore-in-place.js";
import { revisionAfter } from "../backup/replay/catalog.js";
import { Replay } from "../backup/replay/replay.js";
import { DataDirectoryError } from "../base/errors.js";
import { membersAtStart, newRecord, recordPath, saveRecord } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/identity.js";
import { restoringOf, stagedOf } from "../data-dir/restored.js";
import { estimatedBytesOf } from "../group/snapshot/size.js";
import { beginStaging, endStaging, recordIn, replacingData, setAside } from "../offline/replace-data.js";
import { identityOf } from "../peer/formation/member-lists.js";
import { rollCall } from "../peer/roll-call.js";
import type { Answers } from "../peer/roll-call.js";
import { formatHostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/options.js";
import { RecoveryError } from "./obstacles.js";
import { startsIn, walk } from "./remains.js";
import type { Start } from "./remains.js";
import { positionText, withSurvey } from "./survey.js";
import type { Sources, Survey } from "./survey.js";
import { SurvivorLog, isNewer } from "./survivor-log.js";

/**
 * An earlier recovery on another survivor may have left no trace here. Its cluster has used fewer revisions than this
 * clock has counted since, so that no fencing token is given twice.
 */
const EPOCH_MS = 1_767_225_600_000;
const REVISIONS_PER_MS = 100;
const revisionsSinceEpoch = (): number => Math.max(0, Date.now() - EPOCH_MS) * REVISIONS_PER_MS;

export interface RecoveryReports {
  readonly onSurvey: (survey: Survey) => void;
  readonly onProgress: (doing: string, bytes: number, total: number) => void;
}

export interface Recovered {
  readonly record: NodeRecord;
  /** The folder with the node's earlier data, or null if an earlier run has moved that. */
  readonly aside: string | null;
}

/** Returns the new cluster's record if a recovery has built it, and its node has not run since. */
export function recoveredIn(dataDir: string): NodeRecord | null {
  const record = recordIn(existsSync(recordPath(dataDir)) ? dataDir : restoringOf(dataDir));
  return record?.restored?.recovers !== undefined && !record.begun ? record : null;
}

/** @throws {RecoveryError} the survey's obstacle. The node's data is then unchanged. */
export function recover(sources: Sources, reports: RecoveryReports): Promise<Recovered> {
  const { dataDir } = sources.options;
  return replacingData(sources.options, async () => {
    const built = recoveredIn(dataDir);
    const record = built ?? (await withSurvey(sources, (survey) => build(sources.options, survey, reports)));
    // A store that is staged beside a finished recovery is left over from an interrupted restore.
    const isFinished = built !== null && existsSync(recordPath(dataDir));
    const isStaged = !isFinished && existsSync(storeOf(stagedOf(dataDir)));
    const aside = isStaged ? setAside(dataDir) : null;
    if (isStaged) moveIn(dataDir);
    saveRecord(dataDir, record);
    endStaging(dataDir);
    return { record, aside };
  });
}

async function build(options: NodeOptions, survey: Survey, reports: RecoveryReports): Promise<NodeRecord> {
  const { dataDir } = options;
  reports.onSurvey(survey);
  if (survey.obstacle !== null) throw survey.obstacle;
  let failure: unknown = null;
  // A store or a snapshot that proves to be damaged is replaced by the next older one.
  for await (const start of startsIn(survey.remains)) {
    try {
      beginStaging(dataDir);
      const record = await buildFrom(start, options, survey, reports);
      // Building can take an hour, in which the old cluster may have come back.
      const obstacle = await survey.lookAgain();
      if (obstacle !== null) throw obstacle;
      saveRecord(restoringOf(dataDir), record);
      return record;
    } catch (error) {
      endStaging(dataDir);
      const { code } = error as NodeJS.ErrnoException;
      if (!isDamage(error) && code !== "STORE_CORRUPT" && code !== "DAMAGED") throw error;
      failure ??= error;
    }
  }
  throw failure;
}

async function buildFrom(
  start: Start,
  options: NodeOptions,
  survey: Survey,
  { onProgress }: RecoveryReports,
): Promise<NodeRecord> {
  const { dataDir } = options;
  const { clusters, end, record, remains } = survey;
  const [log] = remains.logs as [SurvivorLog];
  const progress = (doing: string, total: number) => {
    let done = 0;
    return (bytes: number): void => onProgress(doing, Math.min((done += bytes), total), total);
  };
  const replay = await (start.snapshot === null
    ? Replay.ofNode(storeOf(dataDir), log.base)
    : Replay.from(remains.backup?.folder as Folder, start.snapshot, {
        directory: join(stagedOf(dataDir), "replay"),
        onBytes: progress("fetching", start.snapshot.bytes),
      }));
  try {
    const reached = await walk(remains, replay.store.applied, (frames, source) =>
      replay.apply(source instanceof SurvivorLog ? null : source, frames),
    );
    if (reached.index < end.index)
      throw new DataDirectoryError(
        "DAMAGED",
        `the data reaches only ${positionText(reached)}, and not ${positionText(end)}`,
      );
    const clusterId = record.clusterId as string;
    const revision = revisionAfter(clusters, replay.store.revision) + revisionsSinceEpoch();
    const onCopied = progress("copying", (await estimatedBytesOf(replay.store)) ?? 0);
    const { index, term } = await stage(dataDir, replay.store, { clusterId, revision }, onCopied);

    // The other members are listed as if they had just been added, so that each only has to start.
    const { directory, outgoing, voters } = log.configuration;
    const mayVote = ({ name, serverId }: NodeRecord["members"][number]): boolean =>
      name === record.name ||
      [...voters, ...outgoing].some((id) => id === serverId) ||
      (directory?.members.find((entry) => entry.name === name)?.willVote ?? true);
    const standbys = record.members.filter((member) => !mayVote(member)).map(({ name }) => name);
    // No founder has to match the `source`, so it tells the returning members how far their logs were kept.
    const alone = newRecord(record.name, [{ name: record.name, witness: false, ...options.advertisePeer }], {
      restored: { index, term, source: `${term}/${index}`, standbys, recovers: clusterId },
    });
    const members = [
      ...alone.members.map((own) => ({ ...own, client: formatHostPort(options.advertiseClient) })),
      ...record.members
        .filter(({ name }) => name !== record.name)
        .map((other) => ({ ...other, serverId: null, client: null })),
    ].sort((one, other) => (one.name < other.name ? -1 : 1));
    // A copy at other addresses may be a drill, which must not stop the cluster even if a stale name leads to it (R38).
    const was = record.members.find(({ name }) => name === record.name);
    const isInPlace = was?.peer === formatHostPort(options.advertisePeer);
    const replaces = isInPlace ? [clusterId, ...(record.replaces ?? [])] : [];
    return { ...alone, clusterId: randomBytes(16).toString("hex"), members, membersIndex: index, replaces };
  } finally {
    await replay.close();
  }
}

/**
 * Makes the node an empty one that joins only the recovered cluster. `isAhead` means that its log went
 * beyond what the recovery has kept.
 * @throws {RecoveryError} NOT_RECOVERED if it has data, and no member of that cluster says that it expects this node.
 */
export async function rejoin(
  options: NodeOptions,
  clusterId: string,
): Promise<{ readonly aside: string | null; readonly isAhead: boolean }> {
  const { dataDir, name } = options;
  const old = recordIn(dataDir);
  const hasRejoined = old?.rejoins === clusterId && (old.clusterId ?? clusterId) === clusterId;
  if (hasRejoined || (old?.clusterId === clusterId && old.restored?.recovers !== undefined))
    return { aside: null, isAhead: false };
  if (old?.clusterId === clusterId)
    throw new RecoveryError(
      "NOT_RECOVERED",
      `${name} already belongs to cluster ${clusterId}. If that is the lost one, give the id that \`raftkv recover --yes\` has printed`,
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
  const hasSurvivor = (answers: Answers): boolean =>
    membersIn(answers).some(({ restored }) => restored !== null);
  // The question comes before the lock, so that a running node need not be stopped for a refusal.
  const hasData = old !== null && old.clusterId !== null;
  const expecting = hasData
    ? membersIn(await rollCall(options, identityOf(record, options, LOG_FORMAT), hasSurvivor))
    : [];
  if (hasData && expecting.length === 0)
    throw new RecoveryError(
      "NOT_RECOVERED",
      `no member of cluster ${clusterId} expects ${name}: check the id, and start the recovered node first. To undo a recovery, run \`raftkv member replace ${name}\` before this`,
    );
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
