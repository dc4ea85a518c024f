// Makes a new cluster from a survivor's remains (R37).
//
// The new store is built beside the old one, and the new record is written into the folder `restoring`. Only then is
// the old data set aside. So while the old node.json is there, an interrupted recovery begins anew, and once it is gone,
// all that is left is to move files.
import { hasPassed } from "@raftkv/store";
import { randomBytes } from "node:crypto";
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { isDamage } from "../backup/errors.js";
import type { Folder } from "../backup/format/folder.js";
import { moveIn, stage, storeOf } from "../backup/founding/restore-in-place.js";
import { highestRevision } from "../backup/replay/catalog.js";
import { Replay } from "../backup/replay/replay.js";
import { DataDirectoryError } from "../base/errors.js";
import { firstRevisionAfter } from "../base/revision-clock.js";
import { drillOf, endDrill } from "../data-dir/drill.js";
import { syncDirectory } from "../data-dir/records/durable-file.js";
import { newRecord, recordPath, saveRecord } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { restoringOf, stagedOf } from "../data-dir/restored.js";
import { estimatedBytesOf } from "../group/snapshot/size.js";
import { beginStaging, endStaging, recordIn, replacingData, setAside } from "../offline/replace-data.js";
import { formatHostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import { chooseDrillPort } from "./drill-port.js";
import { startsIn, walk } from "./remains.js";
import type { Start } from "./remains.js";
import { positionText, withSurvey } from "./survey.js";
import type { Sources, Survey } from "./survey.js";
import { SurvivorLog } from "./survivor-log.js";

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
    const built = sources.drill === true ? null : recoveredIn(dataDir);
    const record = built ?? (await withSurvey(sources, (survey) => build(sources, survey, reports)));
    if (record.isDrill === true) return { record, aside: beginDrill(dataDir) };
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

/** Makes the staged data directory the drill's. Returns where an earlier drill's data went, or null. */
function beginDrill(dataDir: string): string | null {
  const aside = endDrill(dataDir);
  renameSync(stagedOf(dataDir), drillOf(dataDir));
  syncDirectory(join(dataDir, "groups"));
  endStaging(dataDir);
  return aside;
}

async function build(sources: Sources, survey: Survey, reports: RecoveryReports): Promise<NodeRecord> {
  const { options } = sources;
  const { dataDir } = options;
  reports.onSurvey(survey);
  if (survey.obstacle !== null) throw survey.obstacle;
  const drill = survey.isDrill && { drillPort: await chooseDrillPort(sources, survey.record) };
  let failure: unknown = null;
  // A store or a snapshot that proves to be damaged is replaced by the next older one.
  for await (const start of startsIn(survey.remains)) {
    try {
      beginStaging(dataDir);
      const record = { ...(await buildFrom(start, options, survey, reports)), ...drill };
      // Building can take an hour, in which the old cluster may have come back.
      const obstacle = await survey.lookAgain();
      if (obstacle !== null) throw obstacle;
      saveRecord(survey.isDrill ? stagedOf(dataDir) : restoringOf(dataDir), record);
      return record;
    } catch (error) {
      endStaging(dataDir);
      const { code } = error as NodeJS.ErrnoException;
      if (!isDamage(error) && code !== "STORE_CORRUPT" && code !== "DAMAGED") throw error;
      if (await hasPassed(error)) throw error;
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
    // The leader jumps once more, in case another cluster has run between this command and the start.
    const revision = firstRevisionAfter(highestRevision(clusters, replay.store.revision));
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
      restored: {
        index,
        term,
        source: `${term}/${index}`,
        jumpsFrom: revision,
        standbys,
        recovers: clusterId,
      },
    });
    const members = [
      ...alone.members.map((own) => ({ ...own, client: formatHostPort(options.advertiseClient) })),
      ...record.members
        .filter(({ name }) => name !== record.name && !survey.isDrill)
        .map((other) => ({ ...other, serverId: null, client: null })),
    ].sort((one, other) => (one.name < other.name ? -1 : 1));
    const replaces = survey.isInPlace ? [clusterId, ...(record.replaces ?? [])] : [];
    const kind = survey.isDrill ? { isDrill: true } : { replaces };
    return { ...alone, clusterId: randomBytes(16).toString("hex"), members, membersIndex: index, ...kind };
  } finally {
    await replay.close();
  }
}
