// Finds out what a recovery on this survivor would keep, and whether it may go ahead. It changes nothing (R37).
import { existsSync } from "node:fs";
import { LOG_FORMAT, backupNoteIn } from "@raftkv/fsm";
import { peekCheckpoint } from "@raftkv/store";
import { Destination } from "../backup/destination.js";
import { BackupError } from "../backup/errors.js";
import { storeOf } from "../backup/founding/restore-in-place.js";
import { parseRecord } from "../backup/promise/record.js";
import { catalogOf } from "../backup/replay/catalog.js";
import type { ClusterBackup } from "../backup/replay/catalog.js";
import { DataDirectoryError } from "../base/errors.js";
import { isWitness, openRecordOf, recordPath } from "../data-dir/identity.js";
import { unlessDamage } from "../group/replica/replica.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { readQuarantine } from "../data-dir/records/quarantine.js";
import { readRecovered } from "../data-dir/records/recovered-file.js";
import { requireNamed } from "../offline/replace-data.js";
import { identityOf } from "../peer/formation/member-lists.js";
import { rollCall } from "../peer/roll-call.js";
import type { Answer } from "../peer/roll-call.js";
import { formatHostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { Environment } from "../settings/settings.js";
import { LastWrite } from "./last-write.js";
import { whyDoubtful, whyNotAllowed, whyWritten } from "./obstacles.js";
import type { RecoveryError } from "./obstacles.js";
import { startsIn, walk } from "./remains.js";
import type { Remains, Start } from "./remains.js";
import { SurvivorLog } from "./survivor-log.js";
import type { Position } from "./survivor-log.js";

export interface Sources {
  readonly options: NodeOptions;
  readonly environment: Environment;
  readonly withoutBackup: boolean;
  /** Whether the operator accepts the risks of `whyDoubtful`. */
  readonly force: boolean;
  /** A copy of another survivor's data directory, whose log is used too. */
  readonly logFrom: string | null;
  /** Whether this is only a drill, which asks no member, and to which a living cluster is no obstacle (R40). */
  readonly drill?: boolean;
  readonly drillPort?: number | undefined;
}

export interface Survey {
  readonly record: NodeRecord;
  readonly remains: Remains;
  readonly isDrill: boolean;
  /** Whether the node has its recorded address. A copy elsewhere stops nobody, even if a stale name leads to it (R38). */
  readonly isInPlace: boolean;
  /** Every cluster in the backup's location. */
  readonly clusters: readonly ClusterBackup[];
  /** One sentence for each member and for the backup. */
  readonly findings: readonly string[];
  /** The name of the member with the newest entries, or null if no log has them. */
  readonly newest: string | null;
  /** Whether nothing is newer than the survivor's store, which may be ahead of its log. */
  readonly endsWithStore: boolean;
  readonly end: Position;
  readonly lastWrite: Pick<LastWrite, "timeMs" | "isEarlier">;
  readonly obstacle: RecoveryError | null;
  /** Returns an obstacle if somebody has written to the backup's location since the survey began. */
  readonly lookAgain: () => Promise<RecoveryError | null>;
}

export const positionText = ({ index, term }: Position): string => `term ${term}, index ${index}`;

/** Runs `use` with the survey, while the backup is open. */
export async function withSurvey<T>(sources: Sources, use: (survey: Survey) => Promise<T> | T): Promise<T> {
  const { backupKeyFile = "", backupTo } = sources.options;
  const isUsed = backupTo !== undefined && !sources.withoutBackup;
  const destination = isUsed ? new Destination(backupTo, backupKeyFile, sources.environment) : null;
  try {
    return await use(await surveyOf(sources, destination));
  } catch (error) {
    if (error instanceof BackupError)
      error.message += ". Mend that, or add --without-backup to give up the writes that only the backup has";
    throw error;
  } finally {
    destination?.location.close();
  }
}

async function surveyOf(sources: Sources, destination: Destination | null): Promise<Survey> {
  const { logFrom, options } = sources;
  const { dataDir, name } = options;
  if (!existsSync(recordPath(dataDir)))
    throw new DataDirectoryError(
      "NO_DATA",
      `${dataDir} holds no node: recover on a survivor, and then give --rejoin here`,
    );
  const record = openRecordOf(dataDir);
  requireNamed(options, record);
  const { clusterId } = record;
  if (clusterId === null || isWitness(record)) {
    const why = clusterId === null ? "has not taken part in a cluster" : "is a witness, which has no store";
    throw new DataDirectoryError(
      "NO_DATA",
      `${name} ${why}: recover on a member with data, or restore a backup`,
    );
  }
  const log = await SurvivorLog.read(name, dataDir);
  const logs = logFrom === null ? [log] : [log, await copiedLog(logFrom, clusterId)];
  const store = await ownStore(sources, log);

  const list = async (): Promise<ClusterBackup[]> =>
    destination ? catalogOf(destination.location, "recent") : [];
  const clusters = await list();
  const backup = clusters.find((cluster) => cluster.clusterId === clusterId);
  if (destination !== null && backup === undefined)
    throw new BackupError(
      "BACKUP_MISSING",
      `${destination.location.url} holds no backup of cluster ${clusterId}`,
    );

  const remains = {
    store,
    logs,
    backup: destination && backup ? { ...backup, folder: destination.folder(clusterId) } : null,
  };
  const { done, value: start } = await startsIn(remains).next();
  if (done === true)
    throw new DataDirectoryError("DAMAGED", `the store of ${name} cannot be used, and no backup replaces it`);
  const lastWrite = await LastWrite.before(start, logs);
  const end = await walk(remains, start, (frames) => lastWrite.see(frames));
  const newest = logs.find((one) => one.holds(end))?.name ?? null;

  const isInPlace =
    record.members.find((one) => one.name === name)?.peer === formatHostPort(options.advertisePeer);
  const endsWithStore = start.snapshot === null && end.index === start.index;
  const found = { record, remains, isInPlace, clusters, newest, endsWithStore, end, lastWrite };
  const ofLogs = logs.map((one) => `${one.name}: its log ends at ${positionText(one.end)}`);
  const ofBackup = backupText(destination, backup, end);
  if (sources.drill === true)
    return {
      ...found,
      isDrill: true,
      findings: [...ofLogs, ofBackup],
      obstacle: null,
      lookAgain: async () => null,
    };

  const answers = await rollCall(options, identityOf(record, options, LOG_FORMAT));
  const others = record.members.filter((member) => answers.has(member.name));
  const findings = [
    ...ofLogs,
    ...others.map(
      (member) =>
        `${member.name} at ${member.peer}: ${answerText(answers.get(member.name) as Answer, clusterId)}`,
    ),
    ofBackup,
  ];
  const lookAgain = async (): Promise<RecoveryError | null> => whyWritten(clusters, await list());
  const evidence = { record, logs, answers, clusters, end, recoveredAs: readRecovered(dataDir, record) };
  const obstacle =
    (await lookAgain()) ?? whyNotAllowed(evidence) ?? (sources.force ? null : whyDoubtful(evidence));
  return { ...found, isDrill: false, findings, obstacle, lookAgain };
}

async function copiedLog(directory: string, clusterId: string): Promise<SurvivorLog> {
  const record = openRecordOf(directory);
  if (record.clusterId === clusterId) return SurvivorLog.read(`the copy of ${record.name}`, directory);
  throw new DataDirectoryError(
    "FOREIGN_DATA",
    `${directory} is of cluster ${record.clusterId}, not of ${clusterId}`,
  );
}

/** Returns null for a replica that differed from the others. */
async function ownStore({ options, withoutBackup }: Sources, log: SurvivorLog): Promise<Start | null> {
  const needsRecord = options.backupTo === undefined && !withoutBackup;
  // An unreadable checkpoint may name a backup that was forgotten. Otherwise it is like any damaged one.
  const head = await peekCheckpoint(storeOf(options.dataDir)).catch(needsRecord ? null : unlessDamage);
  const promise = parseRecord(backupNoteIn((name) => head?.state.get(name) ?? null));
  if (promise?.location && needsRecord)
    throw new BackupError(
      "BACKUP_MISSING",
      `the cluster had a backup in ${promise.location}, but no --backup-to is given`,
    );
  if (readQuarantine(options.dataDir) !== null) return null;
  // A snapshot that the log records is installed when the store is opened (S10).
  const { index, term } = head !== null && head.index >= log.base.index ? head : log.base;
  return { index, term, snapshot: null, head };
}

function answerText(answer: Answer, clusterId: string): string {
  if ("code" in answer) return `${answer.code === null ? "does not answer" : "refuses"} (${answer.message})`;
  if (answer.clusterId !== clusterId) return "runs, and has no data of this cluster";
  return answer.logEnd
    ? `runs, and its log ends at ${positionText(answer.logEnd)}`
    : "runs, but does not say where its log ends";
}

function backupText(
  destination: Destination | null,
  backup: ClusterBackup | undefined,
  end: Position,
): string {
  if (destination === null || backup === undefined) return "no backup is used";
  const { highestIndex, toMs } = backup;
  const unreachable =
    highestIndex > end.index
      ? `. Its entries after index ${end.index} lie beyond a gap or damage, and are lost`
      : "";
  const ago = `${Math.round((Date.now() - toMs) / 1000)} s ago`;
  return `the backup in ${destination.location.url}: it ends at index ${highestIndex}, and was last written ${ago}${unreachable}`;
}
