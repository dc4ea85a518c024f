import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import type { Stats } from "node:fs";
import { join } from "node:path";
import { LogWriter, encodeConfiguration, encodeFrame, logIndex, serverId, term } from "raft-ts";
import type { Configuration, MemberEntry, RecoveredShapes, ServerId } from "raft-ts";
import { storeOf } from "../backup/founding/restore-in-place.js";
import { Replay } from "../backup/replay/replay.js";
import { DataDirectoryError } from "../base/errors.js";
import { configurationOf } from "../group/writes/entry-bodies.js";
import { FIRST_GROUP } from "../group/open-group.js";
import { leaseBaseEntry } from "../group/replica/lease-base.js";
import { hasDrill } from "../data-dir/drill.js";
import { isWitness, newServerId, openRecordOf, saveRecord } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/node-record.js";
import { readQuarantine } from "../data-dir/quarantine.js";

const READ_BYTES = 4 * 1024 * 1024;

/** The state of a surviving member's data directory. */
export interface Survivor {
  readonly name: string;
  readonly dataDir: string;
  readonly clusterId: string;
  /** The names of the members that the survivor last knew. */
  readonly members: readonly string[];
  /** Whether the cluster had removed this member and continued without it. */
  readonly removed: boolean;
  /** The index of the last entry in the survivor's log. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The highest index that is known to be committed, judging by this directory alone. */
  readonly committedIndex: number;
  /** The store's revision at `committedIndex`. */
  readonly revision: number;
  /** The revision at `lastIndex`, with which the new cluster begins, or null if the disk has no space to find it. */
  readonly lastRevision: number | null;
}

export interface ForcedCluster extends Survivor {
  readonly newClusterId: string;
}

/**
 * Turns one survivor of a cluster that has permanently lost its majority into a new single-member cluster. Every entry
 * in the survivor's log becomes committed, even if the old cluster never committed it. Writes that only other members
 * stored are lost. The server gets a new id, which voids its old votes and locks out the old members (R21, R25).
 * @param decide receives the survivor's state before anything is changed, and returns false to cancel.
 * @returns null if `decide` cancelled.
 * @throws {DataDirectoryError} NO_DATA (no data member), FOREIGN_DATA (another user owns the directory) or DAMAGED.
 * @throws {WalLockedError} if the node is running. Errors from a damaged log or store are passed on.
 */
export async function forceNewCluster(
  dataDir: string,
  decide: (survivor: Survivor) => boolean,
): Promise<ForcedCluster | null> {
  requireOwner(dataDir);
  // The node would go on running the drill, and could no longer return to production (R40).
  if (hasDrill(dataDir))
    throw new DataDirectoryError(
      "UNFINISHED",
      `${dataDir} is in a drill: end it with \`raftkv recover --rejoin\` first`,
    );
  const log = await LogWriter.open({ dir: join(dataDir, "wal"), enableMemtable: false });
  try {
    const record = openRecordOf(dataDir);
    // The shapes are the entries' terms, sizes and configurations. The log hands them out only once.
    const shapes = log.shapes(FIRST_GROUP);
    const survivor = await inspect(dataDir, record, log, shapes);
    if (!decide(survivor)) return null;
    const oldConfiguration = latestConfiguration(log, shapes);
    return {
      ...survivor,
      newClusterId: await writeNewCluster(dataDir, record, log, survivor, oldConfiguration),
    };
  } finally {
    await log.close();
  }
}

/** Checks that the current user owns the log. The node could not read a log segment created by another user. */
export function requireOwner(dataDir: string): void {
  // Check the owner of `wal`, because the data directory itself may be a volume owned by another user.
  const walStats = statOf(join(dataDir, "wal"));
  if (walStats === null) {
    const hint = statOf(join(dataDir, "data", "wal")) === null ? "" : `; ${join(dataDir, "data")} does`;
    throw new DataDirectoryError(
      "NO_DATA",
      `${dataDir} holds no node that has taken part in a cluster${hint}`,
    );
  }
  const { uid } = walStats;
  const currentUid = process.getuid?.() ?? uid;
  if (currentUid === uid) return;
  throw new DataDirectoryError(
    "FOREIGN_DATA",
    `${dataDir} belongs to the user with the id ${uid}, who runs the node: do this as that user, not as ${currentUid}`,
  );
}

/** Returns null if the path does not exist. Lack of permission throws, so that it is not mistaken for missing data. */
function statOf(path: string): Stats | null {
  try {
    return statSync(path, { throwIfNoEntry: false }) ?? null;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "EACCES") throw error;
    throw new DataDirectoryError("FOREIGN_DATA", `${message}: do this as the user that the node runs as`);
  }
}

async function inspect(
  dataDir: string,
  record: NodeRecord,
  log: LogWriter,
  shapes: RecoveredShapes | null,
): Promise<Survivor> {
  const recovered = log.recovered(FIRST_GROUP);
  if (record.clusterId === null || recovered === null) {
    throw new DataDirectoryError("NO_DATA", `${dataDir} holds a node that has not taken part in a cluster`);
  }
  if (isWitness(record)) {
    throw new DataDirectoryError(
      "NO_DATA",
      `${dataDir} holds a witness, which has no data to begin a cluster with`,
    );
  }
  const quarantine = readQuarantine(dataDir);
  if (quarantine !== null) {
    throw new DataDirectoryError(
      "DAMAGED",
      `${dataDir} cannot be used to start a cluster: ${quarantine.message}`,
    );
  }
  const replay = await Replay.ofNode(storeOf(dataDir), recovered.base);
  const appliedIndex = replay.index;
  const revision = replay.store.revision;
  const { lastIndex } = recovered;
  let lastRevision: number | null = null;
  try {
    if (appliedIndex > lastIndex || recovered.base.index > appliedIndex) {
      throw new DataDirectoryError(
        "DAMAGED",
        `the log holds indexes ${recovered.base.index + 1} to ${lastIndex}, the store's checkpoint is at ${appliedIndex} (S3, S4)`,
      );
    }
    lastRevision = await revisionAt(lastIndex, replay, log).catch(() => null);
  } finally {
    await replay.close();
  }
  return {
    name: record.name,
    dataDir,
    clusterId: record.clusterId,
    members: record.members.map(({ name }) => name),
    removed: record.removed,
    lastIndex,
    lastTerm: shapes?.runs.at(-1)?.term ?? recovered.base.term,
    committedIndex: appliedIndex,
    revision,
    lastRevision,
  };
}

async function revisionAt(lastIndex: number, replay: Replay, log: LogWriter): Promise<number> {
  while (replay.index < lastIndex) {
    const rest = { from: logIndex(replay.index + 1), to: logIndex(lastIndex + 1) };
    await replay.apply(null, await log.read(FIRST_GROUP, rest, { maxBytes: READ_BYTES }));
  }
  return replay.store.revision;
}

/**
 * Gives node.json new server and cluster ids, and appends a configuration in which this server is the only voter.
 * Returns the cluster id. If this is interrupted, the directory is marked as unfinished and the command must be run
 * again.
 *
 * A second entry sets the number from which lease ids are counted, so that the old cluster's are not reused (F12).
 */
async function writeNewCluster(
  dataDir: string,
  record: NodeRecord,
  log: LogWriter,
  { lastIndex }: Survivor,
  oldConfiguration: Configuration | null,
): Promise<string> {
  const clusterId = randomBytes(16).toString("hex");
  // `index` is the position of the configuration entry that introduces the new id.
  const newServer = { id: serverId(newServerId()), index: logIndex(lastIndex + 1) };
  const survivorOnly = record.members.filter(({ name }) => name === record.name);
  const members = survivorOnly.map((member) => ({ ...member, serverId: newServer.id }));
  const forcedRecord = {
    ...record,
    serverId: newServer.id,
    clusterId,
    members,
    membersIndex: newServer.index,
    removed: false,
    unfinished: false,
    olderCopy: undefined,
  };
  saveRecord(dataDir, { ...forcedRecord, unfinished: true });
  const recovered = log.recovered(FIRST_GROUP);
  const nextTerm = term((recovered?.hardState.currentTerm ?? 0) + 1);
  const configuration = soleVoter(record, newServer.id, oldConfiguration);
  const header = {
    group: FIRST_GROUP,
    term: nextTerm,
    index: newServer.index,
    kind: "configuration" as const,
  };
  const entry = encodeFrame(header, Buffer.from(encodeConfiguration(configuration)));
  log.append({
    group: FIRST_GROUP,
    hardState: { currentTerm: nextTerm, votedFor: null },
    base: null,
    entries: [entry, leaseBaseEntry(clusterId, { ...header, index: logIndex(newServer.index + 1) })],
  });
  await new Promise<void>((resolve, reject) => {
    log.durability.wait(log.stats().nextSeq - 1, (error) => (error === null ? resolve() : reject(error)));
  });
  saveRecord(dataDir, forcedRecord);
  return clusterId;
}

/** Returns the latest configuration in the log, whether or not it is committed (R21). */
function latestConfiguration(log: LogWriter, shapes: RecoveredShapes | null): Configuration | null {
  const lastFrame = shapes?.configurations.at(-1);
  return lastFrame === undefined
    ? (log.recovered(FIRST_GROUP)?.base.configuration ?? null)
    : configurationOf(lastFrame);
}

function soleVoter(record: NodeRecord, id: ServerId, oldConfiguration: Configuration | null): Configuration {
  const survivor = record.members.find(({ name }) => name === record.name);
  const entry: MemberEntry = {
    name: record.name,
    id,
    peer: survivor?.peer ?? "",
    client: survivor?.client ?? null,
    witness: false,
    willVote: false,
  };
  const oldServerIds = [
    ...(oldConfiguration?.voters ?? []),
    ...(oldConfiguration?.outgoing ?? []),
    ...(oldConfiguration?.learners ?? []),
  ];
  return {
    voters: [id],
    outgoing: [],
    learners: [],
    witnesses: [],
    autoLeave: false,
    lease: oldConfiguration?.lease ?? null,
    directory: { members: [entry], removed: [...new Set(oldServerIds)] },
  };
}
