import { join } from "node:path";
import { simulator } from "@raftkv/base";
import { NewerFormatError } from "@raftkv/fsm";
import type { StoreFailedError } from "@raftkv/store";
import { Raft, groupId, logIndex } from "raft-ts";
import { openTablesMax } from "../settings/limits/file-limit.js";
import { storeBufferSizes } from "../settings/limits/memory-limit.js";
import type { RaftRestart } from "raft-ts";
import { createDirectory, isWitness } from "../data-dir/identity.js";
import { DataDirectoryError } from "../base/errors.js";
import { OpeningLines } from "../log-lines/opening-lines.js";
import { Group } from "./group.js";
import type { GroupHost } from "./group-host.js";
import { openReplica } from "./healing/open-replica.js";
import { RunMark } from "./healing/run-mark.js";
import { requireKnownFormats } from "./log-format.js";
import { paceOf, raftOptions, skippedTicks } from "./raft-options.js";
import type { GroupData } from "./replica/group-data.js";
import { durable, recover } from "./replica/recovery.js";
import type { Replica } from "./replica/replica.js";
import type { LogProposal } from "./writes/log-proposal.js";

/** A node hosts only this group. */
export const FIRST_GROUP = groupId(1);

export interface OpenedGroup {
  readonly group: Group;
  /** Null on a witness (R24). */
  readonly data: GroupData | null;
  /** Closes the store after the group has stopped. A clean stop takes a checkpoint first. */
  readonly closeStore: (how: { readonly isClean: boolean }) => Promise<void>;
}

/**
 * Opens the store at its last checkpoint, and starts the Raft core from the log (S3). A witness has no store (R24). On
 * failure the store is closed without a checkpoint. The log belongs to the node and stays open.
 * @throws {DataDirectoryError} DAMAGED if the log is missing or does not match the store.
 * @throws {NewerFormatError} if a newer version wrote the log or the store.
 */
export async function openGroup(host: GroupHost): Promise<OpenedGroup> {
  const { id, log, options, record } = host;
  // A server that lost its log has forgotten its votes and acknowledgements, and must not rejoin under its id (R25).
  if (record.begun && log.recovered(id) === null) {
    throw new DataDirectoryError(
      "DAMAGED",
      `${options.dataDir} has no log of group ${id}, which was begun there`,
    );
  }
  const directory = join(options.dataDir, "groups", String(id));
  const runMark = new RunMark(directory);
  let replica: Replica | null = null;
  const closeStore: OpenedGroup["closeStore"] = async ({ isClean }) => {
    await replica?.close({ checkpoint: isClean ? () => durable(log) : null });
    runMark.end({ isClean });
  };
  try {
    if (!isWitness(record)) replica = await replicaOf(host, directory, runMark);
    const restart = await (replica === null ? recoverWitness(host) : recoverReplica(host, replica));
    const coreOptions = { ...raftOptions(options, record, log.epoch), ...host.raftLimits };
    const raft = new Raft<LogProposal>(coreOptions, restart);
    const skipped = skippedTicks(options, coreOptions, raft.configuration);
    for (let ticks = 0; ticks < skipped; ticks += 1) raft.step({ kind: "tick" });
    // The founders of an empty cluster start together, so they keep the random part of the timeout. So does a server
    // with a long timeout.
    if (restart.hardState.currentTerm > 0 && skipped === coreOptions.electionTimeoutTicks - 1)
      raft.step({ kind: "restarted" });
    simulator?.mark(
      "a joining node shortens its first election timeout",
      record.start === "join" && restart.hardState.currentTerm === 0,
    );
    const group = new Group(host, {
      raft,
      pace: paceOf(options, coreOptions),
      replica,
      appliedIndex: restart.appliedIndex,
    });
    return { group, data: group.data, closeStore };
  } catch (error) {
    await closeStore({ isClean: false });
    throw error;
  }
}

function replicaOf(host: GroupHost, directory: string, runMark: RunMark): Promise<Replica> {
  const { id, log, logFormat, logger, onFailed, options, record } = host;
  createDirectory(directory);
  const openingLines = new OpeningLines(logger);
  const storeOptions = {
    mode: options.fsmSyncMode,
    cacheBytes: options.storeCacheBytes,
    headerBytesMax: options.storeHeaderBytes,
    ...storeBufferSizes(options.memoryBytes),
    openTablesMax: openTablesMax(),
    // Data in a newer format does not mean that the store is broken, so report the `NewerFormatError` unwrapped.
    onFailure: (error: StoreFailedError) =>
      onFailed(error.cause instanceof NewerFormatError ? error.cause : error),
    onNotRemoved: ({ message }: Error) =>
      logger.warn(
        { error: message },
        `the data of an earlier store was not removed, the next start tries again: ${message}`,
      ),
    onOpening: (records: number) => openingLines.store(records),
  };
  const logBase = log.recovered(id)?.base ?? null;
  const hasOtherDataMembers = record.members.some(({ name, witness }) => name !== record.name && !witness);
  const mayHeal = hasOtherDataMembers && options.maxHealings > 0;
  return openReplica({ directory, storeOptions, logBase, logFormat, mayHeal, runMark, logger });
}

/** The entries after the checkpoint will be applied again, so this node must support all their formats. */
async function recoverReplica(host: GroupHost, replica: Replica): Promise<RaftRestart> {
  const { id, log, logger, record } = host;
  const { appliedIndex } = replica;
  const restart = await recover(
    id,
    log,
    record,
    appliedIndex,
    replica.damage === null ? replica.machine.settings.logFormat : 0,
  );
  const unapplied = { from: logIndex(appliedIndex + 1), to: restart.entries.to };
  await requireKnownFormats(log, id, unapplied, host.logFormat);
  if (replica.damage !== null) return { ...restart, isStoreDamaged: true };
  const lastIndex = restart.entries.to - 1;
  logger.info(
    {
      revision: replica.store?.revision,
      applied: appliedIndex,
      lastIndex,
      undone: replica.store?.undoneChanges,
    },
    `opened group ${id} at its checkpoint, index ${appliedIndex}; the log reaches ${lastIndex}`,
  );
  return restart;
}

/** A witness has no checkpoint, so the base of its log counts as applied (R24). */
async function recoverWitness({ id, log, logger, record }: GroupHost): Promise<RaftRestart> {
  const appliedIndex = logIndex(log.recovered(id)?.base.index ?? record.restored?.index ?? 0);
  const restart = await recover(id, log, record, appliedIndex);
  const lastIndex = restart.entries.to - 1;
  logger.info({ lastIndex }, `opened group ${id} as a witness; the log reaches ${lastIndex}`);
  return restart;
}
